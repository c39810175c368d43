package increases

import (
	"cmp"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Stream is what is known of one series of one process when a point arrives.
type Stream struct {
	// Last is the newest point. Its time is 0 in a new stream.
	Last PackedPoint
	// Absent says that the last whole export lacked the stream.
	Absent bool
	Form   Form
	// LacksDelta says that the stream is known to have had no delta of the point's time.
	LacksDelta bool

	// Metric and Process describe the earlier exports, and Arrival the export of the point.
	Metric  MetricTimes
	Process *Timeline
	Arrival Arrival

	// Damaged is when the store last lost rows, or 0.
	Damaged int64
	// Readmitted is when the node got a new ID, or 0. Its earlier requests count under the old ID.
	Readmitted int64
}

// MetricTimes has the times of the last exports of one metric. Each may be 0.
type MetricTimes struct {
	// Newest is the time of the newest export, and Whole that of the newest export that was not sparse.
	Newest, Whole int64
	// Refused is the time of the last export with a stream over a limit.
	Refused int64
}

// A Verdict says what a point adds to its stream.
type Verdict uint8

const (
	// Increased points add their difference from the last point.
	Increased Verdict = iota
	// FromZero points add their whole value, because the stream is new or was reset.
	FromZero
	// Delta points are increases already.
	Delta
	// Pending points follow a gap. Their increase waits until late exports have taken their parts.
	Pending
	// Baseline points only set the value from which the next point counts. They add no request, or
	// their requests may have been counted before.
	Baseline
	// Unchanged points repeat the last value at a later time.
	Unchanged
	// Duplicate points have arrived before.
	Duplicate
	// Late points are older than the last point. They can only take a part of a pending increase.
	Late
	// OtherReplica points have the labels of the stream, and the start time of another process.
	OtherReplica
	// Conflict points come from an older process with the same labels, and are not counted.
	Conflict
	// Stale points have no value.
	Stale
)

// A Change is the effect of one point.
type Change struct {
	Verdict Verdict
	// From is the time after which the requests of the increase have ended.
	From int64
	// ZeroAt, unless it is 0, is the time of a sample of zero that lets PromQL see the first increase.
	ZeroAt int64
	// Reset says that the stream had a value, and has begun at zero again.
	Reset bool
	// Undated says that a Baseline has requests that were never counted, and whose times are unknown.
	Undated bool
}

// Of returns what p changes in a stream. For the verdicts Increased, FromZero and Delta, it sets diff
// to the increase. It changes nothing else, and does not read the clock.
func Of(s *Stream, p *Point, diff *traffic.Value) Change {
	last := &s.Last
	// A stream that was restored from its rows has no start time.
	hasOtherStart := p.Start != last.Start && (last.Start != 0 || s.Process.Shared)
	switch {
	case p.Stale:
		return Change{Verdict: Stale}
	case s.Form.Delta && p.Time <= last.At && !s.Arrival.FillsGap && !s.LacksDelta:
		return Change{Verdict: Duplicate}
	case s.Form.Delta:
		diff.Set(&p.Value)
		return Change{Verdict: Delta, From: cmp.Or(min(p.Start, p.Time), s.Arrival.Previous, p.Time)}
	case s.Form.ExactStart && hasOtherStart:
		return Change{Verdict: OtherReplica}
	case p.Time < last.At:
		return Change{Verdict: Late}
	case p.Time == last.At:
		return Change{Verdict: Duplicate}
	case p.HasStart() && p.Start < last.Start && last.Start <= last.At:
		return Change{Verdict: Conflict}
	}
	return OfNext(s, p, diff)
}

// OfNext is Of for a cumulative point that is known to follow the last point of its stream.
func OfNext(s *Stream, p *Point, diff *traffic.Value) Change {
	if !s.Absent && p.Repeats(&s.Last) {
		return Change{Verdict: Unchanged}
	}
	isNew := s.Last.At == 0
	fromZero := Difference(&s.Last, p, diff)
	known := s.knownUntil(p, fromZero)
	c := Change{From: max(known, s.Arrival.Previous), Reset: fromZero && !isNew}
	if s.Metric.Newest < p.Time {
		c.From = max(c.From, s.Metric.Newest)
	}
	if fromZero {
		c.ZeroAt = s.zeroAt(p, known, c.From)
	}
	// A stream that ended with an earlier run is restored at zero, which was never a sample.
	wasRestoredAtZero := !fromZero && s.Absent && s.Last.Start == 0 && s.Last.Count == 0
	if wasRestoredAtZero && s.Last.At <= c.From && c.From < p.Time {
		c.ZeroAt = c.From
	}

	_, followsGap := s.Process.gapBetween(known, p.Time)
	switch {
	case diff.Count == 0 || s.isUncertain(p, known):
		c.Verdict = Baseline
		predatesStore := known < s.Process.Doubt && s.Process.Doubt < s.Process.First
		c.Undated = isNew && predatesStore && p.Start >= s.Readmitted
	case followsGap:
		c.Verdict = Pending
	case fromZero:
		c.Verdict = FromZero
	default:
		c.Verdict = Increased
	}
	return c
}

// knownUntil returns the last time before p at which the value of the stream is known.
func (s *Stream) knownUntil(p *Point, fromZero bool) int64 {
	known := s.Last.At
	// A whole export that lacks the stream shows that the stream had not changed.
	if s.Metric.Whole < p.Time {
		known = max(known, s.Metric.Whole)
	}
	if !s.Process.Sparse {
		known = max(known, s.Arrival.Previous)
	}
	if fromZero && p.HasStart() {
		known = max(known, p.Start)
	}
	return known
}

// isUncertain reports whether the stream may have had points after the time known that the store lacks.
func (s *Stream) isUncertain(p *Point, known int64) bool {
	mayHaveBeenRefused := s.Last.At == 0 && p.Start < s.Metric.Refused && s.Metric.Refused >= known
	return known < max(s.Process.Doubt, s.Damaged) || mayHaveBeenRefused
}

// maxZeroAge bounds how long before its first point a stream gets a sample of zero. An older sample
// would lie outside the window of any usual rate.
const maxZeroAge = traffic.Hour

// zeroAt returns Change.ZeroAt for a stream that begins at zero with p.
func (s *Stream) zeroAt(p *Point, known, from int64) int64 {
	hasNewStart := p.Start != 0 && p.Start != s.Last.Start && p.Start >= s.Readmitted
	if !hasNewStart {
		return 0
	}
	at := from
	g, followsGap := s.Process.gapBetween(known, p.Time)
	wasReset := s.Last.At != 0
	isYoungMetric := s.Metric.Newest == 0 && p.Time-p.Start < maxZeroAge
	switch {
	case followsGap:
		at = max(known, g.From)
	case wasReset, isYoungMetric, s.Form.Sparse && s.isUncertain(p, known):
		at = p.Start
	}
	if at <= s.Last.At || at >= p.Time || p.Time-at >= maxZeroAge {
		return 0
	}
	return at
}
