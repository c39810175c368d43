package views

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file computes PromQL's rate of the gateways' own series from their rows. Its cost follows
// the samples that differ from the one before, where the engine's follows all.

// A window describes the samples of a series in the range of one rate. first and last are the times of
// samples.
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
	// PromQL extrapolates to an edge that is about one interval away, and otherwise by half an interval.
	// It compares seconds, whose rounding decides ties.
	const maxIntervals, perSecond = 1.1, float64(traffic.Second)
	average := float64(last-first) / perSecond / float64(n-1)
	if w.toStart/perSecond >= average*maxIntervals {
		w.toStart = average * (perSecond / 2)
	}
	if w.toEnd/perSecond >= average*maxIntervals {
		w.toEnd = average * (perSecond / 2)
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
	traffic.Packed
}

// An extrapolation has the memory for one series after the other.
type extrapolation struct {
	*rates
	mint    int64
	cursor  rowstore.Cursor
	changes []change
	times   []int64
	windows []window
	arena   traffic.Arena
	diff    traffic.Value
	table   columnTable // takes the place of changes for classic series
	// Most series have a sample at each heartbeat of their process, and so share its windows.
	// scales has the coarsest of them in each group.
	ofHeartbeats [rowstore.ProcessesPerBand]struct {
		process uint32
		windows []window
		scales  map[*Rate]int8
	}
}

func (e *rates) extrapolate() error {
	mint, maxt := e.Sampled(e.Start-e.Window+1, e.end(e.Steps-1))
	part := Counts
	if e.Buckets {
		part = Samples
	}
	x := extrapolation{rates: e, mint: mint}
	q := e.trackQuery(mint, maxt, part, e.Matchers)
	q.Transient = true
	return e.EachTrack(q, &e.room, x.add)
}

func (x *extrapolation) add(sender *rowstore.Sender, t *rowstore.Track) error {
	c := &x.cursor
	c.Open(t, x.mint)
	if !c.More() {
		return nil
	}
	g, err := x.group(sender.Labels, t.AttrSet.Labels, t.AttrSet)
	if err != nil {
		return err
	}
	x.changes = x.changes[:0]
	x.table.reset(g)
	var windows []window
	if rows, steady := c.Steady(); steady {
		windows = x.readSteady(g, t, rows)
	} else {
		windows = x.readSamples(g)
	}
	if x.Classic.extrapolatesColumns() {
		x.addTable(g, &x.table, windows)
		return x.table.err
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
func (x *extrapolation) addWindow(sum *traffic.Accumulator[float64], w *window, changes []change) {
	n, increase := 0, 0.0
	for ; n < len(changes) && changes[n].at <= w.last; n++ {
		increase += float64(changes[n].Count)
	}
	if increase == 0 {
		return
	}
	had := len(sum.Buckets)
	weight := x.unit() * w.factor(float64(changes[0].before), increase)
	for i := range changes[:n] {
		sum.Add(&changes[i].Packed, weight)
	}
	x.room -= bucketBytes * (len(sum.Buckets) - had)
}

// readSteady reads a series whose rows are its changes.
func (x *extrapolation) readSteady(g *Rate, t *rowstore.Track, rows []rowstore.Row) []window {
	c := &x.cursor
	shared := &x.ofHeartbeats[t.Process%rowstore.ProcessesPerBand]
	if shared.process != t.Process {
		shared.process = t.Process
		shared.windows = x.windowsOf(t.Heartbeats, shared.windows[:0])
		shared.scales = map[*Rate]int8{}
	}
	if scale, known := shared.scales[g]; !known || c.Value().Scale < scale {
		shared.scales[g] = c.Value().Scale
		for step := range shared.windows {
			if shared.windows[step].valid() {
				g.steps[step].Coarsen(c.Value().Scale)
			}
		}
	}
	if x.Classic.extrapolatesColumns() {
		x.tabulate(g, rows)
		return shared.windows
	}
	count := c.Value().Count
	for i := range rows {
		r := &rows[i]
		x.changes = append(x.changes, change{r.At, count, r.Packed})
		count += r.Count
	}
	return shared.windows
}

// tabulate fills the table from the current value and the rows that add to it.
func (x *extrapolation) tabulate(g *Rate, rows []rowstore.Row) {
	x.diff.Set(x.cursor.Value())
	x.table.add(math.MinInt64, x.Classic, g, &x.diff)
	for i := range rows {
		x.diff.Add(&rows[i].Packed, 1)
		x.table.add(rows[i].At, x.Classic, g, &x.diff)
	}
}

// readSamples reads any series.
func (x *extrapolation) readSamples(g *Rate) []window {
	x.times, x.arena = x.times[:0], x.arena[:0]
	var last traffic.Packed
	for c := &x.cursor; c.Next(); {
		if c.Stale() {
			continue
		}
		x.times = append(x.times, c.At())
		if !c.Changed() {
			continue
		}
		if x.Classic.extrapolatesColumns() {
			x.table.add(c.At(), x.Classic, g, c.Value())
			x.changes = append(x.changes, change{at: c.At()})
			continue
		}
		x.diff.Set(c.Value())
		if !traffic.Subtract(&x.diff, &last) {
			x.diff.Set(c.Value())
		}
		x.changes = append(x.changes, change{c.At(), last.Count, x.arena.Pack(&x.diff)})
		last = x.arena.Pack(c.Value())
	}
	x.windows = x.windowsOf(x.times, x.windows[:0])
	for step, i := 0, 0; step < x.Steps && len(x.changes) > 0; step++ {
		if w := &x.windows[step]; w.valid() {
			for i+1 < len(x.changes) && x.changes[i+1].at <= w.last {
				i++
			}
			g.steps[step].Coarsen(x.changes[i].Scale)
		}
	}
	return x.windows
}
