package rollout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}

func firstKey(m map[binnacle.NodeID]string) binnacle.NodeID {
	return slices.Min(slices.Collect(maps.Keys(m)))
}

func setOf(ids []binnacle.NodeID) map[binnacle.NodeID]bool {
	out := make(map[binnacle.NodeID]bool, len(ids))
	for _, id := range ids {
		out[id] = true
	}
	return out
}

func insertSorted(ids []binnacle.NodeID, id binnacle.NodeID) []binnacle.NodeID {
	i, _ := slices.BinarySearch(ids, id)
	return slices.Insert(ids, i, id)
}

// union returns the values of both lists, sorted and without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
