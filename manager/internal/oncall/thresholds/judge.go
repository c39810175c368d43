package thresholds

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file judges the past and the present. It has no clock and no I/O.

const (
	// fewestRequests is what a share or a quantile needs. A p99 needs more, so that no single request decides it.
	fewestRequests, fewestForP99 = 20, 100
	// burst is how many times the usual rate a gap is assumed to hide, where it cannot be taken to hide anything.
	burst = 3
	// mostUnseen is the part of a window beyond which the rest says too little about the rate.
	mostUnseen = 0.5
	// longestStop is the longest gap that is the last export interval of a stopped KrakenD. A longer one has a
	// gateway that may only be cut off.
	longestStop = 2 * time.Minute
	// calmFor is how long a value must be near its threshold, on the right side, for the alert to end.
	calmFor = 30 * time.Minute
	// roundingError is what sums of spread counts can be off.
	roundingError = 1e-6
)

// A verdict is what one window says.
type verdict int

const (
	unknown verdict = iota // missing counts could change it
	young                  // it begins before the first export of its service, and has too few hits to tell
	tooThin                // it would be breached with enough requests
	thin                   // too few requests, and no sign of a breach
	breached
	near // within the threshold, but chance could take it beyond
	far
	offHours
)

// doubts are the times whose counts are not exact.
type doubts struct {
	// lost can lack any requests. stopped lacks requests like the others, as each deploy of a stock KrakenD causes.
	// moved has its requests, but not their times.
	lost, stopped, moved timerange.Spans
	// first is the first export of the service. Nothing before it is known, but nothing has gone missing either.
	first time.Time
}

func doubtsOf(gaps []api.UsageGap, first time.Time, f *filter.Filter) (d doubts) {
	for _, g := range gaps {
		span := timerange.Span{Since: timerange.Later(g.Since, first), Until: g.Until}
		switch {
		case !g.Until.After(first), g.Node != "" && !f.Node.Has(g.Node):
		case g.Cause == api.GapEstimated:
			d.moved = append(d.moved, span)
		case g.Cause == api.GapStopped && g.Until.Sub(g.Since) <= longestStop:
			d.stopped = append(d.stopped, span)
		default:
			d.lost = append(d.lost, span)
		}
	}
	return doubts{timerange.Union(d.lost...), timerange.Union(d.stopped...), timerange.Union(d.moved...), first}
}

// partOf returns the part of a window that some spans cover, from 0 to 1.
func partOf(spans timerange.Spans, since, until time.Time) float64 {
	var covered time.Duration
	for _, s := range spans {
		covered += max(timerange.Earlier(s.Until, until).Sub(timerange.Later(s.Since, since)), 0)
	}
	return covered.Seconds() / until.Sub(since).Seconds()
}

// lostPart returns the part of a window that can lack any requests.
func lostPart(d doubts, since, until time.Time) float64 {
	lost := partOf(d.lost, since, until)
	if stopped := partOf(d.stopped, since, until); stopped > mostUnseen {
		return max(lost, stopped)
	}
	return lost
}

// limitOf returns the hits with which some requests lie on the threshold.
func limitOf(c api.ThresholdCondition, requests float64) float64 {
	switch {
	case c.Measure == api.MeasureRequests:
		return c.Value
	case c.Measure == api.MeasureShare:
		return c.Value * requests
	}
	return (1 - c.Quantile()) * requests
}

// extremes returns the counts with the fewest and with the most hits that a window can truly have had.
func extremes(c api.ThresholdCondition, s *series, d doubts, since, until time.Time) (least, most count) {
	seen := s.within(since, until)
	least, most = seen, seen
	for _, m := range d.moved {
		isAcrossEdge := m.Since.Before(until) && m.Until.After(since) && (m.Since.Before(since) || m.Until.After(until))
		if !isAcrossEdge {
			continue
		}
		inside := s.within(timerange.Later(m.Since, since), timerange.Earlier(m.Until, until)).hits
		outside := s.within(m.Since, m.Until).hits - inside
		least = least.plus(count{requests: inside, hits: inside}, -1)
		most = most.plus(count{requests: outside, hits: outside}, 1)
	}
	stopped, lost := partOf(d.stopped, since, until), lostPart(d, since, until)
	if c.Measure == api.MeasureRequests && lost == 0 {
		most.hits = math.Floor(most.hits*(1+burst*stopped/(1-stopped)) + roundingError)
	}
	switch {
	case lost == 0:
	case c.Measure == api.MeasureRequests:
		most.hits = math.Inf(1)
	case lost > mostUnseen:
		least, most = count{requests: 1}, count{requests: 1, hits: 1}
	default:
		missing := math.Ceil(burst * seen.requests * lost / (1 - lost))
		least.requests += missing
		most = most.plus(count{requests: missing, hits: missing}, 1)
	}
	return least, most
}

// judge returns the verdict on the window that ends at a time.
func judge(c api.ThresholdCondition, s *series, d doubts, until time.Time) verdict {
	since := until.Add(-c.Length())
	best, worst := extremes(c, s, d, since, until)
	sign := 1.
	if c.Comparison == api.Below {
		best, worst, sign = worst, best, -1
	}
	excess := func(n count) float64 { return sign * (n.hits - limitOf(c, n.requests)) }
	isThin := s.within(since, until).requests+roundingError < fewestFor(c)
	isSure := excess(best) > roundingError
	isPossible := excess(worst) > roundingError
	switch {
	case isSure != isPossible, isThin && lostPart(d, since, until) > 0:
		return unknown
	case since.Before(d.first) && c.Measure == api.MeasureRequests && isSure == (c.Comparison == api.Below):
		return young
	case isThin && isSure:
		return tooThin
	case isThin:
		return thin
	case isSure:
		return breached
	case -excess(worst) >= marginOf(c, worst):
		return far
	}
	return near
}

func fewestFor(c api.ThresholdCondition) float64 {
	switch c.Measure {
	case api.MeasureRequests:
		return 0
	case "p99":
		return fewestForP99
	}
	return fewestRequests
}

// marginOf returns the distance from the limit that chance does not explain: three standard deviations, and at
// least a fifth. It is never more than can be reached.
func marginOf(c api.ThresholdCondition, n count) float64 {
	const deviations, leastPart = 3, 0.2

	limit := limitOf(c, n.requests)
	room := limit
	if c.Comparison == api.Below {
		room = math.Inf(1)
	}
	if c.Measure != api.MeasureRequests {
		if c.Comparison == api.Below {
			room = n.requests - limit
		}
		limit = min(limit, n.requests-limit)
	}
	return min(max(deviations*math.Sqrt(limit), leastPart*limit), room) - roundingError
}

// A course is what the verdicts so far have made of an alert.
type course struct {
	at   time.Time
	last verdict
	// Each of these is zero unless the alert is in that state.
	firingSince, calmSince, unknownSince time.Time
	// ended is the last end. hasReturned says that it has fired again soon after that.
	ended       time.Time
	hasReturned bool
}

func (c *course) fires() bool { return !c.firingSince.IsZero() }

// advance takes the next verdict.
func (c *course) advance(at time.Time, v verdict, window time.Duration) {
	c.at, c.last = at, v
	if v != unknown {
		c.unknownSince = time.Time{}
	} else if c.unknownSince.IsZero() {
		c.unknownSince = at
	}
	if v == breached && !c.fires() {
		c.firingSince, c.hasReturned = at, at.Sub(c.ended) <= calmFor
	}
	if !c.fires() || v == breached || v == unknown || v == young || v == tooThin {
		c.calmSince = time.Time{}
		return
	}
	if c.calmSince.IsZero() {
		c.calmSince = at
	}
	isOver := v == offHours || v == far && !c.hasReturned
	if isOver || at.Sub(c.calmSince) >= max(calmFor, window/2) {
		c.firingSince, c.ended = time.Time{}, at
	}
}

func (c *course) state() api.ThresholdState {
	switch {
	case c.fires():
		return api.ThresholdFiring
	case c.at.IsZero(), c.last == young:
		return api.ThresholdWaiting
	case c.last == unknown:
		return api.ThresholdSuspended
	case c.last == thin, c.last == tooThin:
		return api.ThresholdThin
	case c.last == offHours:
		return api.ThresholdOff
	}
	return api.ThresholdOK
}
