package failures

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A Query says which failures to measure.
type Query struct {
	Scope
	Search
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

// Measure reads and measures the failed requests of a scope.
func Measure(ctx context.Context, r tally.Reader, q Query) (m Result, _ error) {
	const maxLooks = 4

	wider, look := q.Search, FirstLook
	for range maxLooks {
		exact := wider.Exact(look)
		edges := Edges(Period{exact[0].Since, q.Bounds.Until}, exact)
		if len(edges) < 2 {
			break
		}
		samples, err := q.Read(ctx, r, edges)
		if err != nil {
			return Result{}, err
		}
		endpoints := q.harmedEndpoints(samples, edges)
		counts := make([]Counts, len(samples))
		for i, s := range samples {
			counts[i] = s.sum(endpoints)
		}
		m = q.Describe(edges, counts)
		m.Endpoints = endpoints
		hasLookedFar := look == FurtherLook && !m.Since.Before(wider.Known.Since)
		if m.IsStartSure || hasLookedFar || m.Since.IsZero() || !edges[0].After(q.Bounds.Since) {
			break
		}
		wider.Known.Since, look = timerange.Earlier(m.Since, wider.Known.Since), FurtherLook
	}
	return m, nil
}

// Describe measures the failed requests of the counts between each two edges. It leaves out their endpoints.
func (q *Search) Describe(edges []time.Time, counts []Counts) (m Result) {
	// Fewer rejections than this part of the requests do not change what a share says.
	const fewRejected = 0.1

	steps := q.StepsOf(edges, counts)
	course := q.CourseOf(steps)
	if course.Harmed == 0 {
		return Result{}
	}

	m.Course = course
	var all Counts
	var own []Step
	var reasons [][]Reason
	for i, step := range steps {
		if !step.Overlaps(course.Period) {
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
	m.Part.Harmed = min(m.Part.Requests, max(0, m.Part.Harmed+m.Harmed-course.Harmed))
	m.IsOfAdmitted = all.Rejected > fewRejected*all.Requests
	m.Reasons = all.reasons(q.IgnoresConverted)
	m.Changed = changeIn(own, reasons)
	return m
}

// spilled returns the failed responses that lie just outside a course, although their calls lie within it. The
// store spreads the two separately.
func (q *Search) spilled(steps []Step, c Course) float64 {
	around := Period{c.Since.Add(-q.Blur / 2), c.Until.Add(q.Blur / 2)}
	var calls, outside float64
	for _, step := range steps {
		switch {
		case step.Overlaps(c.Period):
			calls += step.Unusual
		case step.Overlaps(around):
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

// StepsOf returns the steps of the counts between each two edges.
func (q *Search) StepsOf(edges []time.Time, counts []Counts) []Step {
	countsCalls := q.IgnoresConverted && hasConverted(counts)
	steps := make([]Step, len(counts))
	for i := range counts {
		c := &counts[i]
		steps[i] = Step{Period: Period{edges[i], edges[i+1]}, Ratio: c.Ratio(), Unusual: c.Failed}
		if countsCalls {
			steps[i].Unusual = c.unconverted()
		}
	}
	return steps
}

// harmedEndpoints returns the endpoints of a scope that have failures in the known time, the worst first.
func (q *Query) harmedEndpoints(samples []Sample, edges []time.Time) []api.IncidentEndpoint {
	known := Period{q.Known.Since, cmp.Or(q.Known.Until, edges[len(edges)-1])}
	sums := Traffic{}
	for i, s := range samples {
		for e, c := range s.Traffic {
			isOfScope := q.Endpoints == nil || q.OfCalls || slices.Contains(q.Endpoints, e)
			if isOfScope && known.Overlaps(Period{edges[i], edges[i+1]}) {
				sums[e] = cmp.Or(sums[e], new(Counts))
				sums[e].Failed += c.Failed
			}
		}
	}
	return sums.Worst(0, func(_ api.IncidentEndpoint, c *Counts) float64 { return c.Failed })
}
