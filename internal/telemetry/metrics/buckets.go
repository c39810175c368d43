package metrics

import (
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
)

// layout holds a series' latest spans, so that samples with the same layout can
// share them. Stored spans never change.
type layout struct {
	pos, neg []histogram.Span
}

// laidOut returns the layout of s, creating it on first use.
func (s *shape) laidOut() *layout {
	if s.layout == nil {
		s.layout = &layout{}
	}
	return s.layout
}

// bucketEncoder turns rows of buckets into Prometheus's spans and deltas. It is
// scratch memory; not safe for concurrent use.
type bucketEncoder struct {
	spans    []histogram.Span
	deltas   []int64
	recycler recycler
}

// blockSize is how many neighboring buckets are stored together, even if only one has a count.
// An empty bucket costs about a bit in each sample, while one that appears later makes the TSDB
// rewrite the chunk. A gateway's histograms gain buckets for hours.
const blockSize = 8

// blockOf returns how many buckets of d are stored together. While a fine histogram has few
// values, the next one would miss their blocks anyway, and the TSDB keeps 24 bytes for each bucket.
func blockOf(schema int32, d dense) int64 {
	const fine, few = 5, 16
	if schema < fine {
		return blockSize
	}
	var values uint64
	for _, c := range d.counts {
		if values += min(c, few); values >= few {
			return blockSize
		}
	}
	return 1
}

// numbering relates the indexes of OTLP's buckets to those of a stored histogram.
type numbering struct {
	shift int32 // is added to each index
	end   int32 // OTLP's indexes are below this
}

// exponentialNumbering follows from OTLP's bucket i being Prometheus's i+1.
var exponentialNumbering = numbering{shift: 1, end: math.MaxInt32 - 1}

// side encodes the positive or negative buckets into e.deltas, and returns their
// spans. It reuses known if the spans are equal.
func (e *bucketEncoder) side(d dense, size int64, by numbering, known []histogram.Span) ([]histogram.Span, error) {
	first, end := int64(d.offset), int64(d.offset)+int64(len(d.counts))
	if len(d.counts) == 0 {
		return nil, nil
	} else if end > int64(by.end) {
		return nil, fmt.Errorf("histogram bucket index %d is out of range", end)
	}
	e.spans = e.spans[:0]
	var prev int64
	next := -int64(by.shift) // the index after the last span
	for from := first &^ (size - 1); from < end; from += size {
		var block [blockSize]uint64
		copy(block[max(first-from, 0):size], d.counts[max(from-first, 0):])
		if block == [blockSize]uint64{} {
			continue
		}
		if len(e.spans) == 0 || from != next {
			e.spans = append(e.spans, histogram.Span{Offset: int32(from - next)})
		}
		next = min(from+size, int64(by.end))
		e.spans[len(e.spans)-1].Length += uint32(next - from)
		for _, c := range block[:next-from] {
			if c > math.MaxInt64 {
				return nil, fmt.Errorf("histogram bucket count %d is out of range", c)
			}
			e.deltas, prev = append(e.deltas, int64(c)-prev), int64(c)
		}
	}
	if slices.Equal(e.spans, known) {
		return known, nil
	}
	return slices.Clone(e.spans), nil
}

// encode builds a histogram at the given schema and saves its layout in l.
func (e *bucketEncoder) encode(schema int32, pos, neg dense, by numbering, l *layout) (*recyclable, error) {
	e.deltas = e.deltas[:0]
	ps, err := e.side(pos, blockOf(schema, pos), by, l.pos)
	if err != nil {
		return nil, err
	}
	positives := len(e.deltas)
	ns, err := e.side(neg, blockOf(schema, neg), by, l.neg)
	if err != nil {
		return nil, err
	}
	l.pos, l.neg = ps, ns

	h := e.recycler.get(schema, len(e.deltas))
	all := copy(h.room, e.deltas)
	h.PositiveSpans, h.NegativeSpans = ps, ns
	if positives > 0 {
		h.PositiveBuckets = h.room[:positives:positives]
	}
	if all > positives {
		h.NegativeBuckets = h.room[positives:all:all]
	}
	return h, nil
}
