package failures

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A Query says which failures to measure.
type Query struct {
	Scope
	Search
	// IgnoresConverted says that a backend's 4xx is not what has gone wrong. A 500 that stands for one still counts
	// as failed, but shows neither the start, the end nor a reason.
	IgnoresConverted bool
}

// A Result describes failed requests. It is zero if the store has none.
type Result struct {
	Course
	// Endpoints has those with failures, the worst first. The share is one of their requests.
	Endpoints []api.IncidentEndpoint
	// IsOfAdmitted says that the gateway has also rejected many requests, which the share leaves out.
	IsOfAdmitted bool
	// Reasons has the most frequent first.
	Reasons []Reason
	// Changed is when the leading reason gave way to another for good, or zero.
	Changed time.Time
}

// Measure measures the failed requests of a scope.
func Measure(ctx context.Context, r tally.Reader, q Query) (Result, error) {
	// Fewer rejections than this part of the requests do not change what a share says.
	const fewRejected = 0.1

	var m Result
	var steps []Step
	var counts []Counts
	course, err := Trace(ctx, q.Search, func(ctx context.Context, edges []time.Time) ([]Step, error) {
		samples, err := q.read(ctx, r, edges)
		if err != nil {
			return nil, err
		}
		m.Endpoints = q.harmedEndpoints(samples, edges)
		counts = make([]Counts, len(samples))
		for i, s := range samples {
			counts[i] = s.sum(m.Endpoints)
		}
		steps = q.stepsOf(counts)
		return steps, nil
	})
	if err != nil || course.Harmed == 0 {
		return Result{}, err
	}

	m.Course = course
	var all Counts
	var own []Step
	var reasons [][]Reason
	for i, step := range steps {
		if !step.overlaps(course.Period) {
			continue
		}
		isAtEdge := step.Since.Sub(course.Since) < q.Blur/2 || course.Until.Sub(step.Until) < q.Blur/2
		if isAtEdge && q.IgnoresConverted && hasConverted(counts) { // Such a 500 may be from before or after.
			m.Harmed = max(m.Unusual, m.Harmed-counts[i].clientCalls())
		}
		all.add(&counts[i])
		all.calls = append(all.calls, counts[i].calls...)
		own = append(own, step)
		reasons = append(reasons, counts[i].reasons(q.IgnoresConverted))
	}
	m.Harmed += q.spilled(steps, course)
	m.IsOfAdmitted = all.Rejected > fewRejected*all.Requests
	m.Reasons = all.reasons(q.IgnoresConverted)
	m.Changed = changeIn(own, reasons)
	return m, nil
}

// spilled returns the failed responses that lie just outside a course, although their calls lie within it. The
// store spreads the two separately.
func (q *Query) spilled(steps []Step, c Course) float64 {
	around := Period{c.Since.Add(-q.Blur / 2), c.Until.Add(q.Blur / 2)}
	var calls, outside float64
	for _, step := range steps {
		switch {
		case step.overlaps(c.Period):
			calls += step.Unusual
		case step.overlaps(around):
			outside += step.Harmed
		}
	}
	return min(max(0, calls-c.Harmed), outside)
}

// Rest returns how long to wait before the same failures are measured again. A measurement takes milliseconds for a
// few gateways, but reads many rows for a large fleet, which must not keep the manager busy during an outage.
func Rest(took time.Duration) time.Duration {
	const factor, most = 100, time.Minute

	return min(factor*took, most)
}

func hasConverted(counts []Counts) bool {
	return slices.ContainsFunc(counts, func(c Counts) bool { return c.Converted > 0 })
}

// stepsOf returns the steps of some counts, without their periods.
func (q *Query) stepsOf(counts []Counts) []Step {
	countsCalls := q.IgnoresConverted && hasConverted(counts)
	steps := make([]Step, len(counts))
	for i := range counts {
		c := &counts[i]
		steps[i] = Step{Ratio: c.Ratio(), Unusual: c.Failed}
		if countsCalls {
			steps[i].Unusual = c.unconverted()
		}
	}
	return steps
}

// harmedEndpoints returns the endpoints of a scope that have failures in the known time, the worst first.
func (q *Query) harmedEndpoints(samples []sample, edges []time.Time) []api.IncidentEndpoint {
	known := q.Known
	if known.Until.IsZero() {
		known.Until = edges[len(edges)-1]
	}
	sums := Traffic{}
	// blamed counts the failures that name a backend of the scope.
	blamed := map[api.IncidentEndpoint]float64{}
	for i, s := range samples {
		if !known.overlaps(Period{edges[i], edges[i+1]}) {
			continue
		}
		for e, c := range s.Traffic {
			if sums[e] == nil {
				sums[e] = new(Counts)
			}
			sums[e].Requests += c.Requests
			sums[e].Failed += c.Failed
			for _, r := range c.responses {
				if r.Backend != "" {
					blamed[e] += r.N
				}
			}
			if q.IgnoresConverted {
				blamed[e] -= c.Converted
			}
		}
	}

	isListed := map[api.IncidentEndpoint]bool{}
	var listed harm.Ratio
	for _, e := range q.Endpoints {
		isListed[e] = true
		if c := sums[e]; c != nil {
			listed = listed.Plus(c.Ratio())
		}
	}
	fairShare := listed.Share() / harm.ClearRatio
	maps.DeleteFunc(sums, func(e api.IncidentEndpoint, c *Counts) bool {
		hasSpread := q.Spreads && blamed[e] > 0 && blamed[e] >= fairShare*c.Requests
		return q.Endpoints != nil && !q.OfCalls && !isListed[e] && !hasSpread
	})
	return sums.Worst(0, func(_ api.IncidentEndpoint, c *Counts) float64 { return c.Failed })
}
