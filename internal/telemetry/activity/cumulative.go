package activity

import (
	"math/bits"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
)

// counts are the counts of neighboring buckets, from base on.
type counts struct {
	zero    uint64
	base    int // OTLP index of n[0], at scale-coarser
	n       []uint64
	coarser uint8 // at most maxCoarser
}

func (c *counts) add(inc *increase) {
	c.zero += inc.zero
	if len(inc.buckets) == 0 {
		return
	}
	c.cover(inc.buckets[0].index>>c.coarser, inc.buckets[len(inc.buckets)-1].index>>c.coarser)
	n, base, shift := c.n, c.base, c.coarser&7 // the mask spares each shift a check
	for _, b := range inc.buckets {
		n[b.index>>shift-base] += b.n
	}
}

// at adds n to bucket i.
func (c *counts) at(i int, n uint64) {
	c.cover(i, i)
	c.n[i-c.base] += n
}

// octave is how many buckets a power of two has. The counts begin and end with
// whole octaves.
func (c *counts) octave() int { return 1 << (scale - c.coarser) }

// whole reports whether c.n, starting at base, covers whole octaves.
func (c *counts) whole(base int) bool { return base%c.octave() == 0 && len(c.n)%c.octave() == 0 }

// coarsen merges neighbors until c is as coarse as to; it never gets finer.
func (c *counts) coarsen(to uint8) {
	if to > c.coarser {
		c.base, c.n = downscale(c.n, c.base, c.n, int(to-c.coarser))
		c.coarser = to
	}
}

// cover makes room for the buckets from lo to hi. It grows by whole octaves, because
// neighbors usually fill next. lo and hi are at c's scale, and must lie within our
// range.
func (c *counts) cover(lo, hi int) {
	octave := c.octave()
	from, to := lo&^(octave-1), (hi+octave)&^(octave-1)
	switch {
	case len(c.n) == 0:
		c.base = from
	case from < c.base:
		had, more := len(c.n), c.base-from
		c.n = slices.Grow(c.n, more)[:had+more]
		copy(c.n[more:], c.n[:had])
		clear(c.n[:more])
		c.base = from
	}
	if have, need := len(c.n), to-c.base; need > have {
		c.n = slices.Grow(c.n, need-have)[:need]
		clear(c.n[have:])
	}
}

// cumulative is the ever-growing histogram of one roll-up series.
type cumulative struct {
	count uint64
	sum   float64
	counts
}

func (c *cumulative) add(inc *increase) {
	c.coarsen(inc.coarser)
	c.count += inc.count
	c.sum += inc.sum
	if inc.spread { // cover the whole source bucket, so that the layout changes only once
		c.cover(int(inc.lo)>>c.coarser, int(inc.hi)>>c.coarser)
	}
	c.counts.add(inc)
}

func cumulativeOf(inc *increase) *cumulative {
	c := &cumulative{}
	c.add(inc)
	return c
}

// move moves n requests to another histogram, evenly from all buckets.
func (c *cumulative) move(to *cumulative, n uint64) {
	if n >= c.count {
		to.addCumulative(c)
		*c = cumulative{}
		return
	}
	share := c.clone()
	var seen, given uint64
	divide := func(rest, moved *uint64) {
		seen += *rest
		hi, lo := bits.Mul64(n, seen)
		lo, carry := bits.Add64(lo, c.count/2, 0)
		due, _ := bits.Div64(hi+carry, lo, max(c.count, seen))
		*rest, *moved, given = *rest-(due-given), due-given, due
	}
	divide(&c.zero, &share.zero)
	for i := range c.n {
		divide(&c.n[i], &share.n[i])
	}
	share.count, share.sum = given, c.sum*float64(given)/float64(c.count)
	c.count, c.sum = c.count-given, c.sum-share.sum
	to.addCumulative(share)
}

// atCommonScale returns c and o at the coarser of their scales.
func (c *cumulative) atCommonScale(o *cumulative) (*cumulative, *cumulative) {
	switch {
	case c.coarser < o.coarser:
		c = c.clone()
		c.coarsen(o.coarser)
	case c.coarser > o.coarser:
		o = o.clone()
		o.coarsen(c.coarser)
	}
	return c, o
}

// addCumulative adds o to c.
func (c *cumulative) addCumulative(o *cumulative) {
	c.coarsen(o.coarser)
	_, o = c.atCommonScale(o)
	c.count += o.count
	c.sum += o.sum
	c.zero += o.zero
	lo, hi := 0, len(o.n)
	for lo < hi && o.n[lo] == 0 {
		lo++
	}
	for lo < hi && o.n[hi-1] == 0 {
		hi--
	}
	if lo == hi {
		return
	}
	c.cover(o.base+lo, o.base+hi-1)
	into := c.n[o.base+lo-c.base:]
	for j, n := range o.n[lo:hi] {
		into[j] += n
	}
}

// since returns the increase from o to c. A bucket that fell counts as zero.
func (c *cumulative) since(o *cumulative) increase {
	c, o = c.atCommonScale(o)
	inc := increase{zero: c.zero - min(c.zero, o.zero), sum: max(0, c.sum-o.sum), coarser: c.coarser}
	inc.count = inc.zero
	for j, n := range c.n {
		if i := c.base + j - o.base; i >= 0 && i < len(o.n) {
			n -= min(n, o.n[i])
		}
		if n > 0 {
			distributeExponential(c.base+j, scale-int(c.coarser), n, &inc)
		}
	}
	return inc
}

func (c *cumulative) clone() *cumulative {
	d := *c
	d.n = slices.Clone(c.n)
	return &d
}

// sample puts a histogram and its usual spans and buckets into one allocation.
type sample struct {
	histogram.Histogram
	spans   [2]histogram.Span
	buckets [24]int64
}

// native returns c as a Prometheus native histogram, with a zero bucket of width
// zero.
//
// It writes whole octaves, and skips only long runs of empty ones. An empty bucket
// costs a bit, while one that appears later makes the TSDB rewrite the chunk.
func (c *cumulative) native() *histogram.Histogram {
	mem := &sample{}
	h := &mem.Histogram
	h.Schema, h.Count, h.Sum, h.ZeroCount = scale-int32(c.coarser), c.count, c.sum, c.zero
	if len(c.n) == 0 {
		return h
	}
	h.PositiveSpans, h.PositiveBuckets = mem.spans[:0], mem.buckets[:0]
	written := 0
	for from := 0; from < len(c.n); {
		to, after := c.row(from)
		written, from = written+to-from, after
	}
	if written > len(mem.buckets) {
		h.PositiveBuckets = make([]int64, 0, written)
	}
	var prev int64
	next := 0 // index after the last bucket written
	for from := 0; from < len(c.n); {
		to, after := c.row(from)
		// Prometheus numbers buckets by their upper bound, OTLP by the lower.
		i := c.base + from + 1
		h.PositiveSpans = append(h.PositiveSpans, histogram.Span{Offset: int32(i - next), Length: uint32(to - from)})
		next = i + to - from
		for _, n := range c.n[from:to] {
			v := int64(n)
			h.PositiveBuckets = append(h.PositiveBuckets, v-prev)
			prev = v
		}
		from = after
	}
	return h
}

// shortRow is the longest run of empty buckets that is still written.
const shortRow = 8

// row returns the end of the span that starts at from, and the start of the next.
// More than shortRow empty buckets end a span.
func (c *counts) row(from int) (to, next int) {
	octave, filled := c.octave(), -1
	for j := from; j < len(c.n); j += octave {
		if !anyCount(c.n[j : j+octave]) {
			continue
		}
		if filled >= 0 && j-filled > shortRow {
			return filled, j
		}
		filled = j + octave
	}
	return len(c.n), len(c.n)
}

func anyCount(n []uint64) bool {
	var all uint64
	for _, v := range n {
		all |= v
	}
	return all != 0
}

// fromNative reads a stored roll-up sample. ok is false for one that this
// package did not write.
func fromNative(h *histogram.Histogram) (c *cumulative, ok bool) {
	if h.Schema > scale || h.Schema < scale-maxCoarser || len(h.NegativeBuckets) > 0 {
		return nil, false
	}
	c = &cumulative{count: h.Count, sum: h.Sum, counts: counts{zero: h.ZeroCount, coarser: uint8(scale - h.Schema)}}
	i, k := 0, 0
	var n int64
	for _, s := range h.PositiveSpans {
		i += int(s.Offset)
		for range s.Length {
			if k >= len(h.PositiveBuckets) {
				return nil, false
			}
			n += h.PositiveBuckets[k]
			if n < 0 {
				return nil, false
			}
			if n > 0 {
				c.at(min(max(i-1, minIndex>>c.coarser), maxIndex>>c.coarser), uint64(n))
			}
			i, k = i+1, k+1
		}
	}
	return c, true
}
