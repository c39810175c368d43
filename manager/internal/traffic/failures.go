package traffic

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/reason"
)

const (
	// metricIncomplete counts the responses of merging endpoints that lack a part.
	metricIncomplete = gatewayPrefix + "response_incomplete_total"
	// metricCanceled counts the calls that the gateway gave up, as it does when its client leaves.
	metricCanceled = gatewayPrefix + "client_canceled_total"
	// metricStockTimeouts and metricStockCanceled count some of a stock KrakenD's calls that got
	// no response.
	metricStockTimeouts = "http_client_request_timedout_count_total"
	metricStockCanceled = "http_client_request_canceled_count_total"
)

// failure counts the requests or calls of one series that failed for one reason.
type failure struct {
	count
	derived bool
}

// readFailures adds the reasons to the rows. responses are the counts by status.
func (r *reading) readFailures(ctx context.Context, responses []count) error {
	if r.side() == client {
		// The reported reasons of calls have no route, so those of one route are derived.
		calls, err := r.failedCalls(ctx, responses, r.Route == "")
		for _, f := range calls {
			r.addFailure(f).backends[f.backend] += f.n
		}
		return err
	}
	failed, err := r.failedRequests(ctx, responses)
	if err != nil {
		return err
	}
	var suspects suspects
	if slices.ContainsFunc(failed, func(f failure) bool { return f.derived || f.reason.Describe().Kind != reason.Rejected }) {
		if suspects, err = r.readSuspects(ctx); err != nil {
			return err
		}
	}
	for _, f := range failed {
		if f.derived {
			f.reason = suspects.explain(f)
		}
		sum := r.addFailure(f)
		for _, call := range suspects.of(f) {
			sum.backends[call.backend] += call.n
		}
	}
	return nil
}

// reported returns the failures in one of the counters by reason, and the processes that have it.
func (r *reading) reported(ctx context.Context, s side, metric string) ([]failure, map[process]bool, error) {
	counts, err := r.counts(ctx, s, metric)
	reports := map[process]bool{}
	for _, c := range counts {
		reports[c.process] = true
	}
	counts = slices.DeleteFunc(counts, func(c count) bool { return !(c.n > 0) || c.reason == "" })
	failed := make([]failure, len(counts))
	for i, c := range counts {
		failed[i].count = c
	}
	return failed, reports, err
}

// failedRequests returns the reported failures, and derives those of the other processes.
func (r *reading) failedRequests(ctx context.Context, responses []count) ([]failure, error) {
	failed, reports, err := r.reported(ctx, server, reason.SeriesRequests)
	if err != nil {
		return nil, err
	}
	for _, c := range responses {
		if c.reason = reason.OfResponse(c.status, c.errorType, c.route != ""); c.reason != "" && c.n > 0 && !reports[c.process] {
			failed = append(failed, failure{c, true})
		}
	}
	incomplete, err := r.counts(ctx, server, metricIncomplete)
	for _, c := range incomplete {
		if c.reason, c.status = reason.Incomplete, http.StatusOK; c.n > 0 && !reports[c.process] {
			failed = append(failed, failure{c, true})
		}
	}
	return failed, err
}

// failedCalls is failedRequests for calls. Unless useReported is set, it derives all.
func (r *reading) failedCalls(ctx context.Context, responses []count, useReported bool) (failed []failure, err error) {
	var reports map[process]bool
	if useReported {
		if failed, reports, err = r.reported(ctx, client, reason.SeriesCalls); err != nil {
			return nil, err
		}
	}
	unanswered := map[place]float64{}
	for _, c := range responses {
		switch c.reason = reason.OfCall(c.status, c.errorType); {
		case c.reason == "" || c.n <= 0 || reports[c.process]:
		case c.reason == reason.NoResponse && c.errorType == "":
			unanswered[c.place] += c.n
		default:
			failed = append(failed, failure{c, true})
		}
	}
	if len(unanswered) == 0 {
		return failed, nil
	}
	more, err := r.divideUnanswered(ctx, unanswered)
	return append(failed, more...), err
}

// divideUnanswered tells timeouts and canceled calls from a stock KrakenD's other calls that
// got no response.
func (r *reading) divideUnanswered(ctx context.Context, unanswered map[place]float64) (failed []failure, _ error) {
	for _, part := range []struct {
		metric string
		reason reason.Reason
	}{{metricStockTimeouts, reason.BackendTimeout}, {metricStockCanceled, reason.ClientGaveUp}} {
		counts, err := r.counts(ctx, client, part.metric)
		if err != nil {
			return nil, err
		}
		for _, c := range counts {
			c.reason = reason.NoResponse
			if c.n = min(c.n, unanswered[c.place]); c.n > 0 {
				unanswered[c.place] -= c.n
				c.reason = part.reason
				failed = append(failed, failure{c, true})
			}
		}
	}
	for p, n := range unanswered {
		if n > 0 {
			failed = append(failed, failure{count{p, n}, true})
		}
	}
	return failed, nil
}

// suspects holds the failed calls that can be to blame for the failures of each node and route.
type suspects map[nodeRoute][]failure

type nodeRoute struct {
	node  binnacle.NodeID
	route string
}

type failedCall struct {
	node    binnacle.NodeID
	backend binnacle.BackendID
	reason  reason.Reason
}

func (r *reading) readSuspects(ctx context.Context) (suspects, error) {
	responses, err := r.responses(ctx, client, true)
	if err != nil {
		return nil, err
	}
	calls, err := r.failedCalls(ctx, responses, true)
	if err != nil {
		return nil, err
	}
	canceled, err := r.counts(ctx, client, metricCanceled)
	if err != nil {
		return nil, err
	}
	for _, c := range canceled {
		if c.reason = reason.ClientGaveUp; c.n > 0 {
			calls = append(calls, failure{c, true})
		}
	}
	// A call that failed by its status or without a response has its route in responses.
	seen := map[failedCall][]string{}
	for _, c := range responses {
		k := failedCall{c.node, c.backend, reason.OfCall(c.status, c.errorType)}
		if c.n > 0 && c.route != "" && !slices.Contains(seen[k], c.route) {
			seen[k] = append(seen[k], c.route)
		}
	}
	routesOf := func(call failure) []string {
		if call.route != "" {
			return []string{call.route}
		}
		return seen[failedCall{call.node, call.backend, call.reason}]
	}
	routes, err := r.routesOfBackends(ctx, slices.DeleteFunc(slices.Clone(calls), func(call failure) bool { return routesOf(call) != nil }))
	s := suspects{}
	for _, call := range calls {
		callers := routesOf(call)
		if callers == nil {
			callers = routes[call.backend]
		}
		for _, route := range callers {
			at := nodeRoute{call.node, route}
			s[at] = append(s[at], call)
		}
	}
	return s, err
}

// routesOfBackends returns the routes that use the backends of some calls.
func (r *reading) routesOfBackends(ctx context.Context, calls []failure) (map[binnacle.BackendID][]string, error) {
	var addresses []string
	for _, call := range calls {
		addresses = append(addresses, addressOf(call.backend))
	}
	if len(addresses) == 0 {
		return nil, nil
	}
	pairs, err := r.query(ctx, fmt.Sprintf("count by (%s,%s,%s) (last_over_time(%s[%s]))", labelRoute, labelAddress, labelPort,
		r.selector(client, durations[client]+"_count", ofGateways, oneOf(labelAddress, addresses)), promDuration(r.length())))
	routes := map[binnacle.BackendID][]string{}
	for _, s := range pairs {
		p := placeOf(s.Metric)
		routes[p.backend] = append(routes[p.backend], p.route)
	}
	return routes, err
}

// explain improves a derived reason: that of the route's most frequent failed call which can
// have caused the status is the better guess.
func (s suspects) explain(f failure) reason.Reason {
	causes := tally[reason.Reason]{}
	for _, call := range s[nodeRoute{f.node, f.route}] {
		if call.reason != reason.ClientGaveUp && reason.Explains(call.status, f.status) {
			causes[call.reason] += call.n
		}
	}
	if len(causes) == 0 || f.reason == reason.Incomplete {
		return f.reason
	}
	return causes.top(1)[0]
}

// of returns the calls that are to blame for f. Any failed call can leave a response incomplete.
func (s suspects) of(f failure) (calls []failure) {
	for _, call := range s[nodeRoute{f.node, f.route}] {
		if call.reason == f.reason || f.reason == reason.Incomplete && call.reason != reason.ClientGaveUp {
			calls = append(calls, call)
		}
	}
	return calls
}
