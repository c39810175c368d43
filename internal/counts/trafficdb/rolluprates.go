package trafficdb

import (
	"cmp"
	"maps"
	"slices"
)

// This file computes PromQL's rate of a roll-up from its rises, without making its samples.

// eachCourse calls f with each series that has samples in the range of q, and with the one to which it adds.
func (e *rates) eachCourse(q viewQuery, f func(*course, *Rate)) error {
	var c course
	q.name, q.matchers = e.Name(), e.Matchers
	return e.eachView(q, &e.room, func(v *view) error {
		layout := v.layout()
		// Sums of floats depend on their order.
		for _, key := range slices.SortedFunc(maps.Keys(v.lines), func(a, b [2]int32) int { return slices.Compare(a[:], b[:]) }) {
			l := v.lines[key]
			c.open(v, l)
			if !c.sampled() {
				continue
			}
			sender := l.sender.labels
			if v.late {
				sender = join(sender, v.era.labels())
			}
			g, err := e.group(sender, l.shape, layout)
			if err = cmp.Or(err, e.ctx.Err()); err != nil {
				return err
			}
			f(&c, g)
		}
		return nil
	})
}

func (e *rates) countRollupSeries() error {
	return e.eachCourse(viewQuery{mint: e.Start - e.Window + 1, maxt: e.end(e.Steps - 1)}, func(c *course, g *Rate) {
		for step := range e.Steps {
			if c.exists(e.end(step), e.Window) {
				g.steps[step].add(&packed{count: 1}, 1)
			}
		}
	})
}

func (e *rates) extrapolateRollup() error {
	return e.eachCourse(viewQuery{mint: e.Start - e.Window + 1, maxt: e.end(e.Steps - 1), buckets: e.Buckets, window: e.Window}, e.addCourse)
}

func (e *rates) addCourse(c *course, g *Rate) {
	var zero, next int
	var before float64 // the requests of the rises from zero up to next
	runs := c.runs
	for step := range e.Steps {
		for len(runs) > 0 && runs[0].last+c.stamp <= e.end(step)-e.Window {
			runs = runs[1:]
		}
		w := c.windowOf(runs, e.end(step))
		if !w.valid() {
			continue
		}
		if zero != runs[0].zero {
			zero, next, before = runs[0].zero, runs[0].zero, 0
		}
		for ; next < len(c.rises) && c.rises[next].to <= w.first; next++ {
			before += c.rises[next].n
		}
		sum := &g.steps[step]
		sum.coarsen(countScale)
		if zero < len(c.rises) {
			sum.coarsen(c.rises[zero].scale)
		}
		e.addRises(sum, c.rises[next:], &w, before, c.odd)
	}
}

// windowOf returns the samples of the window that ends at end. Their times lack the stamp.
func (c *course) windowOf(runs []run, end int64) window {
	var first, last, n int64
	for _, r := range runs {
		if r.first > end {
			break
		}
		if from, to := c.within(r, end-c.window+1, end); from <= to {
			first, last, n = cmp.Or(first, from), to, n+(to-from)/c.every+1
		}
	}
	return newWindow(end-c.stamp-c.window, first, last, end-c.stamp, int(n))
}

// addRises adds the part of the rises that lies within w. The series had before requests before them.
func (e *rates) addRises(sum *cell[float64], rises []rise, w *window, before, odd float64) {
	n, increase := 0, 0.0
	for ; n < len(rises) && rises[n].from < w.last; n++ {
		increase += rises[n].by(w.last, odd) - rises[n].by(w.first, odd)
	}
	if increase == 0 {
		return
	}
	had, weight := len(sum.Buckets), e.unit()*w.factor(before+rises[0].by(w.first, odd), increase)
	for i := range rises[:n] {
		r := &rises[i]
		r.addTo(sum, weight*(r.by(w.last, odd)-r.by(w.first, odd)))
	}
	e.room -= 8 * (len(sum.Buckets) - had)
}
