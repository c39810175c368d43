package trafficdb

import (
	"cmp"
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// This file serves the roll-ups as series.

// viewQueryOf returns how to read a roll-up for a selector.
func viewQueryOf(h storage.SelectHints, part Part, name string, matchers []*labels.Matcher) viewQuery {
	q := viewQuery{name: name, matchers: matchers, mint: h.Start, maxt: h.End, buckets: part == Samples && !rollups[name].isCounter(), values: true}
	if h.Func == "rate" || h.Func == "increase" {
		q.window = h.Range
	}
	switch {
	case part == LabelsOnly:
		q.grain = day
	case q.window < countedWindow:
	case h.Step == 0, min(h.Step, h.Range) >= hour:
		q.grain = hour
	case h.Step >= 5*minute:
		q.grain = 5 * minute
	}
	return q
}

// eachRollupSeries calls f with the matching series that have samples in the range of h.
func (r *reader) eachRollupSeries(h storage.SelectHints, part Part, matchers []*labels.Matcher, room *int, f func(*rollupSeries)) (err error) {
	var c course
	for _, name := range matchingNames(rollups, matchers) {
		if err != nil || part.suffix() != "" && rollups[name].isCounter() {
			continue
		}
		err = r.eachView(viewQueryOf(h, part, name, matchers), room, func(v *view) error {
			for _, l := range v.lines {
				c.open(v, l)
				if c.sampled() {
					f(&rollupSeries{v, l, v.labelsOf(l, part.suffix()), part})
				}
			}
			return r.ctx.Err()
		})
	}
	return err
}

// rollupSeries implements storage.Series.
type rollupSeries struct {
	view   *view
	line   *line
	labels labels.Labels
	part   Part
}

func (s *rollupSeries) Labels() labels.Labels { return s.labels }

func (s *rollupSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*rollupIterator)
	if !ok {
		it = new(rollupIterator)
	}
	it.open(s.view, s.line)
	it.part, it.run, it.at, it.first, it.zero = s.part, 0, 0, 0, -1
	return it
}

// rollupIterator implements chunkenc.Iterator. It adds up only the values that are read.
type rollupIterator struct {
	course
	part      Part
	run       int
	first, at int64 // with the stamp

	// value has the rises from zero up to next, and some requests of that one.
	value      cell[float64]
	zero, next int
	ofNext     float64
	built      bool // histogram is value
	histogram  histogram.FloatHistogram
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
			if it.part == Samples && !it.isCounter() {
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
	if it.zero != r.zero {
		it.value.reset()
		it.value.coarsen(countScale)
		it.zero, it.next, it.ofNext, it.built = r.zero, r.zero, 0, false
	}
	for ; it.next < len(it.rises); it.next, it.ofNext = it.next+1, 0 {
		rise := &it.rises[it.next]
		if n := rise.by(t, it.odd); n > it.ofNext {
			rise.addTo(&it.value, n-it.ofNext)
			it.ofNext, it.built = n, false
		}
		if rise.to > t {
			break
		}
	}
	return t <= r.last
}

func (it *rollupIterator) At() (int64, float64) {
	switch {
	case !it.update():
		return it.at, math.Float64frombits(value.StaleNaN)
	case it.part == Sums:
		return it.at, it.value.Sum / seconds.perUnit()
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
		it.value.histogram(&it.histogram, seconds)
		// It is what the buckets leave, so rounding could make it fall, which would be a reset.
		it.histogram.ZeroCount, it.built = math.Round(it.histogram.ZeroCount*1e3)/1e3, true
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
