package measure

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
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

// Reader reads the increase of series since a given time. It caches their initial
// values, and their latest ones so that series that end still count. Use one Reader for
// each bake. It is not safe for concurrent use.
type Reader struct {
	t       Telemetry
	series  map[string]map[string]*seriesWindow // by start time and selector, then by labels
	readAt  map[string]time.Time                // the end of the last read, keyed like series
	sources map[int64]queryFunc                 // by start time
}

type seriesWindow struct {
	labels     labels.Labels
	begin, end promql.Sample
}

// NewReader returns a Reader that queries t.
func NewReader(t Telemetry) *Reader {
	return &Reader{t: t, series: make(map[string]map[string]*seriesWindow), readAt: make(map[string]time.Time), sources: make(map[int64]queryFunc)}
}

// source returns the queries for counts that are compared with those at from.
func (r *Reader) source(from time.Time) queryFunc {
	several, ok := r.t.(Sources)
	if !ok {
		return r.t.Query
	}
	key := from.UnixMilli()
	if r.sources[key] == nil {
		r.sources[key] = several.Source(from)
	}
	return r.sources[key]
}

// since returns the values of each selected series at the times from and at. The first
// read looks back for series that have ended since from.
func (r *Reader) since(ctx context.Context, selector string, from, at time.Time) (map[string]*seriesWindow, error) {
	key := promTime(from) + selector
	all := r.series[key]
	if r.readAt[key].Equal(at) { // all traffic and endpoints may share their series
		return all, nil
	}
	expr := selector
	if all == nil {
		begin, err := r.source(from)(ctx, "last_over_time("+selector+"["+promDuration(lookback)+"])", from)
		if err != nil {
			return nil, err
		}
		all = make(map[string]*seriesWindow)
		for _, s := range begin {
			all[s.Metric.String()] = &seriesWindow{labels: s.Metric, begin: s, end: s}
		}
		expr = "last_over_time(" + selector + "[" + promDuration(max(at.Sub(from), time.Second)+10*time.Second) + "])"
	}
	end, err := r.source(from)(ctx, expr, at)
	if err != nil {
		return nil, err
	}
	for _, s := range end {
		k := s.Metric.String()
		if g := all[k]; g != nil {
			g.end = s
		} else {
			all[k] = &seriesWindow{labels: s.Metric, end: s}
		}
	}
	r.series[key], r.readAt[key] = all, at
	return all, nil
}

// increase returns the increase of one measure of a series. A decrease counts as a
// counter reset.
func (g *seriesWindow) increase(measure func(promql.Sample) float64) float64 {
	before, after := measure(g.begin), measure(g.end)
	if after < before {
		return after
	}
	return after - before
}

func requestsOf(s promql.Sample) float64 {
	if s.H == nil {
		return s.F
	}
	return s.H.Count
}

// addToTally adds a roll-up series to a tally.
func addToTally(t *gate.Tally, g *seriesWindow, slow [2]float64) {
	outcome := g.labels.Get(binnacle.LabelOutcome)
	if outcome == binnacle.Limited.String() {
		return
	}
	n := g.increase(requestsOf)
	t.Requests += n
	switch outcome {
	case binnacle.Error.String():
		t.Errors += n
	case binnacle.ClientError.String():
		t.Client += n
	}
	if slow[0] > 0 {
		t.Slow50 += g.increase(slowerThan(slow[0]))
		t.Slow99 += g.increase(slowerThan(slow[1]))
	}
}

// tally reads the tally of a cohort.
func (r *Reader) tally(ctx context.Context, s Cohort, from, at time.Time, slow [2]float64) (gate.Tally, error) {
	t := gate.Tally{}
	series, err := r.since(ctx, s.all(), from, at)
	if err != nil {
		return t, err
	}
	for _, g := range series {
		addToTally(&t, g, slow)
	}
	if len(s.Nodes) == 0 {
		return t, nil
	}
	if s.Since.After(from) {
		t.Status, err = r.divideClientErrors(ctx, s, t.Client, from, at)
		return t, err
	}
	raw, err := r.since(ctx, s.statuses(), from, at)
	if err != nil {
		return t, err
	}
	t.Status = make(map[string]float64)
	scale := float64(len(s.Nodes)) / float64(len(Sample(s.Nodes))) // the sample stands for all
	for _, g := range raw {
		t.Status[g.labels.Get(labelStatus)] += scale * g.increase(requestsOf)
	}
	return t, nil
}

// divideClientErrors divides a revision's client errors by status, for a range that begins before
// the revision. Raw series have no revision, so they give only the proportions: those since the
// revision began, or else those of the whole range.
func (r *Reader) divideClientErrors(ctx context.Context, s Cohort, errors float64, from, at time.Time) (map[string]float64, error) {
	byStatus := map[string]float64{}
	for _, begin := range []time.Time{s.Since, from} {
		if errors == 0 || !begin.Before(at) {
			continue
		}
		raw, err := r.since(ctx, s.withStatus("4.."), begin, at)
		if err != nil {
			return nil, err
		}
		total := 0.0
		for _, g := range raw {
			total += g.increase(requestsOf)
		}
		for _, g := range raw {
			if status := g.labels.Get(labelStatus); total > 0 && slices.Contains(namedStatuses, status) {
				byStatus[status] += errors * g.increase(requestsOf) / total
			}
		}
		if total > 0 {
			break
		}
	}
	return byStatus, nil
}

// tallyByEndpoint reads the tallies of a cohort by endpoint.
func (r *Reader) tallyByEndpoint(ctx context.Context, s Cohort, from, at time.Time, slow map[string][2]float64) (map[string]gate.Tally, error) {
	series, err := r.since(ctx, s.endpoints(""), from, at)
	if err != nil {
		return nil, err
	}
	out := make(map[string]gate.Tally)
	for _, g := range series {
		name := endpointName(g.labels)
		if name == "" {
			continue
		}
		t := out[name]
		addToTally(&t, g, slow[name])
		out[name] = t
	}
	return out, nil
}

// endpointName is "GET /users/{id}"; empty for requests that matched no route.
func endpointName(l labels.Labels) string {
	if l.Get(labelRoute) == "" {
		return ""
	}
	return l.Get(labelMethod) + " " + l.Get(labelRoute)
}

// slowerThan counts the requests over a threshold, which is a bound of buckets.
func slowerThan(threshold float64) func(promql.Sample) float64 {
	return func(s promql.Sample) float64 {
		if s.H == nil {
			return 0
		}
		return countAbove(s.H, threshold)
	}
}

func countAbove(h *histogram.FloatHistogram, threshold float64) float64 {
	n := 0.0
	for it := h.PositiveBucketIterator(); it.Next(); {
		if b := it.At(); b.Lower >= threshold*(1-1e-9) {
			n += b.Count
		}
	}
	return n
}
