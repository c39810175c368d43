package views

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file computes the rates of the classic series of a histogram without making their samples. A column
// stands for one such series: _count and _sum have one, and _bucket has one for each bound.
//
// PromQL extrapolates no counter to before its zero, and finds resets in each series alone. So the rate
// of a bucket that has just had its first observation is lower than its share of the native
// histogram's rate. The columns follow PromQL in that.

// Classic says which classic series of a histogram a RateQuery asks for.
type Classic uint8

// The classic series.
const (
	NotClassic Classic = iota
	ClassicCount
	ClassicSum
	ClassicBuckets
)

// extrapolatesColumns reports whether the rates can differ from those of the native histogram.
func (c Classic) extrapolatesColumns() bool { return c == ClassicSum || c == ClassicBuckets }

// Columns returns the values of the classic series at a step, and reports whether there are any. Those
// of buckets belong to Bounds, and the last one to infinity.
func (r *Rate) Columns(step int) ([]float64, bool) {
	width := len(r.Bounds) + 1
	return r.columns[step*width:][:width], r.steps[step].IsSet()
}

// addColumns gives a new series of the result its columns.
func (e *rates) addColumns(g *Rate) {
	switch {
	case e.Classic != ClassicBuckets:
	case g.layout.Kind == rowstore.KindExplicit:
		g.Bounds = g.layout.Bounds
	default:
		g.Bounds = e.ExponentialBounds
	}
	g.columns = make([]float64, e.Steps*(len(g.Bounds)+1))
	e.room -= bucketBytes * len(g.columns)
}

// fillColumns sets the columns of all series from their native histograms.
func (e *rates) fillColumns() error {
	for _, g := range e.groups {
		for step := range g.steps {
			into, _ := g.Columns(step)
			sum := &g.steps[step]
			if err := setColumns(into, e.Classic, g, sum, sum.Sum); err != nil {
				return err
			}
		}
	}
	return nil
}

// setColumns sets the columns of g to the classic form of v. sum is the signed sum of v.
func setColumns[T uint64 | float64](into []float64, of Classic, g *Rate, v *traffic.Accumulator[T], sum float64) error {
	if of == ClassicSum {
		into[0] = sum / g.layout.PerUnit()
		return nil
	}
	into[len(g.Bounds)] = float64(v.Count)
	if of == ClassicCount {
		return nil
	}
	isExponential := g.layout.Kind == rowstore.KindExponential
	if isExponential && v.Scale < 1 && len(v.Buckets) > 0 { // Some of the bounds lie within its buckets.
		return rowstore.ErrMixed
	}
	var below T
	if zeros := v.Zeros(); isExponential && float64(zeros) > float64(v.Count)*roundingError {
		below = zeros
	}
	next := 0
	for i, bound := range g.Bounds {
		end := i + 1 // the index of the first bucket above the bound
		if isExponential {
			end = halfOctaves(bound) << max(v.Scale-1, 0)
		}
		for ; next < len(v.Buckets) && int(v.Offset)+next < end; next++ {
			below += v.Buckets[next]
		}
		into[i] = float64(below)
	}
	return nil
}

// roundingError is the share of a count that sums of floats can leave over.
const roundingError = 1e-12

// halfOctaves returns n for the nth power of the square root of 2.
func halfOctaves(bound float64) int {
	fraction, exponent := math.Frexp(bound)
	if fraction == 0.5 {
		return 2*exponent - 2
	}
	return 2*exponent - 1
}

// addColumnRates adds the rate of each column in w. first has the values of the window's first sample,
// and from and to those of its first and last sample without resets.
func (e *rates) addColumnRates(into []float64, w *window, first, from, to []float64) {
	unit := e.unit()
	for i := range into {
		switch increase := to[i] - from[i]; {
		case increase > 0 && first[i] >= 0:
			into[i] += increase * unit * w.factor(first[i], increase)
		case increase != 0: // Only a sum of negative observations gets here. It has no zero to stop at.
			into[i] += increase * unit * w.factor(math.Inf(1), 1)
		}
	}
}

// A columnTable has a row of columns for each sample of one series that differs from the one before.
type columnTable struct {
	width int
	times []int64
	// totals are the values plus all that resets have taken from them.
	values, totals []float64
	err            error
}

func (t *columnTable) reset(g *Rate) {
	*t = columnTable{width: len(g.Bounds) + 1, times: t.times[:0], values: t.values[:0], totals: t.totals[:0]}
}

func (t *columnTable) row(of []float64, i int) []float64 { return of[i*t.width:][:t.width] }

// add appends a sample.
func (t *columnTable) add(at int64, of Classic, g *Rate, v *traffic.Value) {
	n := len(t.times)
	t.times = append(t.times, at)
	t.values = append(t.values, make([]float64, t.width)...)
	values := t.row(t.values, n)
	if err := setColumns(values, of, g, v, float64(int64(v.Sum))); err != nil {
		t.err = err
	}
	t.totals = append(t.totals, values...)
	if n == 0 {
		return
	}
	before, totalsBefore, totals := t.row(t.values, n-1), t.row(t.totals, n-1), t.row(t.totals, n)
	for i := range totals {
		totals[i] += totalsBefore[i] - before[i]
		if values[i] < before[i] {
			totals[i] += before[i]
		}
	}
}

// addTable adds the rates of the series in t to g.
func (e *rates) addTable(g *Rate, t *columnTable, windows []window) {
	first, last := 0, 0
	for step := 0; step < len(windows) && first+1 < len(t.times); step++ {
		w := &windows[step]
		if !w.valid() {
			continue
		}
		for first+1 < len(t.times) && t.times[first+1] <= w.first {
			first++
		}
		for last+1 < len(t.times) && t.times[last+1] <= w.last {
			last++
		}
		if first < last {
			into, _ := g.Columns(step)
			e.addColumnRates(into, w, t.row(t.values, first), t.row(t.totals, first), t.row(t.totals, last))
		}
	}
}

// addSamplerColumns adds the rates of one series of a roll-up to g. It has no reset within a short window.
func (e *rates) addSamplerColumns(c *sampler, g *Rate) {
	var first, last runningValue
	from, to := make([]float64, len(g.Bounds)+1), make([]float64, len(g.Bounds)+1)
	for step, w := range e.windowsOfSampler(c) {
		g.steps[step].Coarsen(traffic.CountScale)
		first.advance(c, w.zero, w.first)
		last.advance(c, w.zero, w.last)
		if first.value.Count == last.value.Count {
			continue
		}
		// The scale of a roll-up has all bounds.
		_ = setColumns(from, e.Classic, g, &first.value, first.value.Sum)
		_ = setColumns(to, e.Classic, g, &last.value, last.value.Sum)
		into, _ := g.Columns(step)
		e.addColumnRates(into, &w.window, from, from, to)
	}
}
