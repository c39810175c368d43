package measure

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// Telemetry evaluates instant and range queries in PromQL. A range includes both ends.
// Gates, diffs and reports read the roll-ups through it.
type Telemetry interface {
	Query(ctx context.Context, expr string, at time.Time) (promql.Vector, error)
	QueryRange(ctx context.Context, expr string, start, end time.Time, step time.Duration) (promql.Matrix, error)
}

type queryFunc = func(ctx context.Context, expr string, at time.Time) (promql.Vector, error)

// Sources is implemented by a Telemetry over several stores, whose counts differ
// although their increases agree.
type Sources interface {
	// Source returns queries that all go to one store with the data since from.
	Source(from time.Time) queryFunc
}

// Reader reads the traffic of cohorts, and judges it. Judge is for one bake.
type Reader struct {
	t         Telemetry
	consumers *consumerBaseline
	// renamed is that of gate.Changes. Both cohorts of an endpoint are read under its new name.
	renamed map[string]string
	// baseline and its thresholds outlast a first verdict that runs out of time.
	baseline *Baseline
	slow     map[string][2]float64
	// usual is nil until an endpoint may hang.
	usual *usualEndpoints
}

// NewReader returns a Reader that queries t.
func NewReader(t Telemetry) *Reader { return &Reader{t: t} }

func (r *Reader) read(ctx context.Context, q tally.Query) (map[tally.Key]*tally.Row, error) {
	t, err := tally.Reader{Metrics: r.t}.Read(ctx, q)
	return t.Rows, err
}

// tally reads all traffic of a cohort. slow has the latency thresholds, or zeros.
func (r *Reader) tally(ctx context.Context, s Cohort, from, at time.Time, slow [2]float64, in Intent) (gate.Tally, error) {
	rows, err := r.read(ctx, tally.Query{Scope: s.scope(), Since: from, Until: at, Reasons: true, Latency: slow[0] > 0})
	return tallyOf(cmp.Or(rows[tally.Key{}], &tally.Row{}), slow, in), err
}

// tallyByEndpoint reads the traffic of a cohort's revision by endpoint, on all its nodes.
func (r *Reader) tallyByEndpoint(ctx context.Context, s Cohort, from, at time.Time, slow map[string][2]float64, in Intent) (map[string]gate.Tally, error) {
	return r.tallyEndpoints(ctx, s.scope(), from, at, slow, in)
}

func (r *Reader) tallyEndpoints(ctx context.Context, scope tally.Scope, from, at time.Time, slow map[string][2]float64, in Intent) (map[string]gate.Tally, error) {
	scope.Node.Only = nil
	rows, err := r.read(ctx, tally.Query{Scope: scope, By: tally.ByEndpoint, Since: from, Until: at, Reasons: true, Latency: len(slow) > 0})
	out := make(map[string]gate.Tally, len(rows))
	for k, row := range rows {
		if name := newName(r.renamed, k.Method+" "+k.Route); k.Route != "" && row.Requests() >= out[name].Requests {
			t := tallyOf(row, slow[name], in)
			if len(t.Status) == 0 {
				t.Status = nil
			}
			out[name] = t
		}
	}
	return out, err
}

func newName(renamed map[string]string, name string) string { return cmp.Or(renamed[name], name) }

// calls reads a cohort's calls to each backend.
func (r *Reader) calls(ctx context.Context, s Cohort, from, at time.Time) (map[binnacle.BackendID]gate.Counts, error) {
	q := tally.Query{Scope: s.scope(), By: tally.ByBackend, Since: from, Until: at, Smoothed: len(s.Nodes) > maxNamedNodes}
	q.Calls = true
	rows, err := r.read(ctx, q)
	calls := make(map[binnacle.BackendID]gate.Counts, len(rows))
	for k, row := range rows {
		calls[k.Backend] = gate.Counts{Requests: row.Requests(), Bad: row.Outcomes[binnacle.Error]}
	}
	return calls, err
}

// readCohort reads everything about a cohort: for all traffic, and by endpoint unless q.ByNode is set.
func (r *Reader) readCohort(ctx context.Context, q Experiment, s Cohort, from, at time.Time, slow map[string][2]float64) (all gate.Tally, ends map[string]gate.Tally, err error) {
	if all, err = r.tally(ctx, s, from, at, slow[""], q.Intent); err != nil || q.ByNode {
		all.Responses = gate.Responses{} // the revision is not in question
		return all, nil, err
	}
	calls, err := r.calls(ctx, s, from, at)
	if err != nil {
		return all, nil, err
	}
	for id, c := range calls {
		all.Responses.Calls += c.Requests
		if !q.Intent.hasFailedCalls() && !slices.Contains(q.excused, id) {
			all.Responses.FailedCalls += c.Bad
		}
	}
	ends, err = r.tallyByEndpoint(ctx, s, from, at, slow, q.Intent)
	return all, ends, err
}

// tallyOf returns a row as gates judge it, without what the operator expects.
func tallyOf(row *tally.Row, slow [2]float64, in Intent) gate.Tally {
	t := gate.Tally{
		Requests: row.Requests() - row.Outcomes[binnacle.Limited], Errors: row.Outcomes[binnacle.Error], Client: row.Outcomes[binnacle.ClientError],
		Status: map[string]float64{}, Responses: gate.Responses{Total: row.Requests(), Reasons: map[string]float64{}},
	}
	// The totals can be a step behind the failures, so expected ones are removed by their share.
	var errors, client gate.Counts
	for _, f := range row.Failures {
		if f.Status == 0 || f.Reason == reason.RateLimitShare { // a node's share is not the revision's doing
			continue
		}
		unexpected := 0.0
		if !in.hasResponse(f.Reason, f.Status) {
			unexpected = f.N
			t.Responses.Reasons[string(f.Reason)] += f.N
		}
		switch f.Status / 100 {
		case 2:
			t.Responses.Incomplete += unexpected
		case 4:
			client = gate.Counts{Requests: client.Requests + f.N, Bad: client.Bad + unexpected}
		case 5:
			errors = gate.Counts{Requests: errors.Requests + f.N, Bad: errors.Bad + unexpected}
		}
		if status := strconv.Itoa(f.Status); slices.Contains(namedStatuses, status) {
			t.Status[status] += unexpected
		}
	}
	t.Errors, t.Client = in.unexpected(t.Errors, errors), in.unexpected(t.Client, client)
	if !in.has(api.ExpectEmpty) {
		t.Responses.Empty = row.Empty
	}
	if !in.has(api.ExpectRedirects) {
		t.Responses.Redirects = row.Redirects
	}
	if h := row.Latency; slow[0] > 0 && h != nil && h.Count > 0 && !in.has(api.ExpectSlow) {
		t.Slow50, t.Slow99 = math.Round(t.Requests*countAbove(h, slow[0])/h.Count), math.Round(t.Requests*countAbove(h, slow[1])/h.Count)
	}
	return t
}

// unexpected returns the part of n failures that counts. known.Bad is the part of those with a
// reason that was not expected.
func (in Intent) unexpected(n float64, known gate.Counts) float64 {
	switch {
	case in.has(api.ExpectAnything):
		return 0
	case known.Requests > 0:
		return math.Round(n * known.Share())
	}
	return n
}

// endpointName is "GET /users/{id}"; empty for requests that matched no route.
func endpointName(l labels.Labels) string {
	if l.Get(labelRoute) == "" {
		return ""
	}
	return l.Get(labelMethod) + " " + l.Get(labelRoute)
}

// countAbove counts the requests over a threshold, which is a bound of buckets.
func countAbove(h *histogram.FloatHistogram, threshold float64) float64 {
	n := 0.0
	for it := h.PositiveBucketIterator(); it.Next(); {
		if b := it.At(); b.Lower >= threshold*(1-1e-9) {
			n += b.Count
		}
	}
	return n
}
