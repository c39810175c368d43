package metrics

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// unixMillis is a TSDB timestamp. The alias keeps vet from mistaking the iterators'
// Seek for io.Seeker's.
type unixMillis = int64

// scalarSet turns native histogram series into their _count or _sum.
type scalarSet struct {
	storage.SeriesSet
	name string
	part part

	current *scalarSeries // nil until At is called; merging sets call it twice
	labels  labels.ScratchBuilder
}

func (s *scalarSet) Next() bool {
	s.current = nil
	return s.SeriesSet.Next()
}

// At returns the current series. One that holds no histogram (the quantiles of
// a summary) has no samples.
func (s *scalarSet) At() storage.Series {
	if s.current == nil {
		inner := s.SeriesSet.At()
		s.labels.Reset()
		inner.Labels().Range(func(l labels.Label) {
			if l.Name == nameLabel {
				l.Value = s.name
			}
			s.labels.Add(l.Name, l.Value)
		})
		s.current = &scalarSeries{inner: inner, lbls: s.labels.Labels(), part: s.part}
	}
	return s.current
}

type scalarSeries struct {
	inner storage.Series
	lbls  labels.Labels
	part  part
}

func (s *scalarSeries) Labels() labels.Labels { return s.lbls }

func (s *scalarSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*scalarIterator)
	if !ok {
		it = &scalarIterator{}
	}
	it.inner = s.inner.Iterator(it.inner)
	it.part = s.part
	it.t, it.v = 0, 0
	return it
}

// scalarIterator reads one number of each histogram.
type scalarIterator struct {
	inner chunkenc.Iterator
	part  part
	h     histogram.Histogram // memory for reading
	fh    histogram.FloatHistogram
	t     int64
	v     float64
}

func (it *scalarIterator) Next() chunkenc.ValueType { return it.read(it.inner.Next()) }

func (it *scalarIterator) Seek(t unixMillis) chunkenc.ValueType { return it.read(it.inner.Seek(t)) }

// read reads the current sample, skipping ahead to the next histogram if it is a
// float.
func (it *scalarIterator) read(vt chunkenc.ValueType) chunkenc.ValueType {
	for ; vt != chunkenc.ValNone; vt = it.inner.Next() {
		if vt == chunkenc.ValFloat {
			continue
		}
		var sum float64
		if vt == chunkenc.ValHistogram { // as stored: nothing is added up
			var h *histogram.Histogram
			it.t, h = it.inner.AtHistogram(&it.h)
			it.v, sum = float64(h.Count), h.Sum
		} else {
			var h *histogram.FloatHistogram
			it.t, h = it.inner.AtFloatHistogram(&it.fh)
			it.v, sum = h.Count, h.Sum
		}
		if it.part == partSum || value.IsStaleNaN(sum) {
			it.v = sum // the sum carries the stale marker
		}
		return chunkenc.ValFloat
	}
	return chunkenc.ValNone
}

func (it *scalarIterator) At() (int64, float64) { return it.t, it.v }

func (it *scalarIterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("BUG: histogram asked of a float series")
}

func (it *scalarIterator) AtFloatHistogram(*histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	panic("BUG: histogram asked of a float series")
}

func (it *scalarIterator) AtT() int64 { return it.t }

func (it *scalarIterator) AtST() int64 { return it.inner.AtST() }

func (it *scalarIterator) Err() error { return it.inner.Err() }
