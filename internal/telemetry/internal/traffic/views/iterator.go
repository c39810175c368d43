package views

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// series implements storage.Series.
type series struct {
	*rowstore.Track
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
	it.cursor.Open(s.Track, s.mint)
	return it
}

// iterator implements chunkenc.Iterator.
type iterator struct {
	series *series
	cursor rowstore.Cursor
	kind   chunkenc.ValueType
	// built says that histogram is the current sample. Most samples repeat the one before.
	built     bool
	histogram histogram.FloatHistogram
}

// unixMillis keeps vet from mistaking Seek for that of io.Seeker.
type unixMillis = int64

func (it *iterator) Next() chunkenc.ValueType {
	switch {
	case !it.cursor.Next():
		it.kind = chunkenc.ValNone
	case it.series.part == Samples && it.series.AttrSet.Kind != rowstore.KindCounter:
		it.kind = chunkenc.ValFloatHistogram
	default:
		it.kind = chunkenc.ValFloat
	}
	it.built = it.built && !it.cursor.Changed()
	return it.kind
}

func (it *iterator) Seek(t unixMillis) chunkenc.ValueType {
	for (it.kind == chunkenc.ValNone || it.cursor.At() < t) && it.Next() != chunkenc.ValNone {
	}
	return it.kind
}

func (it *iterator) At() (int64, float64) {
	c := &it.cursor
	switch {
	case c.Stale():
		return c.At(), math.Float64frombits(value.StaleNaN)
	case it.series.part == Counts:
		return c.At(), float64(c.Value().Count)
	case it.series.part == Sums:
		return c.At(), float64(int64(c.Value().Sum)) / it.series.AttrSet.PerUnit()
	}
	return c.At(), float64(c.Value().Count) / it.series.AttrSet.PerUnit()
}

func (it *iterator) AtFloatHistogram(h *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	v := it.cursor.Value()
	if !it.built {
		rowstore.ToHistogram(&it.histogram, v, it.series.AttrSet)
		it.histogram.Sum = float64(int64(v.Sum)) / it.series.AttrSet.PerUnit()
		it.built = true
	}
	if h == nil {
		h = new(histogram.FloatHistogram)
	}
	it.histogram.CopyTo(h)
	if it.cursor.Stale() {
		*h = histogram.FloatHistogram{Sum: math.Float64frombits(value.StaleNaN)}
	} else if !it.cursor.Changed() {
		h.CounterResetHint = histogram.NotCounterReset
	}
	return it.cursor.At(), h
}

func (it *iterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("BUG: integer histogram asked of a series of float histograms")
}

func (it *iterator) AtT() int64  { return it.cursor.At() }
func (it *iterator) AtST() int64 { return 0 }
func (it *iterator) Err() error  { return nil }
