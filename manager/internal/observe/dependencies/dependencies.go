// Package dependencies says what lies behind the backends, for the map of the page. It reads a small sample of traces
// at each call, and keeps nothing.
package dependencies

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
)

const (
	// One call examines up to sampleSize traces of each of maxBackends, and reads at most maxRead to find them.
	maxBackends, sampleSize, maxRead = 24, 10, 50
	// maxLinks bounds the calls behind one backend.
	maxLinks = 30
	// defaultRange is that of the overview.
	defaultRange = 15 * time.Minute
)

// API serves the dependencies.
type API struct {
	Traces requests.Scanner
	// Traffic answers as GET /v1/traffic does.
	Traffic func(context.Context, api.TrafficQuery) (api.TrafficList, error)
	// Names may be nil.
	Names *backendnames.Store
}

// Feature declares the route.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "dependencies", Routes: []feature.Route{{
		Pattern: "GET /v1/dependencies", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.WholeCluster,
		ID: "listDependencies", Tag: "traffic", Summary: "List the services and databases behind the backends", Command: spec.NoCommand,
		Details: "It examines the ten newest traces of up to 24 backends that send spans, those with failed calls first. The default range is the last 15 minutes.",
		Params:  append([]spec.Param{feature.SinceParam, feature.UntilParam}, feature.SelectionParams...),
		Handler: feature.OK(a.list),
	}}}
}

func (a API) list(r *http.Request) (api.DependencyList, error) {
	list := api.DependencyList{Items: []api.Dependency{}}
	since, until, err := feature.Range(r, defaultRange)
	names := a.Names.Directory()
	if err != nil || len(names.Names()) == 0 {
		return list, err
	}
	until = timerange.Earlier(until, time.Now().Add(-origin.SpansWithin))
	if !since.Before(until) {
		return list, nil
	}
	calls, err := a.Traffic(r.Context(), api.TrafficQuery{
		By: "group,backend", Since: since, Until: until, Brief: true, Filters: services.Encode(feature.Selected(r).Groups),
	})
	if err != nil {
		return list, fmt.Errorf("read the calls to the backends: %w", err)
	}
	rows := slices.DeleteFunc(calls.Rows, func(row api.TrafficRow) bool { return !names.Of(row.Group).IsTraced(row.Backend) })
	slices.SortStableFunc(rows, func(x, y api.TrafficRow) int {
		return cmp.Or(cmp.Compare(y.Errors, x.Errors), cmp.Compare(y.Requests, x.Requests))
	})
	list.Unexamined = max(len(rows)-maxBackends, 0)
	for _, row := range rows[:len(rows)-list.Unexamined] {
		q := api.RequestQuery{Backend: row.Backend, Since: since, Until: until, Limit: maxRead, Filters: services.Encode(filter.OfGroup(row.Group))}
		found, err := a.behind(r.Context(), q, api.Dependency{Group: row.Group, Backend: row.Backend}, names.NameOfService)
		if err != nil {
			return list, err
		}
		list.Items = append(list.Items, found...)
	}
	return list, nil
}

// behind returns the calls behind the backend of a query, the most frequent first. of has what they all share.
func (a API) behind(ctx context.Context, q api.RequestQuery, of api.Dependency, nameOf origin.Namer) (found []api.Dependency, _ error) {
	examined := 0
	indexes := map[origin.Link]int{}
	err := a.Traces.Scan(ctx, q, func(k api.KeptRequest, td ptrace.Traces) bool {
		r := origin.Read(td, k, nameOf)
		if r == nil {
			return true
		}
		links, isAnswered := r.Behind(q.Backend)
		if isAnswered {
			examined++
		}
		for _, link := range links {
			if _, isKnown := indexes[link]; !isKnown {
				indexes[link] = len(found)
				of.From, of.To, of.Address, of.TraceID = link.From, link.To, link.Address, k.TraceID
				found = append(found, of)
			}
			found[indexes[link]].Traces++
		}
		return examined < sampleSize
	})
	for i := range found {
		found[i].Examined = examined
	}
	slices.SortStableFunc(found, func(x, y api.Dependency) int { return y.Traces - x.Traces })
	return found[:min(len(found), maxLinks)], err
}
