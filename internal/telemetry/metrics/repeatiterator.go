package metrics

import (
	"cmp"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// repeatSeries is a stored series from mint on, with a sample at each mark that covers it.
type repeatSeries struct {
	storage.Series
	marks storage.Series // may be nil
	mint  int64
}

func (s *repeatSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*repeatIterator)
	if !ok {
		it = new(repeatIterator)
	}
	it.stored = s.Series.Iterator(it.stored)
	it.ahead, it.marked, it.typ, it.valid, it.mint = it.stored.Next(), false, chunkenc.ValNone, false, s.mint
	if s.marks == nil {
		it.marks = chunkenc.NewNopIterator()
	} else {
		it.marks = s.marks.Iterator(it.marks)
		it.marked = it.marks.Next() != chunkenc.ValNone
	}
	return it
}

// repeatIterator merges stored samples and marks. Both of their iterators are one step ahead.
type repeatIterator struct {
	stored, marks chunkenc.Iterator
	ahead         chunkenc.ValueType // of the sample that stored is at
	marked        bool               // marks is at a sample
	mint          int64

	valid bool  // the iterator is at a sample
	t     int64 // its time

	// The newest stored sample up to t.
	typ      chunkenc.ValueType
	storedAt int64
	v        float64
	h        histogram.Histogram
	fh       histogram.FloatHistogram
}

func (it *repeatIterator) Next() chunkenc.ValueType {
	for it.valid = false; !it.valid; it.valid = it.t >= it.mint {
		if !it.repeat() && !it.load() {
			return chunkenc.ValNone
		}
	}
	return it.typ
}

// repeat moves to the next mark, if it comes before the next stored sample and covers the last.
func (it *repeatIterator) repeat() bool {
	if !it.marked || it.typ == chunkenc.ValNone {
		return false
	}
	t, full := it.marks.At()
	if it.storedAt < int64(full) || it.ahead != chunkenc.ValNone && it.stored.AtT() <= t {
		return false
	}
	it.t, it.marked = t, it.marks.Next() != chunkenc.ValNone
	it.h.CounterResetHint = histogram.NotCounterReset
	return true
}

// load moves to the next stored sample.
func (it *repeatIterator) load() bool {
	switch it.ahead {
	case chunkenc.ValFloat:
		it.t, it.v = it.stored.At()
	case chunkenc.ValHistogram:
		var h *histogram.Histogram
		it.t, h = it.stored.AtHistogram(&it.h)
		it.h = *h // a stale marker comes in new memory
	case chunkenc.ValFloatHistogram:
		var fh *histogram.FloatHistogram
		it.t, fh = it.stored.AtFloatHistogram(&it.fh)
		it.fh = *fh
	default:
		return false
	}
	it.typ, it.storedAt, it.ahead = it.ahead, it.t, it.stored.Next()
	it.marked = it.marked && it.marks.Seek(it.t+1) != chunkenc.ValNone
	return true
}

func (it *repeatIterator) Seek(t unixMillis) chunkenc.ValueType {
	if it.valid && it.t >= t {
		return it.typ
	}
	it.mint = max(it.mint, t)
	if from := earlier(t); it.ahead != chunkenc.ValNone && it.stored.AtT() < from {
		it.typ, it.ahead = chunkenc.ValNone, it.stored.Seek(from)
	}
	it.marked = it.marked && it.marks.Seek(t) != chunkenc.ValNone
	return it.Next()
}

func (it *repeatIterator) At() (int64, float64) { return it.t, it.v }

func (it *repeatIterator) AtHistogram(h *histogram.Histogram) (int64, *histogram.Histogram) {
	if h == nil {
		return it.t, it.h.Copy()
	}
	it.h.CopyTo(h)
	return it.t, h
}

func (it *repeatIterator) AtFloatHistogram(fh *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	switch {
	case it.typ == chunkenc.ValHistogram:
		return it.t, it.h.ToFloat(fh)
	case fh == nil:
		return it.t, it.fh.Copy()
	}
	it.fh.CopyTo(fh)
	return it.t, fh
}

func (it *repeatIterator) AtT() int64 { return it.t }

// AtST returns 0, because the store keeps no start times.
func (it *repeatIterator) AtST() int64 { return 0 }

func (it *repeatIterator) Err() error { return cmp.Or(it.stored.Err(), it.marks.Err()) }
