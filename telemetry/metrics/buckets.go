package metrics

import (
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// maxBuckets bounds one side of a histogram. SDKs send at most 160; a longer
// row of exponential buckets is merged, one of explicit buckets refused.
const maxBuckets = 2048

// dense is a row of buckets as OTLP has them: counts[i] is the count of the
// bucket with index offset+i. It begins and ends with a count that is not 0,
// or is empty.
type dense struct {
	offset int32
	counts []uint64
}

// load fills d from a payload's row of n buckets, reusing its memory.
func (d *dense) load(src wire.Buckets, n int) {
	d.counts = slices.Grow(d.counts[:0], n)
	d.offset = src.Offset
	filled := 0 // length without empty buckets at the end
	var c uint64
	for v := src.Counts; len(v) > 0; {
		if c, v = v.Next(); c != 0 {
			d.counts = append(d.counts, c)
			filled = len(d.counts)
		} else if filled == 0 {
			d.offset++
		} else {
			d.counts = append(d.counts, 0)
		}
	}
	d.counts = d.counts[:filled]
}

// downscale lowers the scale by `by`, merging 2^by neighbors into one.
func (d *dense) downscale(by int32) {
	if by <= 0 || len(d.counts) == 0 {
		return
	}
	if by > 31 {
		by = 31 // all of int32 is then in two buckets
	}
	first := d.offset >> by
	last := int32(0)
	for i, c := range d.counts {
		d.counts[i] = 0
		at := (d.offset+int32(i))>>by - first
		d.counts[at] += c
		last = at
	}
	d.counts = d.counts[:last+1]
	d.offset = first
}

// add adds o, of the same scale, to d.
func (d *dense) add(o dense) {
	switch {
	case len(o.counts) == 0:
		return
	case len(d.counts) == 0:
		d.offset = o.offset
		d.counts = append(d.counts, o.counts...)
		return
	}
	if gap := int(d.offset) - int(o.offset); gap > 0 {
		d.counts = slices.Insert(d.counts, 0, make([]uint64, gap)...)
		d.offset = o.offset
	}
	at := int(o.offset) - int(d.offset)
	if need := at + len(o.counts); need > len(d.counts) {
		d.counts = append(d.counts, make([]uint64, need-len(d.counts))...)
	}
	for i, c := range o.counts {
		d.counts[at+i] += c
	}
}

// width returns how many buckets d and o together span.
func width(d, o dense) int64 {
	switch {
	case len(d.counts) == 0:
		return int64(len(o.counts))
	case len(o.counts) == 0:
		return int64(len(d.counts))
	}
	lo := min(int64(d.offset), int64(o.offset))
	hi := max(int64(d.offset)+int64(len(d.counts)), int64(o.offset)+int64(len(o.counts)))
	return hi - lo
}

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

// numbering relates the indexes of OTLP's buckets to those of a stored histogram.
type numbering struct {
	shift int32 // is added to each index
	end   int32 // OTLP's indexes are below this
}

// exponentialNumbering follows from OTLP's bucket i being Prometheus's i+1.
var exponentialNumbering = numbering{shift: 1, end: math.MaxInt32 - 1}

// side encodes the positive or negative buckets into e.deltas, and returns their
// spans. It reuses known if the spans are equal.
func (e *bucketEncoder) side(d dense, by numbering, known []histogram.Span) ([]histogram.Span, error) {
	first, end := int64(d.offset), int64(d.offset)+int64(len(d.counts))
	if len(d.counts) == 0 {
		return nil, nil
	} else if end > int64(by.end) {
		return nil, fmt.Errorf("histogram bucket index %d is out of range", end)
	}
	e.spans = e.spans[:0]
	var prev int64
	next := -int64(by.shift) // the index after the last span
	for from := first &^ (blockSize - 1); from < end; from += blockSize {
		var block [blockSize]uint64
		if copy(block[max(first-from, 0):], d.counts[max(from-first, 0):]); block == [blockSize]uint64{} {
			continue
		}
		if len(e.spans) == 0 || from != next {
			e.spans = append(e.spans, histogram.Span{Offset: int32(from - next)})
		}
		next = min(from+blockSize, int64(by.end))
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
	ps, err := e.side(pos, by, l.pos)
	if err != nil {
		return nil, err
	}
	positives := len(e.deltas)
	ns, err := e.side(neg, by, l.neg)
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
