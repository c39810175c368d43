package views

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file computes PromQL's rate of a roll-up from its increases, without making its samples.

// eachSampler calls f with each series that has samples in the range of q, and with the one to which it adds.
func (e *rates) eachSampler(q viewQuery, f func(*sampler, *Rate)) error {
	var c sampler
	q.name, q.matchers = e.Name(), e.Matchers
	return e.eachSharedView(q, &e.room, func(v *view) error {
		layout := v.layout()
		// Sums of floats depend on their order.
		for _, key := range slices.SortedFunc(maps.Keys(v.series), func(a, b [2]int32) int { return slices.Compare(a[:], b[:]) }) {
			l := v.series[key]
			c.open(v, l)
			if !c.sampled() {
				continue
			}
			sender := l.sender.labels
			if v.late {
				sender = join(sender, v.segment.labels())
			}
			g, err := e.group(sender, l.attrSet, layout)
			if err = cmp.Or(err, e.Err()); err != nil {
				return err
			}
			f(&c, g)
		}
		return nil
	})
}

func (e *rates) countRollupSeries() error {
	return e.eachSampler(viewQuery{mint: e.Start - e.Window + 1, maxt: e.end(e.Steps - 1)}, func(c *sampler, g *Rate) {
		for step := range e.Steps {
			if c.exists(e.end(step), e.Window) {
				g.steps[step].Add(&traffic.Packed{Count: 1}, 1)
			}
		}
	})
}

func (e *rates) extrapolateRollup() error {
	q := viewQuery{mint: e.Start - e.Window + 1, maxt: e.end(e.Steps - 1), buckets: e.Buckets, window: e.Window}
	if e.Classic.extrapolatesColumns() {
		q.values = true
		return e.eachSampler(q, e.addSamplerColumns)
	}
	return e.eachSampler(q, e.addSampler)
}

// A samplerWindow is a window of one series of a roll-up.
type samplerWindow struct {
	window
	zero int // see run.zero
}

// windowsOfSampler yields the steps at which a series has a rate, with their windows.
func (e *rates) windowsOfSampler(c *sampler) iter.Seq2[int, samplerWindow] {
	return func(yield func(int, samplerWindow) bool) {
		runs := c.runs
		for step := range e.Steps {
			for len(runs) > 0 && runs[0].last+c.stamp <= e.end(step)-e.Window {
				runs = runs[1:]
			}
			w := c.windowOf(runs, e.end(step))
			if w.valid() && !yield(step, samplerWindow{w, runs[0].zero}) {
				return
			}
		}
	}
}

func (e *rates) addSampler(c *sampler, g *Rate) {
	var zero, next int
	var before float64 // the requests of the increases from zero up to next
	for step, w := range e.windowsOfSampler(c) {
		if zero != w.zero {
			zero = w.zero
			next = zero
			before = 0
		}
		for ; next < len(c.increases) && c.increases[next].to <= w.first; next++ {
			before += c.increases[next].n
		}
		sum := &g.steps[step]
		sum.Coarsen(traffic.CountScale)
		if zero < len(c.increases) {
			sum.Coarsen(c.increases[zero].Scale)
		}
		e.addIncreases(sum, c.increases[next:], &w.window, before, c.dither)
	}
}

// windowOf returns the samples of the window that ends at end. Their times lack the stamp.
func (c *sampler) windowOf(runs []run, end int64) window {
	var first, last, n int64
	for _, r := range runs {
		if r.first > end {
			break
		}
		if from, to := c.within(r, end-c.window+1, end); from <= to {
			first = cmp.Or(first, from)
			last = to
			n = n + (to-from)/c.every + 1
		}
	}
	return newWindow(end-c.stamp-c.window, first, last, end-c.stamp, int(n))
}

// addIncreases adds the part of the increases that lies within w. The series had before requests before them.
func (e *rates) addIncreases(sum *traffic.Accumulator[float64], increases []increase, w *window, before, dither float64) {
	n, gained := 0, 0.0
	for ; n < len(increases) && increases[n].from < w.last; n++ {
		gained += increases[n].by(w.last, dither) - increases[n].by(w.first, dither)
	}
	if gained == 0 {
		return
	}
	had := len(sum.Buckets)
	weight := e.unit() * w.factor(before+increases[0].by(w.first, dither), gained)
	for i := range increases[:n] {
		r := &increases[i]
		r.addTo(sum, weight*(r.by(w.last, dither)-r.by(w.first, dither)))
	}
	e.room -= bucketBytes * (len(sum.Buckets) - had)
}
