package trafficdb

import (
	"slices"
)

// This file computes PromQL's rate of the gateways' own series from their rows. Its cost follows
// the samples that differ from the one before, where the engine's follows all.

// A window describes the samples of a series in one window. Its times are theirs.
type window struct {
	first, last int64
	// toStart and toEnd are how far PromQL extrapolates from them, in ms.
	toStart, toEnd float64
}

func (w *window) valid() bool { return w.first < w.last }

// newWindow returns the window (start, end] with n samples from first to last.
//
// Source: Prometheus, promql, extrapolatedRate.
func newWindow(start, first, last, end int64, n int) window {
	w := window{first, last, float64(first - start), float64(end - last)}
	average := float64(last-first) / 1000 / float64(n-1)
	if w.toStart/1000 >= average*1.1 {
		w.toStart = average * 500
	}
	if w.toEnd/1000 >= average*1.1 {
		w.toEnd = average * 500
	}
	return w
}

// factor returns what PromQL multiplies an increase by, given the count of the first sample.
func (w *window) factor(first, increase float64) float64 {
	sampled := float64(w.last - w.first)
	return (sampled + min(w.toStart, sampled*first/increase) + w.toEnd) / sampled
}

// windowsOf appends the window of each step.
func (e *rates) windowsOf(times []int64, all []window) []window {
	first, after := 0, 0
	for step := range e.Steps {
		end := e.end(step)
		for first < len(times) && times[first] <= end-e.Window {
			first++
		}
		for after < len(times) && times[after] <= end {
			after++
		}
		var w window
		if after-first > 1 {
			w = newWindow(end-e.Window, times[first], times[after-1], end, after-first)
		}
		all = append(all, w)
	}
	return all
}

// A change is the increase from one sample to the next.
type change struct {
	at     int64
	before uint64 // the count of the earlier sample
	packed
}

// An extrapolation has the memory for one series after the other.
type extrapolation struct {
	*rates
	mint    int64
	cursor  cursor
	changes []change
	times   []int64
	windows []window
	arena   arena
	diff    Value
	// Most series have a sample at each mark of their process, and so share its windows.
	// scales has the coarsest of them in each group.
	ofMarks [processesPerBand]struct {
		process uint32
		windows []window
		scales  map[*Rate]int8
	}
}

func (e *rates) extrapolate() error {
	mint, maxt := e.sampled(e.Start-e.Window+1, e.end(e.Steps-1))
	part := Counts
	if e.Buckets {
		part = Samples
	}
	x := extrapolation{rates: e, mint: mint}
	return e.eachTrack(mint, maxt, part, e.Matchers, &e.room, x.add)
}

func (x *extrapolation) add(sender *Sender, t *track) error {
	c := &x.cursor
	c.open(t, x.mint)
	if len(c.rows) == 0 && (!c.present || len(c.marks) == 0) {
		return nil
	}
	g, err := x.group(sender.Labels, t.shape.Labels, t.shape)
	if err != nil {
		return err
	}
	x.changes = x.changes[:0]
	var windows []window
	if c.present && !c.isLone && !slices.ContainsFunc(c.rows, func(r row) bool { return r.flags&^counted != chained || r.scale != c.chain.Scale }) {
		windows = x.readSteady(g, t)
	} else {
		windows = x.readSamples(g)
	}
	for step, changes := 0, x.changes; len(changes) > 0; step++ {
		if step = max(step, int((changes[0].at-x.Start+x.Step-1)/x.Step)); step >= x.Steps {
			break
		}
		w := &windows[step]
		for len(changes) > 0 && changes[0].at <= max(w.first, x.end(step)-x.Window) {
			changes = changes[1:]
		}
		x.addWindow(&g.steps[step], w, changes)
	}
	return nil
}

// addWindow adds the changes up to the end of w.
func (x *extrapolation) addWindow(sum *cell[float64], w *window, changes []change) {
	n, increase := 0, 0.0
	for ; n < len(changes) && changes[n].at <= w.last; n++ {
		increase += float64(changes[n].count)
	}
	if increase == 0 {
		return
	}
	had, weight := len(sum.Buckets), x.unit()*w.factor(float64(changes[0].before), increase)
	for i := range changes[:n] {
		sum.add(&changes[i].packed, weight)
	}
	x.room -= 8 * (len(sum.Buckets) - had)
}

// readSteady reads a series whose rows are its changes.
func (x *extrapolation) readSteady(g *Rate, t *track) []window {
	c, shared := &x.cursor, &x.ofMarks[t.process%processesPerBand]
	if shared.process != t.process {
		shared.process, shared.windows, shared.scales = t.process, x.windowsOf(t.marks, shared.windows[:0]), map[*Rate]int8{}
	}
	if scale, known := shared.scales[g]; !known || c.chain.Scale < scale {
		shared.scales[g] = c.chain.Scale
		for step := range shared.windows {
			if shared.windows[step].valid() {
				g.steps[step].coarsen(c.chain.Scale)
			}
		}
	}
	count := c.chain.Count
	for _, r := range c.rows {
		x.changes, count = append(x.changes, change{r.at, count, r.packed}), count+r.count
	}
	return shared.windows
}

// readSamples reads any series.
func (x *extrapolation) readSamples(g *Rate) []window {
	x.times, x.arena = x.times[:0], x.arena[:0]
	var last packed
	for c := &x.cursor; c.next(); {
		if c.stale {
			continue
		}
		x.times = append(x.times, c.at)
		if !c.changed {
			continue
		}
		x.diff.set(c.value())
		if !subtract(&x.diff, &last) {
			x.diff.set(c.value())
		}
		x.changes = append(x.changes, change{c.at, last.count, x.arena.pack(&x.diff)})
		last = x.arena.pack(c.value())
	}
	x.windows = x.windowsOf(x.times, x.windows[:0])
	for step, i := 0, 0; step < x.Steps && len(x.changes) > 0; step++ {
		if w := &x.windows[step]; w.valid() {
			for i+1 < len(x.changes) && x.changes[i+1].at <= w.last {
				i++
			}
			g.steps[step].coarsen(x.changes[i].scale)
		}
	}
	return x.windows
}
