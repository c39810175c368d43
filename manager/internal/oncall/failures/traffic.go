package failures

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A Scope selects requests of one group. Its other fields select all if they are zero.
type Scope struct {
	Group     binnacle.Group
	Endpoints []api.IncidentEndpoint
	Nodes     []binnacle.NodeID
	Revision  binnacle.Revision
	// Backends leaves out the failures that are blamed on other backends.
	Backends []binnacle.BackendID
	// OfCalls counts the calls to Backends in place of requests. Calls have no endpoints.
	OfCalls bool
	// HasDurations reads Counts.Durations. HasSuccesses reads empty responses and redirects, in place of the blame
	// for times that only the roll-ups have.
	HasDurations, HasSuccesses bool
}

// A Cell counts harmed requests that are alike.
type Cell struct {
	tally.Count
	Kind api.HarmKind
}

// is reports whether a response with a status and a reason has failed.
func is(status int, why reason.Reason) bool {
	return status >= http.StatusInternalServerError || why == reason.Truncated
}

func isClientStatus(status int) bool {
	return status >= http.StatusBadRequest && status < http.StatusInternalServerError
}

// Counts are those of one or more endpoints in some time.
type Counts struct {
	// Requests leaves out those that the gateway has rejected, and those whose clients have given up.
	Requests, Rejected float64
	Served, Failed     float64
	// Converted is the part of Failed that is a 500 for a backend's 4xx.
	Converted float64

	// All counts the requests, whatever they have got. Harmed has those that were not served in full, and Durations
	// those of the successful ones. All three are set only for one endpoint.
	All       float64
	Harmed    []Cell
	Durations []*histogram.FloatHistogram

	// responses has the failed ones, and calls the failed calls of the route.
	responses, calls []tally.Count
}

// add adds the counts of another endpoint or time. Endpoints with one route have the same calls, so it leaves those out.
func (c *Counts) add(o *Counts) {
	c.Requests += o.Requests
	c.Rejected += o.Rejected
	c.Served += o.Served
	c.Failed += o.Failed
	c.Converted += o.Converted
	c.responses = append(c.responses, o.responses...)
}

// Slower counts the successful requests that took longer than a limit in seconds. A step can have a fraction of one.
func (c *Counts) Slower(limit float64) (n float64) {
	// A limit is a bound of a bucket, apart from rounding.
	const rounding = 1.01

	for _, h := range c.Durations {
		for it := h.PositiveBucketIterator(); it.Next(); {
			if b := it.At(); b.Upper > rounding*limit {
				n += b.Count
			}
		}
	}
	return n
}

// Ratio returns the requests, and those of them that have failed.
func (c *Counts) Ratio() harm.Ratio { return harm.Ratio{Requests: c.Requests, Harmed: c.Failed} }

// Traffic has the counts of some time by endpoint.
type Traffic map[api.IncidentEndpoint]*Counts

// A Sample is the traffic of one step.
type Sample struct {
	Traffic
	// calls has the failed calls by route.
	calls map[string][]tally.Count
}

// sum adds up some endpoints.
func (s Sample) sum(endpoints []api.IncidentEndpoint) (sum Counts) {
	isAdded := map[string]bool{}
	for _, e := range endpoints {
		if c := s.Traffic[e]; c != nil {
			sum.add(c)
		}
		if calls := s.calls[e.Route]; calls != nil && !isAdded[e.Route] {
			isAdded[e.Route] = true
			sum.calls = append(sum.calls, calls...)
		}
	}
	return sum
}

// Of adds up some endpoints as if only some of their cells, and only those of one kind, had failed.
func (s Sample) Of(endpoints []api.IncidentEndpoint, cells map[api.IncidentEndpoint][]Cell, kind api.HarmKind) (sum Counts) {
	isAdded := map[string]bool{}
	for _, e := range endpoints {
		c := cmp.Or(s.Traffic[e], &noCounts)
		part := Counts{Requests: c.All}
		for _, cell := range cells[e] {
			if cell.Kind == kind {
				part.Failed += cell.N
				part.responses = append(part.responses, cell.Count)
			}
		}
		if kind == api.HarmFailed {
			part.Requests = max(c.Requests, part.Failed)
			part.Rejected = c.Rejected
			part.Converted = min(c.Converted, part.Failed)
		}
		sum.add(&part)
		// The calls can also be those of the failures that were left out.
		if kind == api.HarmFailed && (part.Failed > 0 || c.Failed == 0) && !isAdded[e.Route] {
			isAdded[e.Route] = true
			sum.calls = append(sum.calls, s.calls[e.Route]...)
		}
	}
	return sum
}

// noCounts are those of an endpoint without requests.
var noCounts Counts

// Survey returns the traffic of a scope between each two edges. The ranges must be long enough to hold several exports.
func Survey(ctx context.Context, r tally.Reader, s Scope, edges ...time.Time) ([]Traffic, error) {
	samples, err := s.Read(ctx, r, edges)
	all := make([]Traffic, len(samples))
	for i, one := range samples {
		all[i] = one.Traffic
		for _, c := range one.Traffic {
			if c.isOnlyConverted() {
				c.Converted = c.Failed
			}
		}
	}
	return all, err
}

// query returns the narrowest query that has the requests of a scope.
func (s *Scope) query() tally.Query {
	q := tally.Query{By: tally.ByEndpoint, Reasons: s.HasSuccesses, Blame: !s.HasSuccesses, Brief: true}
	q.Group = filter.OfGroup(s.Group)
	q.Node.Only = s.Nodes
	q.Revision = filter.Is(s.Revision)
	hasUnmatched := slices.ContainsFunc(s.Endpoints, func(e api.IncidentEndpoint) bool { return e.Route == "" })
	if len(s.Endpoints) <= harm.MaxListed && !s.OfCalls && !hasUnmatched {
		for _, e := range s.Endpoints {
			q.Route.Only = append(q.Route.Only, filter.Endpoint{Route: e.Route})
		}
	}
	return q
}

// Read returns the traffic between each two edges.
func (s *Scope) Read(ctx context.Context, r tally.Reader, edges []time.Time) ([]Sample, error) {
	ofCalls := s.query()
	ofCalls.Calls = true
	ofCalls.Blame, ofCalls.Reasons = false, false
	ofCalls.Backend.Only = s.Backends
	ofCalls.By |= tally.ByBackend | tally.ByStatus
	samples := make([]Sample, len(edges)-1)
	if s.OfCalls {
		calls, err := r.ReadSteps(ctx, ofCalls, edges)
		for i, t := range calls {
			samples[i].Traffic = Traffic{{Group: s.Group}: countCalls(t)}
		}
		return samples, err
	}

	requests, err := r.ReadSteps(ctx, s.query(), edges)
	if err != nil {
		return nil, err
	}
	var needsCalls bool
	for i, t := range requests {
		samples[i].Traffic = make(Traffic, len(t.Rows))
		for k, row := range t.Rows {
			c := s.countRequests(k, row)
			samples[i].Traffic[api.IncidentEndpoint{Group: s.Group, Method: k.Method, Route: k.Route}] = c
			needsCalls = needsCalls || slices.ContainsFunc(c.responses, tally.IsExplainedByCalls)
		}
	}
	if s.HasDurations {
		err = s.addDurations(ctx, r, edges, samples)
	}
	if err != nil || !needsCalls {
		return samples, err
	}
	calls, err := r.ReadSteps(ctx, ofCalls, edges)
	for i, t := range calls {
		samples[i].calls = failedCallsOf(t)
		for e, c := range samples[i].Traffic {
			c.calls = samples[i].calls[e.Route]
			c.Converted = min(c.Failed, converted(requests[i].Rows[tally.Key{Method: e.Method, Route: e.Route}].Failures, c.calls))
		}
	}
	return samples, err
}

// addDurations gives some samples the durations of their successful requests.
func (s *Scope) addDurations(ctx context.Context, r tally.Reader, edges []time.Time, samples []Sample) error {
	q := s.query()
	q.By |= tally.ByStatus
	q.Reasons, q.Blame, q.Latency = false, false, true
	steps, err := r.ReadSteps(ctx, q, edges)
	for i, t := range steps {
		for k, row := range t.Rows {
			// A WebSocket lasts for as long as its client likes.
			if row.Latency == nil || k.Status >= http.StatusBadRequest || k.Status == http.StatusSwitchingProtocols {
				continue
			}
			if c := samples[i].Traffic[api.IncidentEndpoint{Group: s.Group, Method: k.Method, Route: k.Route}]; c != nil {
				c.Durations = append(c.Durations, row.Latency)
			}
		}
	}
	return err
}

// countRequests counts the row of an endpoint.
func (s *Scope) countRequests(endpoint tally.Key, row *tally.Row) *Counts {
	c := &Counts{Served: row.Outcomes[binnacle.OK], All: row.Requests()}
	c.Requests = c.Served
	for kind, n := range map[api.HarmKind]float64{api.HarmEmpty: row.Empty, api.HarmRedirected: row.Redirects} {
		if n > 0 {
			c.Harmed = append(c.Harmed, Cell{tally.Count{N: n}, kind})
		}
	}
	for _, f := range row.Failures {
		f.Key = tally.Key{Method: endpoint.Method, Route: endpoint.Route, Backend: f.Backend, Status: f.Status, Reason: f.Reason, Derived: f.Derived}
		c.Harmed = append(c.Harmed, Cell{f, harm.KindOf(f.Status, f.Reason)})
		isOfOtherBackend := s.Backends != nil && f.Backend != "" && !slices.Contains(s.Backends, f.Backend)
		switch result := f.Reason.Result(f.Status); {
		case is(f.Status, f.Reason):
			c.Requests += f.N
			if !isOfOtherBackend {
				c.Failed += f.N
				c.responses = append(c.responses, f)
			}
		case result == reason.ClientError:
			c.Requests += f.N
		case result == reason.Rejected:
			c.Rejected += f.N
		}
	}
	return c
}

func countCalls(calls tally.Tally) *Counts {
	c := new(Counts)
	for k, row := range calls.Rows {
		failed := row.Outcomes[binnacle.Error]
		c.Requests += row.Requests()
		c.Served += row.Outcomes[binnacle.OK]
		c.Failed += failed
		if failed > 0 {
			k.Reason = reason.OfCall(k.Status, "")
			c.responses = append(c.responses, tally.Count{Key: k, N: failed})
		}
	}
	return c
}

// failedCallsOf returns the failed calls by route.
func failedCallsOf(calls tally.Tally) map[string][]tally.Count {
	byRoute := map[string][]tally.Count{}
	for k, row := range calls.Rows {
		if k.Status == 0 || k.Status >= http.StatusBadRequest {
			byRoute[k.Route] = append(byRoute[k.Route], tally.Count{Key: k, N: row.Requests()})
		}
	}
	return byRoute
}

// converted returns how many responses of an endpoint are a 500 for a backend's 4xx.
func converted(responses, calls []tally.Count) float64 {
	var c tally.Conversion
	for _, r := range responses {
		c.AddResponses(r)
	}
	for _, call := range calls {
		c.AddFailedCalls(call)
	}
	return c.Converted()
}

// isOnlyConverted reports whether a backend's 4xx explain all failures of a range. The store spreads the calls and the
// responses of an export separately, so their numbers differ at its edges.
func (c *Counts) isOnlyConverted() bool {
	const atEdges = 2

	hasOtherCall := slices.ContainsFunc(c.calls, func(call tally.Count) bool { return !isClientStatus(call.Status) })
	hasOtherReason := slices.ContainsFunc(c.responses, func(r tally.Count) bool {
		return r.Reason != reason.BackendStatus || r.Status != http.StatusInternalServerError
	})
	return !hasOtherCall && !hasOtherReason && c.Failed <= c.Converted+atEdges
}

// clientCalls counts the calls that have got a 4xx.
func (c *Counts) clientCalls() (n float64) {
	for _, call := range c.calls {
		if isClientStatus(call.Status) {
			n += call.N
		}
	}
	return n
}

// unconverted returns the failures of a short step that stand for no 4xx. It counts their calls where it can, because
// a response can be in another step than its call.
func (c *Counts) unconverted() (n float64) {
	for _, call := range c.calls {
		if !isClientStatus(call.Status) {
			n += call.N
		}
	}
	for _, r := range c.responses {
		isOfGateway := r.Backend == "" && !tally.IsExplainedByCalls(r)
		hasNoCall := isOfGateway || r.Reason == reason.Unknown || r.Reason == reason.BreakerOpen
		if hasNoCall {
			n += r.N
		}
	}
	return n
}

// Worst returns the endpoints at which a function counts at least a share of the requests, those with the most first.
func (t Traffic) Worst(minShare float64, count func(api.IncidentEndpoint, *Counts) float64) (list []api.IncidentEndpoint) {
	for e, c := range t {
		if n := count(e, c); n > 0 && n >= minShare*c.Requests {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b api.IncidentEndpoint) int {
		return cmp.Or(cmp.Compare(count(b, t[b]), count(a, t[a])), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method))
	})
	return list
}

// Sum adds up the requests of some endpoints, or of all for nil. count says which of them are harmed.
func (t Traffic) Sum(endpoints []api.IncidentEndpoint, count func(api.IncidentEndpoint, *Counts) float64) (r harm.Ratio) {
	for e, c := range t {
		if endpoints == nil || slices.Contains(endpoints, e) {
			r = r.Plus(harm.Ratio{Requests: c.Requests, Harmed: count(e, c)})
		}
	}
	return r
}
