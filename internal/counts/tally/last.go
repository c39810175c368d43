package tally

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// LastRequests returns when the endpoints that active lacks had their last request before q.Since.
// It selects by group, method and route, and knows only what the Store has.
//
// It goes back in rounds of ever longer steps, and each time is the start of such a step.
func (r Reader) LastRequests(ctx context.Context, q Query, active Tally) (map[Key]time.Time, error) {
	const stepsPerRound = 60
	store, last := r.Store(), map[Key]time.Time{}
	if store == nil {
		return last, nil
	}
	q.By = ByGroup | ByEndpoint
	groups := map[binnacle.Group]bool{}
	isIdle := func(k Key) bool { return active.Rows[k] == nil && last[k].IsZero() }
	lengths := []time.Duration{Step, 5 * time.Minute, time.Hour, 24 * time.Hour}
	for round, until := 0, q.Since; until.After(store.Created()); round++ {
		edges := []time.Time{until}
		for range stepsPerRound {
			until = until.Add(-1)
			until = until.Truncate(max(lengths[min(round, len(lengths)-1)], store.Resolution(until)))
			edges = append(edges, until)
		}
		slices.Reverse(edges)
		sums, err := store.Sum(ctx, Selection{
			Signal: Responses, Edges: edges, Endpoints: true,
			Selects: func(g binnacle.Group, id binnacle.NodeID) bool {
				groups[g] = q.Selects(g, id)
				return groups[g]
			},
			Sender: func(k Key, _ bool) (Key, bool) { return Key{Group: k.Group}, true },
			// The store selects gateways first. Endpoints that are settled in all their groups are not read.
			Place: func(k Key) (Key, bool) {
				wanted := false
				for g, selected := range groups {
					wanted = wanted || selected && isIdle(Key{Group: g, Method: k.Method, Route: k.Route})
				}
				return Key{Method: k.Method, Route: k.Route}, wanted && k.Route != "" && (q.Route == "" || q.Route == k.Route) && (q.Method == "" || q.Method == k.Method)
			},
		})
		if err != nil {
			return nil, err
		}
		for _, sum := range slices.Backward(sums) {
			if sum.N > 0 && isIdle(sum.Key) {
				last[sum.Key] = edges[sum.Step]
			}
		}
	}
	return last, nil
}
