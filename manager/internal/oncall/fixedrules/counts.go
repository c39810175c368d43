package fixedrules

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// maxEndpoints bounds the endpoints that an account lists, and that a query names.
const maxEndpoints = 20

// counts are those of one endpoint in some time.
type counts struct {
	requests, served float64
	// errors are those that the alert is about. converted is the part of them for which a backend gave a 4xx.
	errors, converted float64
	// failures has the errors by their response, and calls the failed calls of the route.
	failures, calls []tally.Count
}

// convertedShare leaves out the requests that have failed in other ways, so an outage does not change it.
func (c *counts) convertedShare() ratio { return ratio{c.served + c.converted, c.converted} }

// traffic has the counts of some time by endpoint. Calls have no method.
type traffic map[api.IncidentEndpoint]*counts

// A source says what is counted for an alert.
type source struct {
	subject
	// ofCalls counts the calls to the backend, in place of the requests that they have failed.
	ofCalls bool
	// endpoints narrows the queries, unless it is nil.
	endpoints []api.IncidentEndpoint
}

// read returns the traffic between each two edges.
func (s source) read(ctx context.Context, m tally.Metrics, edges ...time.Time) ([]traffic, error) {
	q := tally.Query{Scope: tally.OfGroup(s.group), By: tally.ByGroup | tally.ByEndpoint, Blame: true, Brief: true}
	if len(s.endpoints) <= maxEndpoints {
		for _, e := range s.endpoints {
			q.Route.Only = append(q.Route.Only, filter.Endpoint{Route: e.Route})
		}
	}
	reader := tally.Reader{Metrics: m}
	requests, err := reader.ReadSteps(ctx, q, edges)
	if err != nil {
		return nil, err
	}
	q.Calls = true
	q.Backend = filter.Is(s.backend)
	q.By |= tally.ByBackend | tally.ByStatus
	calls, err := reader.ReadSteps(ctx, q, edges)
	if err != nil {
		return nil, err
	}
	steps := make([]traffic, len(requests))
	for i := range steps {
		if s.ofCalls {
			steps[i] = s.countCalls(calls[i])
		} else {
			steps[i] = s.countRequests(requests[i], calls[i])
		}
	}
	if !s.ofCalls {
		addLoneCalls(steps, calls)
		alignConverted(steps)
	}
	if s.backend != "" && !s.ofCalls {
		dropConverted(steps)
	}
	return steps, nil
}

// endpointsOf returns the endpoints that have counts in any step.
func endpointsOf(steps []traffic) []api.IncidentEndpoint {
	all := traffic{}
	for _, t := range steps {
		maps.Copy(all, t)
	}
	return slices.Collect(maps.Keys(all))
}

// addLoneCalls adds the failed calls of the steps in which their endpoint has no request, as happens in thin traffic.
func addLoneCalls(steps []traffic, calls []tally.Tally) {
	endpoints := endpointsOf(steps)
	for i, t := range steps {
		byRoute := failedCallsOf(calls[i])
		for _, e := range endpoints {
			lone := byRoute[api.IncidentEndpoint{Group: e.Group, Route: e.Route}]
			if t[e] == nil && lone != nil {
				t[e] = &counts{calls: lone}
			}
		}
	}
}

// alignConverted takes the errors of an endpoint for converted if its 4xx explain them over many steps together. The
// store spreads the calls and the responses of an export separately, so they can differ in each step and at the edges.
func alignConverted(steps []traffic) {
	// So many responses can have their calls just outside the steps.
	const atEdges = 2

	for _, e := range endpointsOf(steps) {
		usual := withoutOtherFailures(steps, e)
		var sum counts
		for _, c := range usual {
			sum.errors += c.errors
			sum.failures = append(sum.failures, c.failures...)
			sum.calls = append(sum.calls, c.calls...)
		}
		n := converted(sum.failures, sum.calls)
		if n == 0 || sum.errors > n+atEdges {
			continue
		}
		for _, c := range usual {
			c.converted = c.errors
		}
	}
}

// withoutOtherFailures returns the counts of an endpoint in the steps whose exports have no failures but 4xx.
func withoutOtherFailures(steps []traffic, e api.IncidentEndpoint) (usual []*counts) {
	// An export of a minute is spread over this many steps.
	const exportSteps = int(time.Minute / tally.Step)

	failsOtherwise := func(t traffic) bool { return t[e] != nil && t[e].failsOtherwise() }
	for i, t := range steps {
		near := steps[max(0, i-exportSteps):min(len(steps), i+exportSteps+1)]
		if t[e] != nil && !slices.ContainsFunc(near, failsOtherwise) {
			usual = append(usual, t[e])
		}
	}
	return usual
}

// failsOtherwise reports whether a call or a response has failed for another reason than a backend's 4xx.
func (c *counts) failsOtherwise() bool {
	hasOtherCall := slices.ContainsFunc(c.calls, func(call tally.Count) bool { return !isClientStatus(call.Status) })
	hasOtherReason := slices.ContainsFunc(c.failures, func(f tally.Count) bool { return f.Reason != reason.BackendStatus })
	return hasOtherCall || hasOtherReason
}

// dropConverted leaves out the converted errors, because the rule of a backend does not count a 4xx.
func dropConverted(steps []traffic) {
	for _, t := range steps {
		for _, c := range t {
			c.errors = max(0, c.errors-c.converted)
			c.converted = 0
		}
	}
}

// failedCallsOf returns the failed calls by group and route.
func failedCallsOf(calls tally.Tally) map[api.IncidentEndpoint][]tally.Count {
	byRoute := map[api.IncidentEndpoint][]tally.Count{}
	for k, row := range calls.Rows {
		if k.Status == 0 || k.Status >= http.StatusBadRequest {
			at := api.IncidentEndpoint{Group: k.Group, Route: k.Route}
			byRoute[at] = append(byRoute[at], tally.Count{Key: k, N: row.Requests()})
		}
	}
	return byRoute
}

func (s source) countRequests(requests, calls tally.Tally) traffic {
	failedCalls := failedCallsOf(calls)
	all := traffic{}
	for k, row := range requests.Rows {
		if !s.isOfAnyGroup && k.Group != s.group { // A query cannot select the empty group.
			continue
		}
		c := &counts{requests: row.Requests(), served: row.Outcomes[binnacle.OK]}
		c.calls = failedCalls[api.IncidentEndpoint{Group: k.Group, Route: k.Route}]
		for _, f := range row.Failures {
			if s.counts(f.Key) {
				c.errors += f.N
				c.failures = append(c.failures, f)
			}
		}
		c.converted = converted(row.Failures, c.calls)
		all[api.IncidentEndpoint{Group: k.Group, Method: k.Method, Route: k.Route}] = c
	}
	return all
}

// counts reports whether a response is among those that the alert is about.
func (s source) counts(response tally.Key) bool {
	if s.backend != "" {
		return response.Backend == s.backend && response.Reason.Result(response.Status) == reason.Failed
	}
	return response.Status >= http.StatusInternalServerError || response.Reason == reason.Truncated
}

// converted returns how many responses are a 500 for a backend's 4xx. Counts do not say which call belongs to which
// response, so the calls that have failed in other ways take their responses first.
func converted(responses, calls []tally.Count) float64 {
	var serverErrors, candidates, clientCalls float64
	for _, r := range responses {
		if r.Status >= http.StatusInternalServerError {
			serverErrors += r.N
		}
		switch {
		case r.Status == http.StatusInternalServerError && (r.Reason == reason.BackendStatus || r.Derived):
			candidates += r.N // All 500s of one export have the same derived reason.
		case r.Reason == reason.BackendStatus && isClientStatus(r.Status): // It was passed on.
			clientCalls -= r.N
		}
	}
	for _, c := range calls {
		if isClientStatus(c.Status) {
			clientCalls += c.N
		} else {
			serverErrors -= c.N
		}
	}
	return max(0, min(serverErrors, candidates, clientCalls))
}

func isClientStatus(status int) bool {
	return status >= http.StatusBadRequest && status < http.StatusInternalServerError
}

func (s source) countCalls(calls tally.Tally) traffic {
	all := traffic{}
	for k, row := range calls.Rows {
		if !s.isOfAnyGroup && k.Group != s.group {
			continue
		}
		at := api.IncidentEndpoint{Group: k.Group}
		c := cmp.Or(all[at], new(counts))
		all[at] = c
		c.requests += row.Requests()
		if n := row.Outcomes[binnacle.Error]; n > 0 {
			k.Reason = reason.OfCall(k.Status, "")
			c.errors += n
			c.failures = append(c.failures, tally.Count{Key: k, N: n})
		}
	}
	return all
}

// A ratio counts requests, and those of them that are harmed.
type ratio struct{ requests, harmed float64 }

func (r ratio) share() float64 { return r.harmed / max(r.requests, 1) }

// sum adds up some endpoints, or all for nil. harmed says which requests of an endpoint count.
func (t traffic) sum(endpoints []api.IncidentEndpoint, harmed func(api.IncidentEndpoint, *counts) float64) (r ratio) {
	for e, c := range t {
		if endpoints == nil || slices.Contains(endpoints, e) {
			r.requests += c.requests
			r.harmed += harmed(e, c)
		}
	}
	return r
}

// worst returns the endpoints that have at least a share of harmed requests, those with the most first.
func (t traffic) worst(minShare float64, harmed func(api.IncidentEndpoint, *counts) float64) []api.IncidentEndpoint {
	list := slices.DeleteFunc(slices.Collect(maps.Keys(t)), func(e api.IncidentEndpoint) bool {
		return ratio{t[e].requests, harmed(e, t[e])}.share() < minShare
	})
	slices.SortFunc(list, func(a, b api.IncidentEndpoint) int {
		return cmp.Or(cmp.Compare(harmed(b, t[b]), harmed(a, t[a])), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method))
	})
	return list
}

// mostFrequent returns the key with the highest sum among the counts that match, or zero.
func mostFrequent(list []tally.Count, matches func(tally.Key) bool) (best tally.Key) {
	sums := map[tally.Key]float64{}
	for _, c := range list {
		k := tally.Key{Backend: c.Backend, Status: c.Status, Reason: c.Reason, Derived: c.Derived}
		if !matches(k) {
			continue
		}
		sums[k] += c.N
		if sums[k] > sums[best] {
			best = k
		}
	}
	return best
}
