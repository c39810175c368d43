package traffic

import (
	"context"
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

const (
	gatewayPrefix = "binnacle_gateway_"
	// metricWait counts the time in which requests to a merging endpoint waited for any backend.
	metricWait = gatewayPrefix + "backend_wait_seconds_total"
	// metricIncomplete is sent for each endpoint that merges.
	metricIncomplete = gatewayPrefix + "response_incomplete_total"
)

// splitRoute returns the route whose latency an answer divides, or "". The query must select all requests
// of its endpoints, and these must have one route.
func splitRoute(q api.TrafficQuery, asked *tally.Query, t tally.Tally) (route string) {
	selectsPart := asked.Calls || asked.Revision.Narrows() || asked.Status.Narrows() || asked.Reason.Narrows()
	if q.By != api.ByEndpoint || q.Step != 0 || asked.Route.Only == nil || selectsPart {
		return ""
	}
	for k := range t.Rows {
		if route != "" && route != k.Route {
			return ""
		}
		route = k.Route
	}
	return route
}

// readSplits divides the mean duration of one route's requests between gateway and backends.
//
// With one backend, the time spent on it is the duration of its calls. Calls of a merging
// endpoint overlap, so the gateway counts the time itself. Processes that merge without that
// counter are left out, and so is a stock KrakenD, which does not say whether it merges.
func readSplits(ctx context.Context, r tally.Reader, q tally.Query, route string) (_ map[tally.Key]*api.LatencySplit, err error) {
	const stayed = tally.LabelStatus + `!="499"`
	read := func(metric string, matchers ...string) (counts []tally.Count) {
		if err == nil {
			counts, err = r.Counter(ctx, q, metric, matchers...)
		}
		return counts
	}
	q.Method = filter.Set[string]{}
	q.Route = filter.IsRoute(route)
	requests, took := read(tally.ServerDuration+"_count", tally.OfGateways, stayed), read(tally.ServerDuration+"_sum", tally.OfGateways, stayed)
	waited, merging := read(metricWait), read(metricIncomplete)
	q.Route = filter.Routes{}
	called := read(tally.ClientDuration+"_sum", tally.OfGateways, fmt.Sprintf("%s=%+q", tally.LabelRoute, route))
	exporting := read(tally.EveryExport)
	if err != nil {
		return nil, err
	}

	source := func(c tally.Count) tally.Key { return tally.Key{Node: c.Node, Process: c.Process, Method: c.Method} }
	ours, merges, backends, methods := map[tally.Key]bool{}, map[tally.Key]bool{}, map[tally.Key]float64{}, ranking[string]{}
	for _, c := range exporting {
		ours[source(c)] = true
	}
	for _, c := range requests {
		methods[c.Method] += c.N
	}
	for _, c := range called {
		if len(methods) == 1 { // calls carry their own method, which can differ from the endpoint's
			c.Method = methods.top(1)[0]
		}
		backends[source(c)] += c.N
	}
	for _, c := range merging {
		merges[source(c)] = true
	}
	for _, c := range waited {
		backends[source(c)], merges[source(c)] = c.N, false
	}

	type sum struct{ requests, took, backends float64 }
	sums := map[tally.Key]sum{}
	add := func(c tally.Count, more sum) {
		k := (tally.Key{Group: c.Group, Method: c.Method, Route: c.Route})
		if ours[tally.Key{Node: c.Node, Process: c.Process}] && !merges[source(c)] {
			sums[k] = sum{sums[k].requests + more.requests, sums[k].took + more.took, sums[k].backends + more.backends}
		}
	}
	for _, c := range requests {
		add(c, sum{requests: c.N, backends: backends[source(c)]})
		delete(backends, source(c)) // each source has a series per status
	}
	for _, c := range took {
		add(c, sum{took: c.N})
	}
	splits := map[tally.Key]*api.LatencySplit{}
	for k, s := range sums {
		waiting := min(s.backends, s.took)
		if s.requests > 0 && finite(s.took+s.backends) {
			splits[k] = &api.LatencySplit{Backends: waiting / s.requests, Gateway: (s.took - waiting) / s.requests}
		}
	}
	return splits, nil
}
