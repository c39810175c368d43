package metrics

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/histsum"
)

// unixMillis is a TSDB timestamp. The alias keeps vet from mistaking the iterators'
// Seek for io.Seeker's.
type unixMillis = int64

// scalarSet turns native histogram series into their _count or _sum. It reads their chunks,
// because the TSDB's iterator would build every histogram.
type scalarSet struct {
	storage.ChunkSeriesSet
	marks      *repeatMarks // nil if no series is repeated
	name       string
	part       part
	mint, maxt int64

	current storage.Series // nil until At is called; merging sets call it twice
	labels  labels.ScratchBuilder
}

func (s *scalarSet) Next() bool {
	s.current = nil
	return s.ChunkSeriesSet.Next()
}

// At returns the current series. One that holds no histogram (the quantiles of
// a summary) has no samples.
func (s *scalarSet) At() storage.Series {
	if s.current == nil {
		inner := s.ChunkSeriesSet.At()
		s.labels.Reset()
		inner.Labels().Range(func(l labels.Label) {
			if l.Name == nameLabel {
				l.Value = s.name
			}
			s.labels.Add(l.Name, l.Value)
		})
		s.current = &scalarSeries{set: s, inner: inner, lbls: s.labels.Labels()}
		if s.marks != nil {
			s.current = s.marks.repeat(s.current, inner.Labels())
		}
	}
	return s.current
}

type scalarSeries struct {
	set   *scalarSet
	inner storage.ChunkSeries
	lbls  labels.Labels
}

func (s *scalarSeries) Labels() labels.Labels { return s.lbls }

func (s *scalarSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*scalarIterator)
	if !ok {
		it = &scalarIterator{}
	}
	it.set, it.chunks = s.set, s.inner.Iterator(it.chunks)
	it.totals, it.at, it.err = it.totals[:0], -1, nil
	return it
}

// scalarIterator reads one number of each histogram, a chunk at a time.
type scalarIterator struct {
	set    *scalarSet
	chunks chunks.Iterator
	reader histsum.TotalReader
	totals []histsum.Total // of the current chunk
	at     int             // in totals; -1 before the first sample
	err    error
}

func (it *scalarIterator) Next() chunkenc.ValueType {
	it.at++
	return it.Seek(it.set.mint)
}

func (it *scalarIterator) Seek(t unixMillis) chunkenc.ValueType {
	t, it.at = max(t, it.set.mint), max(it.at, 0)
	for it.err == nil {
		for ; it.at < len(it.totals); it.at++ {
			if it.totals[it.at].T >= t {
				return chunkenc.ValFloat
			}
		}
		if !it.chunks.Next() {
			it.err = it.chunks.Err()
			break
		}
		if c := it.chunks.At(); c.MaxTime >= t {
			it.totals, it.err = it.reader.Append(it.totals[:0], c.Chunk, it.set.maxt)
			it.at = 0
		}
	}
	return chunkenc.ValNone
}

func (it *scalarIterator) At() (int64, float64) {
	total := it.totals[it.at]
	if it.set.part == partSum {
		return total.T, total.Sum
	}
	return total.T, total.Count
}

func (it *scalarIterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("BUG: histogram asked of a float series")
}

func (it *scalarIterator) AtFloatHistogram(*histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	panic("BUG: histogram asked of a float series")
}

func (it *scalarIterator) AtT() int64 { return it.totals[it.at].T }

// AtST returns 0, because the store keeps no start times.
func (it *scalarIterator) AtST() int64 { return 0 }

func (it *scalarIterator) Err() error { return it.err }
