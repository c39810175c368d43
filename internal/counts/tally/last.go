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
// One read finds those endpoints. It then goes back in rounds of ever longer steps, and each time is the start of such a step.
func (r Reader) LastRequests(ctx context.Context, q Query, active Tally) (map[Key]time.Time, error) {
	const stepsPerRound = 60
	store, last := r.Store(), map[Key]time.Time{}
	if store == nil {
		return last, nil
	}
	q.By = ByGroup | ByEndpoint
	// read returns the requests of the endpoints that are wanted in some group.
	read := func(edges []time.Time, isWanted func(Key) bool) ([]Sum, error) {
		groups := map[binnacle.Group]bool{}
		sums, err := store.Sum(ctx, Selection{
			Signal: Responses, Edges: edges, Endpoints: true,
			Selects: func(g binnacle.Group, id binnacle.NodeID) bool {
				groups[g] = q.Selects(g, id)
				return groups[g]
			},
			Sender: func(k Key, _ bool) (Key, bool) { return Key{Group: k.Group}, true },
			// The store selects gateways first. Endpoints that no group wants are not read.
			Place: func(k Key) (Key, bool) {
				wanted := false
				for g, selected := range groups {
					wanted = wanted || selected && isWanted(Key{Group: g, Method: k.Method, Route: k.Route})
				}
				return Key{Method: k.Method, Route: k.Route}, wanted && k.Route != "" && q.HasEndpoint(k.Method, k.Route)
			},
		})
		return slices.DeleteFunc(sums, func(sum Sum) bool { return sum.N <= 0 || !isWanted(sum.Key) }), err
	}
	if !q.Since.After(store.Created()) {
		return last, nil
	}
	const day = 24 * time.Hour
	earlier, err := read([]time.Time{store.Created().Truncate(day).Add(-day), q.Since}, func(k Key) bool { return active.Rows[k] == nil })
	if err != nil {
		return nil, err
	}
	unsettled := map[Key]bool{}
	for _, sum := range earlier {
		unsettled[sum.Key] = true
	}
	lengths := []time.Duration{Step, 5 * time.Minute, time.Hour, day}
	for round, until := 0, q.Since; len(unsettled) > 0 && until.After(store.Created()); round++ {
		edges := []time.Time{until}
		for range stepsPerRound {
			until = until.Add(-1)
			until = until.Truncate(max(lengths[min(round, len(lengths)-1)], store.Resolution(until)))
			edges = append(edges, until)
		}
		slices.Reverse(edges)
		sums, err := read(edges, func(k Key) bool { return unsettled[k] })
		if err != nil {
			return nil, err
		}
		for _, sum := range slices.Backward(sums) {
			if unsettled[sum.Key] {
				last[sum.Key] = edges[sum.Step]
				delete(unsettled, sum.Key)
			}
		}
	}
	return last, nil
}

// SeenEndpoints returns the groups and endpoints of all requests in the Store.
func (r Reader) SeenEndpoints(ctx context.Context) (seen []Key, _ error) {
	const day = 24 * time.Hour
	store := r.Store()
	if store == nil {
		return nil, nil
	}
	sums, err := store.Sum(ctx, Selection{
		Signal: Responses, Endpoints: true,
		Edges:   []time.Time{store.Since().Truncate(day), time.Now().Truncate(day).Add(day)}, // Whole days have the fewest rows.
		Selects: func(binnacle.Group, binnacle.NodeID) bool { return true },
		Sender:  func(k Key, _ bool) (Key, bool) { return Key{Group: k.Group}, true },
		Place:   func(k Key) (Key, bool) { return Key{Method: k.Method, Route: k.Route}, true },
	})
	for _, sum := range sums {
		seen = append(seen, sum.Key)
	}
	return seen, err
}
