package metrics

import (
	"slices"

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
