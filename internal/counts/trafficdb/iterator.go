package trafficdb

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// series implements storage.Series.
type series struct {
	*track
	labels labels.Labels
	mint   int64
	part   Part
}

func (s *series) Labels() labels.Labels { return s.labels }

func (s *series) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*iterator)
	if !ok {
		it = new(iterator)
	}
	it.series, it.kind = s, chunkenc.ValNone
	it.cursor.open(s.track, s.mint)
	return it
}

// iterator implements chunkenc.Iterator.
type iterator struct {
	series *series
	cursor cursor
	kind   chunkenc.ValueType
	// built says that histogram is the current sample. Most samples repeat the one before.
	built     bool
	histogram histogram.FloatHistogram
}

// unixMillis keeps vet from mistaking Seek for that of io.Seeker.
type unixMillis = int64

func (it *iterator) Next() chunkenc.ValueType {
	switch {
	case !it.cursor.next():
		it.kind = chunkenc.ValNone
	case it.series.part == Samples && it.series.shape.Kind != Counter:
		it.kind = chunkenc.ValFloatHistogram
	default:
		it.kind = chunkenc.ValFloat
	}
	it.built = it.built && !it.cursor.changed
	return it.kind
}

func (it *iterator) Seek(t unixMillis) chunkenc.ValueType {
	for (it.kind == chunkenc.ValNone || it.cursor.at < t) && it.Next() != chunkenc.ValNone {
	}
	return it.kind
}

func (it *iterator) At() (int64, float64) {
	c := &it.cursor
	switch {
	case c.stale:
		return c.at, math.Float64frombits(value.StaleNaN)
	case it.series.part == Counts:
		return c.at, float64(c.value().Count)
	case it.series.part == Sums:
		return c.at, float64(int64(c.value().Sum)) / it.series.shape.perUnit()
	}
	return c.at, float64(c.value().Count) / it.series.shape.perUnit()
}

func (it *iterator) AtFloatHistogram(h *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	v := it.cursor.value()
	if !it.built {
		v.histogram(&it.histogram, it.series.shape)
		it.histogram.Sum, it.built = float64(int64(v.Sum))/it.series.shape.perUnit(), true
	}
	if h == nil {
		h = new(histogram.FloatHistogram)
	}
	it.histogram.CopyTo(h)
	if it.cursor.stale {
		*h = histogram.FloatHistogram{Sum: math.Float64frombits(value.StaleNaN)}
	} else if !it.cursor.changed {
		h.CounterResetHint = histogram.NotCounterReset
	}
	return it.cursor.at, h
}

func (it *iterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("BUG: integer histogram asked of a series of float histograms")
}

func (it *iterator) AtT() int64  { return it.cursor.at }
func (it *iterator) AtST() int64 { return 0 }
func (it *iterator) Err() error  { return nil }

// zeroThreshold is the width that Prometheus gives the zero bucket of OTLP.
const zeroThreshold = 1e-128

// histogram sets h to c, which has the buckets of s.
func (c *cell[T]) histogram(h *histogram.FloatHistogram, s *Shape) {
	*h = histogram.FloatHistogram{Count: float64(c.Count), Sum: float64(c.Sum) / s.perUnit(), PositiveSpans: h.PositiveSpans[:0], PositiveBuckets: h.PositiveBuckets[:0]}
	first := c.Offset
	if s.Kind == Explicit {
		h.Schema, h.CustomValues = histogram.CustomBucketsSchema, s.Bounds
	} else {
		first++ // Prometheus numbers buckets by their upper bound.
		h.Schema = int32(c.Scale)
		if s != seconds {
			h.ZeroThreshold = zeroThreshold
		}
		if zeros := float64(c.zeros()); zeros > h.Count*1e-12 { // Less is rounding.
			h.ZeroCount = zeros
		}
	}
	var next int32
	for j, n := range c.Buckets {
		if n == 0 {
			continue
		}
		i := first + int32(j)
		if i != next || len(h.PositiveSpans) == 0 {
			h.PositiveSpans = append(h.PositiveSpans, histogram.Span{Offset: i - next})
		}
		h.PositiveSpans[len(h.PositiveSpans)-1].Length++
		h.PositiveBuckets, next = append(h.PositiveBuckets, float64(n)), i+1
	}
}
