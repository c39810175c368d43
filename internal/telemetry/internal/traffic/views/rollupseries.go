package views

import (
	"cmp"
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file serves the roll-ups as series.

// viewQueryOf returns how to read a roll-up for a selector.
func viewQueryOf(h storage.SelectHints, part Part, name string, matchers []*labels.Matcher) viewQuery {
	q := viewQuery{name: name, matchers: matchers, mint: h.Start, maxt: h.End, buckets: part == Samples && !rollups[name].IsCounter(), values: true}
	if h.Func == "rate" || h.Func == "increase" {
		q.window = h.Range
	}
	switch {
	case part == LabelsOnly:
		q.grain = traffic.Day
	case q.window >= CountedWindow && h.Step == 0: // Only the edges of the one window matter.
		q.grain = traffic.Hour
	}
	return q
}

// eachRollupSeries calls f with the matching series that have samples in the range of h.
func (r snapshot) eachRollupSeries(h storage.SelectHints, part Part, matchers []*labels.Matcher, room *int, f func(*rollupSeries)) (err error) {
	var c sampler
	for _, name := range matchingNames(rollups, matchers) {
		if err != nil || (part.suffix() != "" && rollups[name].IsCounter()) {
			continue
		}
		err = r.eachView(viewQueryOf(h, part, name, matchers), room, func(v *view) error {
			for _, l := range v.series {
				c.open(v, l)
				if c.sampled() {
					f(&rollupSeries{v, l, v.labelsOf(l, part.suffix()), part})
				}
			}
			return r.Err()
		})
	}
	return err
}

// rollupSeries implements storage.Series.
type rollupSeries struct {
	view       *view
	viewSeries *viewSeries
	labels     labels.Labels
	part       Part
}

func (s *rollupSeries) Labels() labels.Labels { return s.labels }

func (s *rollupSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*rollupIterator)
	if !ok {
		it = new(rollupIterator)
	}
	it.open(s.view, s.viewSeries)
	it.part = s.part
	it.run = 0
	it.at = 0
	it.first = 0
	it.value.Reset()
	return it
}

// A runningValue is the value of a roll-up's series at rising times. Its zero value is ready.
type runningValue struct {
	// value has the increases from zero up to next, and some requests of that one.
	value      traffic.Accumulator[float64]
	zero, next int
	ofNext     float64
}

// advance brings the value to time t, counted from the increase zero. It reports whether the value has changed.
func (v *runningValue) advance(c *sampler, zero int, t int64) (changed bool) {
	if !v.value.IsSet() || v.zero != zero {
		v.value.Reset()
		v.value.Coarsen(traffic.CountScale)
		v.zero = zero
		v.next = zero
		v.ofNext = 0
		changed = true
	}
	for ; v.next < len(c.increases); v.next, v.ofNext = v.next+1, 0 {
		increase := &c.increases[v.next]
		if n := increase.by(t, c.dither); n > v.ofNext {
			increase.addTo(&v.value, n-v.ofNext)
			v.ofNext, changed = n, true
		}
		if increase.to > t {
			break
		}
	}
	return changed
}

// rollupIterator implements chunkenc.Iterator. It adds up only the values that are read.
type rollupIterator struct {
	sampler
	part      Part
	run       int
	first, at int64 // with the stamp

	runningValue
	built     bool // histogram is value
	histogram histogram.FloatHistogram
}

func (it *rollupIterator) Next() chunkenc.ValueType { return it.Seek(it.at + 1) }

func (it *rollupIterator) Seek(t unixMillis) chunkenc.ValueType {
	for ; it.run < len(it.runs); it.run++ {
		r := it.runs[it.run]
		if r.ends {
			r.last += it.every
		}
		if first, last := it.within(r, min(max(t, it.at, it.mint), it.maxt+1), it.maxt); first <= last {
			it.at = first + it.stamp
			it.first = cmp.Or(it.first, it.at)
			if it.part == Samples && !it.IsCounter() {
				return chunkenc.ValFloatHistogram
			}
			return chunkenc.ValFloat
		}
	}
	return chunkenc.ValNone
}

// update brings the value to the current sample, and reports whether that is no stale marker.
func (it *rollupIterator) update() bool {
	r, t := it.runs[it.run], it.at-it.stamp
	if it.advance(&it.sampler, r.zero, t) {
		it.built = false
	}
	return t <= r.last
}

func (it *rollupIterator) At() (int64, float64) {
	switch {
	case !it.update():
		return it.at, math.Float64frombits(value.StaleNaN)
	case it.part == Sums:
		return it.at, it.value.Sum / rowstore.DurationLayout.PerUnit()
	}
	return it.at, it.value.Count
}

func (it *rollupIterator) AtFloatHistogram(h *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	if h == nil {
		h = new(histogram.FloatHistogram)
	}
	if !it.update() {
		*h = histogram.FloatHistogram{Sum: math.Float64frombits(value.StaleNaN)}
		return it.at, h
	}
	if !it.built {
		rowstore.ToHistogram(&it.histogram, &it.value, rowstore.DurationLayout)
		// The zero count is what the buckets leave, so errors of rounding could make it fall, which would be a reset.
		const precision = 1e3
		it.histogram.ZeroCount = math.Round(it.histogram.ZeroCount*precision) / precision
		it.built = true
	}
	it.histogram.CopyTo(h)
	if it.at > it.first && it.at-it.stamp > it.runs[it.run].first {
		h.CounterResetHint = histogram.NotCounterReset
	}
	return it.at, h
}

func (it *rollupIterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("BUG: integer histogram asked of a series of float histograms")
}

func (it *rollupIterator) AtT() int64  { return it.at }
func (it *rollupIterator) AtST() int64 { return 0 }
func (it *rollupIterator) Err() error  { return nil }
