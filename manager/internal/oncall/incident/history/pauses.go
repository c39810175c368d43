package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A Pause lasts from a recovery until the cause returns.
type Pause struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

// NotePause adds the time before a return.
func (r *Record) NotePause(p Pause) {
	// A cause can flap all day. Further pauses count for its share and its time.
	const maxPauses = 100

	if len(r.Pauses) < maxPauses {
		r.Pauses = append(slices.Clip(r.Pauses), p)
	}
}

// Spans returns the time of an episode up to some end, without its pauses.
func (r *Record) Spans(until time.Time) timerange.Spans {
	var pauses []timerange.Span
	for _, p := range r.Pauses {
		pauses = append(pauses, timerange.Span(p))
	}
	return timerange.Union(timerange.Span{Since: r.Since, Until: until}).Without(pauses...)
}

// lastReturn returns when an episode last came back, or zero.
func (r *Record) lastReturn() (last time.Time) {
	for _, p := range r.AllParts() {
		last = timerange.Later(last, p.Returned)
	}
	return last
}

// paused returns the time before the last return in which no episode had harm.
func (r *Record) paused() time.Duration {
	returned := r.lastReturn()
	if !returned.After(r.Since) {
		return 0
	}
	var harmed []timerange.Span
	for _, p := range r.AllParts() {
		harmed = append(harmed, p.Spans(cmp.Or(p.Until, returned))...)
	}
	return timerange.Union(timerange.Span{Since: r.Since, Until: returned}).Without(harmed...).Length().Round(time.Second)
}
