package timerange

import (
	"slices"
	"time"
)

// A Span is the time from Since up to Until. Its JSON is stored, and is that of an api.TimeRange.
type Span struct {
	Since time.Time `json:"from"`
	Until time.Time `json:"to"`
}

// Widened returns a span that begins earlier and ends later by some time.
func (s Span) Widened(by time.Duration) Span { return Span{s.Since.Add(-by), s.Until.Add(by)} }

// Spans are in order, and neither overlap nor touch.
type Spans []Span

// Union returns the time that any of some spans has.
func Union(all ...Span) (union Spans) {
	byStart := func(a, b Span) int { return a.Since.Compare(b.Since) }
	for _, s := range slices.SortedFunc(slices.Values(all), byStart) {
		last := len(union) - 1
		switch {
		case !s.Since.Before(s.Until):
		case last < 0 || s.Since.After(union[last].Until):
			union = append(union, s)
		case s.Until.After(union[last].Until):
			union[last].Until = s.Until
		}
	}
	return union
}

// Within returns the time that other has too.
func (spans Spans) Within(other ...Span) Spans {
	var common []Span
	for _, a := range spans {
		for _, b := range other {
			both := Span{Later(a.Since, b.Since), Earlier(a.Until, b.Until)}
			if both.Since.Before(both.Until) {
				common = append(common, both)
			}
		}
	}
	return Union(common...)
}

// Without returns the time that other lacks.
func (spans Spans) Without(other ...Span) Spans {
	hull := spans.Hull()
	var between []Span
	from := hull.Since
	for _, s := range Union(other...) {
		between = append(between, Span{from, s.Since})
		from = s.Until
	}
	return spans.Within(append(between, Span{from, hull.Until})...)
}

// Hull returns the span from the first start to the last end, or zero.
func (spans Spans) Hull() Span {
	if len(spans) == 0 {
		return Span{}
	}
	return Span{spans[0].Since, spans[len(spans)-1].Until}
}

// Length adds up the spans.
func (spans Spans) Length() (d time.Duration) {
	for _, s := range spans {
		d += s.Until.Sub(s.Since)
	}
	return d
}
