package histsum

import (
	"context"
	"encoding/binary"
	"reflect"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
)

// piece is a chunk of a series.
type piece struct {
	min, max int64 // times of the first and the last sample
	chunk    []byte
	// it is set during a commit, and yields only the visible samples.
	it chunkenc.Iterator
}

// continues reports whether the TSDB has found no reset between the chunk of histograms before and this one.
func (p piece) continues() bool {
	return len(p.chunk) > 2 && p.it == nil && chunkenc.CounterResetHeader(p.chunk[2]&chunkenc.CounterResetHeaderMask) == chunkenc.NotCounterReset
}

func (p piece) samples() int { return int(binary.BigEndian.Uint16(p.chunk)) }

// members are the series of one group, in the order of the store.
type members struct {
	labels labels.Labels
	series []storage.ChunkSeries // of the newest batch
	sum    *group                // of the batches before
}

// RepeatQuerier is a querier whose series have repeated samples. It can return them as they are stored.
type RepeatQuerier interface {
	// SelectStored is Select without repeated samples. It also returns the samples that may be repeated
	// within the hints' range, and a function for the marks of a series in that range. That is nil if none has any.
	SelectStored(context.Context, *storage.SelectHints, ...*labels.Matcher) (storage.ChunkSeriesSet, func(labels.Labels) ([]Mark, error))
}

// source holds the series of a part. Like its querier, it is not safe for concurrent use.
type source struct {
	set      storage.ChunkSeriesSet
	more     bool // set may have another batch
	by       []string
	groups   []*members
	byLabels map[string]*members
	marks    func(labels.Labels) ([]Mark, error) // may be nil
	encoding chunkenc.Encoding
	it       chunkenc.Iterator // is used again
	chunks   chunks.Iterator   // too
	list     []chunkenc.Chunk  // of one series
}

// newSource selects a part's series.
func newSource(ctx context.Context, q storage.ChunkQuerier, p part, start, end, step int64) *source {
	window := p.window.Milliseconds()
	hints := &storage.SelectHints{
		Start: start - window + 1, End: end, Step: step, Range: window,
		Func: p.call, Grouping: p.by, By: true,
		DisableTrimming: true, // trimming would re-encode the first and last chunk
	}
	s := &source{by: p.by, byLabels: map[string]*members{}, encoding: chunkenc.EncHistogram}
	if p.function == sumOfCounters {
		s.encoding = chunkenc.EncXOR
	}
	if stored, ok := q.(RepeatQuerier); ok {
		s.set, s.marks = stored.SelectStored(ctx, hints, p.matchers...)
	} else {
		s.set = q.Select(ctx, false, hints, p.matchers...)
	}
	return s
}

// nextBatch replaces the series of the groups with the next n at most.
func (s *source) nextBatch(n int) error {
	for _, m := range s.groups {
		m.series = nil
	}
	lb := labels.NewBuilder(labels.EmptyLabels())
	var key []byte
	for ; n > 0 && s.set.Next(); n-- {
		series := s.set.At()
		lb.Reset(series.Labels())
		lb.Keep(s.by...)
		l := lb.Labels()
		key = l.Bytes(key)
		m := s.byLabels[string(key)]
		if m == nil {
			m = &members{labels: l}
			s.byLabels[string(key)] = m
			s.groups = append(s.groups, m)
		}
		m.series = append(m.series, series)
	}
	s.more = n == 0
	if s.set.Err() == nil && len(s.set.Warnings()) > 0 {
		return errUnsupported
	}
	return s.set.Err()
}

// complete and completeFloats are the types of iterators that hide no samples.
var (
	complete       = reflect.TypeOf(chunkenc.NewHistogramChunk().Iterator(nil))
	completeFloats = reflect.TypeOf(chunkenc.NewXORChunk().Iterator(nil))
)

// pieces appends the chunks of a series to into. Any goroutine may read them until the querier is closed.
func (s *source) pieces(m storage.ChunkSeries, into []piece) ([]piece, error) {
	s.chunks = m.Iterator(s.chunks)
	s.list = s.list[:0]
	for s.chunks.Next() {
		meta := s.chunks.At()
		if meta.Chunk.Encoding() != s.encoding {
			return into, errUnsupported
		}
		if n := len(into); n > 0 && meta.MinTime <= into[n-1].max {
			return into, errUnsupported // the store has merged those that overlap
		}
		into = append(into, piece{min: meta.MinTime, max: meta.MaxTime, chunk: meta.Chunk.Bytes()})
		s.list = append(s.list, meta.Chunk)
	}
	// Uncommitted samples come last, so stop at the first fully visible head chunk.
	for i := len(s.list) - 1; i >= 0; i-- {
		switch s.list[i].(type) {
		case *chunkenc.HistogramChunk, *chunkenc.XORChunk: // immutable
			continue
		}
		if s.it = s.list[i].Iterator(s.it); reflect.TypeOf(s.it) == complete || reflect.TypeOf(s.it) == completeFloats {
			break
		}
		into[len(into)-len(s.list)+i].it, s.it = s.it, nil
	}
	return into, s.chunks.Err()
}
