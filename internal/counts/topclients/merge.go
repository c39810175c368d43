package topclients

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// maxKey bounds the name of an API key, in bytes, whatever a node sends.
const maxKey = 64

// identity tells clients apart. Only one field is set.
type identity struct {
	key     string
	address netip.Addr
}

// Merge combines rankings of different requests, and keeps at most limit clients. The
// bounds of the result hold if those of the rankings do. Its Items are never nil.
func Merge(limit int, rankings ...api.ClientRanking) api.ClientRanking {
	var merged api.ClientRanking
	for _, r := range rankings {
		merged.Total += r.Total
		merged.MaxUnlisted += r.MaxUnlisted
	}
	// A client's error is the sum of MaxUnlisted, except for the rankings that list it.
	var items []api.ClientCount
	index := map[identity]int{}
	for _, r := range rankings {
		for _, c := range r.Items {
			address := c.Address.Unmap().WithZone("")
			id := identity{address: address}
			if c.Key != "" {
				id = identity{key: strings.Clone(c.Key[:min(len(c.Key), maxKey)])}
			}
			i, ok := index[id]
			if !ok {
				i, index[id] = len(items), len(items)
				items = append(items, api.ClientCount{Key: id.key, Address: address, Error: merged.MaxUnlisted})
			}
			items[i].Count += c.Count
			items[i].Error += c.Error - r.MaxUnlisted
		}
	}
	if len(items) > limit {
		// Cutting by the upper bound keeps MaxUnlisted as low as possible.
		slices.SortFunc(items, func(a, b api.ClientCount) int {
			return cmp.Or(cmp.Compare(b.Count+b.Error, a.Count+a.Error), byCount(a, b))
		})
		merged.MaxUnlisted = max(merged.MaxUnlisted, items[limit].Count+items[limit].Error)
		items = items[:limit]
	}
	merged.Items = append([]api.ClientCount{}, items...) // frees the rest
	slices.SortFunc(merged.Items, byCount)
	return merged
}

func byCount(a, b api.ClientCount) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Key, b.Key), a.Address.Compare(b.Address))
}
