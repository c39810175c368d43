package traces

import (
	"math"
	"time"
)

// timeHint says roughly when a trace happened. A lookup skips the hours and blocks
// in memory that have no span in this range. From the others it takes all spans of
// the trace.
type timeHint struct{ from, to uint64 } // Unix nanoseconds, inclusive

// anyTime is the hint that rules out nothing.
var anyTime = timeHint{0, math.MaxUint64}

// hintSlack widens a hint, because callers round or know only part of the trace.
const hintSlack = time.Hour

// newTimeHint returns the hint for a range. A zero time leaves that end open.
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

// within narrows the hint to a range, with the same slack.
func (w timeHint) within(lo, hi uint64) timeHint {
	const slack = uint64(hintSlack)
	return timeHint{max(w.from, max(lo, slack)-slack), min(w.to, min(hi, math.MaxUint64-slack)+slack)}
}

// overlaps reports whether the hint overlaps the range from lo to hi.
func (w timeHint) overlaps(lo, hi uint64) bool { return lo <= w.to && hi >= w.from }

// clampTime limits a time to the range of Unix nanoseconds. It keeps a zero time.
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
