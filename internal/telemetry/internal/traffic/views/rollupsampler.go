package views

import (
	"math"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file decides when the series of a roll-up have samples.

const (
	// A series goes on for a while after its senders' last export, and a counter after its last increase.
	nodeTail, evenTail, unmanagedTail, counterTail = 30 * traffic.Second, traffic.Minute, 3 * traffic.Minute, traffic.Minute
	// A series is forgotten at midnight if its senders have been silent all day, or if it has not
	// increased for idleDays. A counter has one day.
	idleDays = 7
)

// A sampler decides when one series of a view has samples.
type sampler struct {
	*view
	increases []increase
	runs      []run
	dither    float64

	active []span
}

// A run is a sequence of samples. Their times lack the stamp of the roll-up.
type run struct {
	first, last int64
	zero        int  // the first increase that their values include
	ends        bool // a stale marker follows
}

// open prepares c for the series l.
func (c *sampler) open(v *view, l *viewSeries) {
	c.view = v
	c.increases = l.increases(c.increases[:0])
	c.runs = c.runs[:0]
	c.dither = float64(uint32(l.sender.labels.Hash()^l.attrSet.Hash())) / (1 << 32)
	reported := min(l.sender.reported, v.end())
	born := v.from
	for zero := 0; zero < len(c.increases); {
		next, forgotten := c.life(l, zero)
		first := max(born, c.increases[zero].from-v.lead)
		last := forgotten - 2*traffic.Step
		for _, s := range c.activity(l, c.increases[zero:next]) {
			s.to = min(s.to+c.tail(l), last)
			r := run{max(s.from-v.lead, first), min(s.to, reported), zero, s.to < reported}
			if r.first <= r.last {
				c.runs = append(c.runs, r)
			}
		}
		zero, born = next, forgotten
	}
	n := len(c.runs)
	goesOn := n > 0 && !c.runs[n-1].ends
	isUnreportedRate := v.window > 0 && v.maxt > reported && v.maxt < v.to
	if goesOn && isUnreportedRate {
		c.hold(reported)
		c.runs[n-1].last = traffic.Floor(v.maxt, v.every)
	}
}

// life returns when the series that begins with an increase is forgotten, and the first increase after that.
func (c *sampler) life(l *viewSeries, zero int) (next int, forgotten int64) {
	midnight := func(t, days int64) int64 { return traffic.Ceil(t, traffic.Day) + days*traffic.Day }
	silent := int64(math.MaxInt64)
	idle := int64(idleDays)
	if c.IsCounter() {
		idle = 1
	}
	for _, s := range l.sender.active {
		if s.to >= c.increases[zero].to && s.from < silent {
			silent = midnight(s.to, 1)
		}
	}
	forgotten = math.MaxInt64
	for next = zero; next < len(c.increases) && c.increases[next].from < forgotten; next++ {
		forgotten = min(silent, midnight(c.increases[next].to, idle))
	}
	return next, forgotten
}

// activity returns the times that keep a series going.
func (c *sampler) activity(l *viewSeries, increases []increase) []span {
	if !c.IsCounter() {
		return l.sender.active
	}
	c.active = c.active[:0]
	for i := range increases {
		c.active = extend(c.active, increases[i].span, counterTail+traffic.Step)
	}
	return c.active
}

func (c *sampler) tail(l *viewSeries) int64 {
	switch ls := l.sender.labels; {
	case c.IsCounter() || c.late:
		return counterTail
	case !ls.Has(binnacle.LabelGroup) || dialect.IsProxy(binnacle.Group(ls.Get(binnacle.LabelGroup))):
		return unmanagedTail
	case c.IsEven():
		return evenTail
	}
	return nodeTail
}

// hold keeps a rate at its value of the last step that all have reported. It replaces the later
// increases with those that leave the window, so that no rate falls while exports are on their way.
func (c *sampler) hold(reported int64) {
	c.increases = slices.DeleteFunc(c.increases, func(r increase) bool { return r.from >= reported })
	window := max(c.window, traffic.Step)
	for i := c.runs[len(c.runs)-1].zero; i < len(c.increases) && c.increases[i].from+window < c.maxt; i++ {
		if r := c.increases[i]; r.to > reported-window && r.from < r.to { // Checkpoints take no time.
			r.n -= r.by(reported-window, c.dither)
			r.span = span{max(r.from+window, reported), r.to + window}
			c.increases = append(c.increases, r)
		}
	}
}

// within returns the samples of r from mint to maxt. There are none if first is after last.
func (c *sampler) within(r run, mint, maxt int64) (first, last int64) {
	return max(r.first, traffic.Ceil(mint-c.stamp, c.every)), min(r.last, traffic.Floor(maxt-c.stamp, c.every))
}

// sampled reports whether there is a sample in the range of the view.
func (c *sampler) sampled() bool {
	return slices.ContainsFunc(c.runs, func(r run) bool {
		first, last := c.within(r, c.mint, c.maxt)
		return first <= last
	})
}

// exists reports whether a selector finds the series at t.
func (c *sampler) exists(t, lookback int64) bool {
	return slices.ContainsFunc(c.runs, func(r run) bool {
		first, last := c.within(r, t-lookback+1, t)
		return first <= last && (!r.ends || t < r.last+c.every+c.stamp)
	})
}
