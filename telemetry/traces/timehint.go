package traces

import (
	"math"
	"time"
)

// timeHint is a hint of when a trace was: hours and blocks in memory that have no span
// which started about then are not looked at. What has one is, and gives all it has.
type timeHint struct{ from, to uint64 } // Unix nanoseconds, both within

// anyTime is no hint.
var anyTime = timeHint{0, math.MaxUint64}

// hintSlack is how much earlier or later than the hint a span of the trace may have
// started. Those who ask know when a part of the trace was, or round.
const hintSlack = time.Hour

// newTimeHint makes a hint of two times, of which either may be zero.
func newTimeHint(start, end time.Time) timeHint {
	w := anyTime
	if !start.IsZero() {
		w.from = uint64(max(clampTime(start.Add(-hintSlack)).UnixNano(), 0))
	}
	if !end.IsZero() {
		w.to = uint64(max(clampTime(end.Add(hintSlack)).UnixNano(), 0))
	}
	return w
}

// overlaps reports whether it has a moment from lo to hi.
func (w timeHint) overlaps(lo, hi uint64) bool { return lo <= w.to && hi >= w.from }

// clampTime keeps a time in what Unix nanoseconds can hold.
func clampTime(t time.Time) time.Time {
	switch lo, hi := time.Unix(0, 0), time.Unix(0, math.MaxInt64); {
	case t.IsZero():
		return t
	case t.Before(lo):
		return lo
	case t.After(hi):
		return hi
	}
	return t
}
