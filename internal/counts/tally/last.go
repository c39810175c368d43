package tally

import (
	"context"
	"slices"
	"time"
)

// LastRequests returns when the endpoints that active lacks had their last request before q.Since.
// It selects by group, method and route, and knows only what the Store has.
//
// It goes back in rounds of ever longer steps, and each time is the start of such a step.
func (r Reader) LastRequests(ctx context.Context, q Query, active Tally) (map[Key]time.Time, error) {
	const stepsPerRound = 60
	seen, err := r.SeenEndpoints(ctx)
	if err != nil {
		return nil, err
	}
	q.By = ByGroup | ByEndpoint
	unsettled := map[Key]bool{}
	for _, k := range seen {
		if k.Route != "" && active.Rows[k] == nil && q.Selects(k.Group, "") && q.HasEndpoint(k.Method, k.Route) {
			unsettled[k] = true
		}
	}
	store, last := r.Store(), map[Key]time.Time{}
	lengths := []time.Duration{Step, 5 * time.Minute, time.Hour, 24 * time.Hour}
	for round, until := 0, q.Since; len(unsettled) > 0 && until.After(store.Created()); round++ {
		edges := []time.Time{until}
		for range stepsPerRound {
			until = until.Add(-1)
			until = until.Truncate(max(lengths[min(round, len(lengths)-1)], store.Resolution(until)))
			edges = append(edges, until)
		}
		slices.Reverse(edges)
		wanted := map[Key]bool{}
		for k := range unsettled {
			wanted[endpointOf(k)] = true
		}
		sums, err := store.Sum(ctx, Selection{
			Signal: Responses, Edges: edges, Endpoints: true, Selects: q.Selects,
			Sender: func(k Key, _ bool) (Key, bool) { return Key{Group: k.Group}, true },
			Place:  func(k Key) (Key, bool) { return endpointOf(k), wanted[endpointOf(k)] },
		})
		if err != nil {
			return nil, err
		}
		for _, sum := range slices.Backward(sums) {
			if sum.N > 0 && unsettled[sum.Key] {
				last[sum.Key] = edges[sum.Step]
				delete(unsettled, sum.Key)
			}
		}
	}
	return last, nil
}

func endpointOf(k Key) Key { return Key{Method: k.Method, Route: k.Route} }

// SeenEndpoints returns the groups and endpoints of all requests in the Store.
func (r Reader) SeenEndpoints(ctx context.Context) ([]Key, error) {
	store := r.Store()
	if store == nil {
		return nil, nil
	}
	return store.SeenEndpoints(ctx)
}
