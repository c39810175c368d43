package metrics

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"
)

// An answer holds at most maxExemplars, about as many as a panel can draw. A busy hour
// has tens of thousands, several MB at each refresh.
const (
	exemplarSlots    = 250
	exemplarsPerSlot = 4
	maxExemplars     = exemplarSlots * exemplarsPerSlot
)

// thinExemplars cuts a large answer down. It divides the time into slots, and keeps
// from each the highest exemplar of the few series that have the highest: people
// click on slow requests.
func thinExemplars(all []exemplar.QueryResult) []exemplar.QueryResult {
	total, first, last := 0, int64(math.MaxInt64), int64(math.MinInt64)
	for _, r := range all {
		for _, e := range r.Exemplars {
			total, first, last = total+1, min(first, e.Ts), max(last, e.Ts)
		}
	}
	if total <= maxExemplars {
		return all
	}
	type candidate struct {
		series int
		exemplar.Exemplar
	}
	slots, width := make([][]candidate, exemplarSlots), (last-first)/exemplarSlots+1
	for i, r := range all {
		for _, e := range r.Exemplars {
			slot := &slots[(e.Ts-first)/width]
			if n := len(*slot) - 1; n < 0 || (*slot)[n].series != i {
				*slot = append(*slot, candidate{i, e})
			} else if e.Value > (*slot)[n].Value {
				(*slot)[n].Exemplar = e
			}
		}
		all[i].Exemplars = nil
	}
	for _, slot := range slots {
		slices.SortStableFunc(slot, func(a, b candidate) int { return cmp.Compare(b.Value, a.Value) })
		for _, c := range slot[:min(len(slot), exemplarsPerSlot)] {
			all[c.series].Exemplars = append(all[c.series].Exemplars, c.Exemplar)
		}
	}
	return slices.DeleteFunc(all, func(r exemplar.QueryResult) bool { return len(r.Exemplars) == 0 })
}
