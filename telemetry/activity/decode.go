package activity

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// readExplicit reads a point into in.cur. It returns false if the point is
// malformed.
func (in *ingest) readExplicit(how meaning.Metric, dp *wire.Point) bool {
	upper, n := dp.Bounds, dp.Counts.Len()
	in.counts = in.counts[:0]
	switch {
	case n == 0: // sum and count only
		if dp.Count > maxCount {
			return false
		}
		in.counts = append(in.counts, dp.Count)
		upper = nil
	case n != upper.Len()+1:
		return false
	default:
		for i := range n {
			c := dp.Counts.Uint64(i)
			if c > maxCount {
				return false
			}
			in.counts = append(in.counts, c)
		}
	}
	b, ok := in.layouts.get(upper, how.Factor)
	if !ok {
		return false
	}
	in.cur = point{n: in.counts, bounds: b, sum: seconds(dp.Sum, how.Factor)}
	in.times(dp.Start, dp.Time)
	return true
}

// maxBuckets limits the buckets of an exponential point. SDKs use at most 160.
const maxBuckets = 1 << 16

// maxCount limits each count of a point, so that even a million forged streams
// cannot overflow a total. It is five years of 100,000 requests a second.
const maxCount = 1 << 44

// minScale is the coarsest scale that is read: one bucket for 2^1024.
const minScale = -10

// readExponential reads a point into in.cur. It returns false if the point is
// malformed. Negative durations count as zero.
func (in *ingest) readExponential(how meaning.Metric, dp *wire.Point) bool {
	exp, offset := int(dp.Scale), int(dp.Positive.Offset)
	if exp < minScale || exp > 20 || len(dp.Positive.Counts) > maxBucketBytes || len(dp.Negative.Counts) > maxBucketBytes ||
		dp.Positive.Counts.Len() > maxBuckets || dp.Negative.Counts.Len() > maxBuckets {
		return false
	}
	p := point{zero: dp.Zero, sum: seconds(dp.Sum, how.Factor)}
	if p.zero > maxCount {
		return false
	}
	var c uint64
	for v := dp.Negative.Counts; len(v) > 0; {
		if c, v = v.Next(); c > maxCount {
			return false
		}
		p.zero += c
	}
	kept, first, shift := storedLayout(exp, offset, how.Factor)
	var ok bool
	if in.counts, ok = merged(in.counts[:0], dp.Positive.Counts, offset, shift); !ok {
		return false
	}
	p.n, p.exp = in.counts, int8(kept)
	if first < math.MinInt32 || first > math.MaxInt32-maxBuckets {
		return false
	}
	p.offset = int32(first)
	in.cur = p
	in.times(dp.Start, dp.Time)
	return true
}

// storedLayout returns the scale and offset at which we keep a point of scale exp. 2^shift
// of its buckets become one of ours.
func storedLayout(exp, offset int, factor float64) (scaleKept, first, shift int) {
	shift = max(0, exp-scale)
	first = offset >> shift
	if factor != 1 && exp >= scale {
		// Milliseconds: 2^(-80/8) is 1/1024, so that a bucket moves by 2.4 %.
		first -= 80
	}
	return min(exp, scale), first, shift
}

// merged appends the counts, merging 2^shift neighbors into one. It returns false if
// a count exceeds maxCount.
func merged(to []uint64, counts wire.Varints, offset, shift int) ([]uint64, bool) {
	var c uint64
	if shift == 0 {
		for v := counts; len(v) > 0; {
			if c, v = v.Next(); c > maxCount {
				return to, false
			}
			to = append(to, c)
		}
		return to, true
	}
	first, j := offset>>shift, 0
	for v := counts; len(v) > 0; j++ {
		if c, v = v.Next(); c > maxCount {
			return to, false
		}
		at := (offset+j)>>shift - first
		for len(to) <= at {
			to = append(to, 0)
		}
		to[at] += c
	}
	return to, true
}

// maxBucketBytes is the largest encoding of maxBuckets counts.
const maxBucketBytes = maxBuckets * 10

// seconds converts a sum to seconds. A negative or non-finite sum becomes 0.
func seconds(sum, factor float64) float64 {
	if math.IsNaN(sum) || math.IsInf(sum, 0) || sum < 0 {
		return 0
	}
	return sum * factor
}

// times sets the times of in.cur. A missing or future time becomes now.
func (in *ingest) times(start, t uint64) {
	in.cur.start = int64(min(start, math.MaxInt64))
	in.cur.t = int64(min(t, math.MaxInt64))
	if in.cur.t == 0 || in.cur.t > in.wall {
		in.cur.t = in.wall
	}
	in.cur.start = min(in.cur.start, in.cur.t)
}
