package topclients

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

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
	index := map[netip.Addr]int{}
	for _, r := range rankings {
		for _, c := range r.Items {
			address := c.Address.Unmap().WithZone("")
			i, ok := index[address]
			if !ok {
				i, index[address] = len(items), len(items)
				items = append(items, api.ClientCount{Address: address, Error: merged.MaxUnlisted})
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
	return cmp.Or(cmp.Compare(b.Count, a.Count), a.Address.Compare(b.Address))
}
