package trafficdb

import (
	"math"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// This file decides when the series of a roll-up have samples.

const (
	// A series goes on for a while after its senders' last export, and a counter after its last increase.
	nodeTail, evenTail, unmanagedTail, counterTail = 30 * second, minute, 3 * minute, minute
	// A series is forgotten at midnight if its senders have been silent all day, or if it has not
	// risen for idleDays. A counter has one day.
	idleDays = 7
)

// A course is a line as its samples show it.
type course struct {
	*view
	rises []rise
	runs  []run
	odd   float64

	active []span
}

// A run is a sequence of samples. Their times lack the stamp of the roll-up.
type run struct {
	first, last int64
	zero        int  // the first rise that their values include
	ends        bool // a stale marker follows
}

// open sets c to the course of l.
func (c *course) open(v *view, l *line) {
	c.view, c.rises, c.runs = v, l.rises(c.rises[:0]), c.runs[:0]
	c.odd = float64(uint32(l.sender.labels.Hash()^l.shape.Hash())) / (1 << 32)
	reported, born := min(l.sender.reported, v.end()), v.from
	for zero := 0; zero < len(c.rises); {
		next, forgotten := c.life(l, zero)
		first, last := max(born, c.rises[zero].from-v.lead), forgotten-2*step
		for _, s := range c.activity(l, c.rises[zero:next]) {
			s.to = min(s.to+c.tail(l), last)
			r := run{max(s.from-v.lead, first), min(s.to, reported), zero, s.to < reported}
			if r.first <= r.last {
				c.runs = append(c.runs, r)
			}
		}
		zero, born = next, forgotten
	}
	if n := len(c.runs); n > 0 && !c.runs[n-1].ends && v.window > 0 && v.maxt > reported && v.maxt < v.to {
		c.hold(reported)
		c.runs[n-1].last = floor(v.maxt, v.every)
	}
}

// life returns when the series that begins with a rise is forgotten, and the first rise after that.
func (c *course) life(l *line, zero int) (next int, forgotten int64) {
	midnight := func(t, days int64) int64 { return ceil(t, day) + days*day }
	silent, idle := int64(math.MaxInt64), int64(idleDays)
	if c.isCounter() {
		idle = 1
	}
	for _, s := range l.sender.active {
		if s.to >= c.rises[zero].to && s.from < silent {
			silent = midnight(s.to, 1)
		}
	}
	forgotten = math.MaxInt64
	for next = zero; next < len(c.rises) && c.rises[next].from < forgotten; next++ {
		forgotten = min(silent, midnight(c.rises[next].to, idle))
	}
	return next, forgotten
}

// activity returns the times that keep a series going.
func (c *course) activity(l *line, rises []rise) []span {
	if !c.isCounter() {
		return l.sender.active
	}
	c.active = c.active[:0]
	for i := range rises {
		c.active = extend(c.active, rises[i].span, counterTail+step)
	}
	return c.active
}

func (c *course) tail(l *line) int64 {
	switch ls := l.sender.labels; {
	case c.isCounter() || c.late:
		return counterTail
	case !ls.Has(binnacle.LabelGroup) || dialect.IsProxy(binnacle.Group(ls.Get(binnacle.LabelGroup))):
		return unmanagedTail
	case c.stamp != 0:
		return evenTail
	}
	return nodeTail
}

// hold keeps a rate at its value of the last step that all have reported. It replaces the later
// rises with those that leave the window, so that no rate falls while exports are on their way.
func (c *course) hold(reported int64) {
	c.rises = slices.DeleteFunc(c.rises, func(r rise) bool { return r.from >= reported })
	window := max(c.window, step)
	for i := c.runs[len(c.runs)-1].zero; i < len(c.rises) && c.rises[i].from+window < c.maxt; i++ {
		if r := c.rises[i]; r.to > reported-window && r.from < r.to { // Totals take no time.
			r.n -= r.by(reported-window, c.odd)
			r.span = span{max(r.from+window, reported), r.to + window}
			c.rises = append(c.rises, r)
		}
	}
}

// within returns the samples of r from mint to maxt. There are none if first is after last.
func (c *course) within(r run, mint, maxt int64) (first, last int64) {
	return max(r.first, ceil(mint-c.stamp, c.every)), min(r.last, floor(maxt-c.stamp, c.every))
}

// sampled reports whether there is a sample in the range of the view.
func (c *course) sampled() bool {
	return slices.ContainsFunc(c.runs, func(r run) bool {
		first, last := c.within(r, c.mint, c.maxt)
		return first <= last
	})
}

// exists reports whether a selector finds the series at t.
func (c *course) exists(t, lookback int64) bool {
	return slices.ContainsFunc(c.runs, func(r run) bool {
		first, last := c.within(r, t-lookback+1, t)
		return first <= last && (!r.ends || t < r.last+c.every+c.stamp)
	})
}
