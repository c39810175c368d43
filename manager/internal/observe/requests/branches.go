package requests

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// maxBranches bounds the combinations of values that are searched one by one.
	maxBranches = 8
	// maxSearches is the number of searches beyond which a query is not divided further. It leaves room
	// for all codes of the classes 4xx and 5xx.
	maxSearches = 48
)

// A choice gives a query one value of a filter.
type choice func(*api.RequestQuery)

func choices[T any](values []T, set func(*api.RequestQuery, T)) (all []choice) {
	for _, v := range values {
		all = append(all, func(q *api.RequestQuery) { set(q, v) })
	}
	return all
}

// branches returns queries with at most one value of each filter, which together find all that f selects.
//
// They leave out exclusions, prefixes, and the filters whose values would take too many searches.
// finder.matches checks those, so the cost of a query does not grow with its values.
func (f *finder) branches() []api.RequestQuery {
	endpoints := f.filter.Route.Only
	if slices.ContainsFunc(endpoints, func(e filter.Endpoint) bool { return e.IsPrefix }) {
		endpoints = nil
	}
	// The filters that usually select the fewest requests come first.
	dimensions := [][]choice{
		choices(f.filter.Reason.Only, func(q *api.RequestQuery, v reason.Reason) { q.Reason = string(v) }),
		choices(f.filter.Consumer.Only, func(q *api.RequestQuery, v string) { q.Consumer = v }),
		choices(endpoints, func(q *api.RequestQuery, v filter.Endpoint) { q.Method, q.Route = cmp.Or(v.Method, q.Method), v.Route }),
		choices(f.filter.Status.Only, func(q *api.RequestQuery, v filter.Status) { q.Status = v.String() }),
		choices(f.filter.Backend.Only, func(q *api.RequestQuery, v binnacle.BackendID) { q.Backend = v }),
		choices(f.filter.Node.Only, func(q *api.RequestQuery, v binnacle.NodeID) { q.Node = v }),
		choices(f.filter.Revision.Only, func(q *api.RequestQuery, v binnacle.Revision) { q.Revision = v.String() }),
		choices(f.filter.Group.Only, func(q *api.RequestQuery, v binnacle.Group) { q.Group = v }),
		choices(f.filter.Method.Only, func(q *api.RequestQuery, v string) { q.Method = v }),
	}
	branches := []api.RequestQuery{{RequestID: f.RequestID, Client: f.Client, Path: f.Path, Failed: f.Failed, Slow: f.Slow, Kind: f.Kind, MinDuration: f.MinDuration}}
	// Each result has searches of its own, so a list of results is always divided.
	if f.Result != "" {
		branches = divide(branches, choices(resultsIn(f.Result), func(q *api.RequestQuery, v reason.Kind) { q.Result = string(v) }))
	} else if f.CallResult != "" {
		branches = divide(branches, choices(resultsIn(f.CallResult), func(q *api.RequestQuery, v reason.Kind) { q.CallResult = string(v) }))
	}
	for _, values := range dimensions {
		if len(values) == 1 {
			branches = divide(branches, values)
		}
	}
	for _, values := range dimensions {
		if len(values) < 2 || len(values)*len(branches) > maxBranches {
			continue
		}
		if divided := divide(branches, values); f.countSearches(divided) <= max(maxSearches, f.countSearches(branches)) {
			branches = divided
		}
	}
	return branches
}

// divide returns each branch with each choice.
func divide(branches []api.RequestQuery, values []choice) (divided []api.RequestQuery) {
	for _, choose := range values {
		for _, branch := range branches {
			choose(&branch)
			divided = append(divided, branch)
		}
	}
	return divided
}

func (f *finder) countSearches(branches []api.RequestQuery) (n int) {
	for _, branch := range branches {
		searches, fallback := f.plan(branch)
		n += len(searches) + len(fallback)
	}
	return n
}
