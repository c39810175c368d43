package traffic

import (
	"slices"
)

// An Accumulator is a counter or a histogram that can be added to.
type Accumulator[T uint64 | float64] struct {
	// Count is the value of a counter, or the observations of a histogram. Those in no bucket
	// are zero. A counter's value and Sum are in the units of their AttrSet.
	Count, Sum T
	// Buckets begin at the index Offset, as in OTLP. Explicit ones have the scale 0.
	Buckets []T
	Offset  int32
	Scale   int8
	Used    bool // Scale is set
}

// Value is what a point holds. Its Sum is a signed number in two's complement.
type Value = Accumulator[uint64]

const (
	// MaxScale is the finest scale of Prometheus's histograms.
	MaxScale = 8
	// CountScale is the finest scale of rows that are only counted. Its buckets are 9 % wide.
	CountScale = 3
	// MaxWidth bounds the buckets of an Accumulator, which gets coarser rather than wider.
	MaxWidth = 1 << 14
)

// Reset empties c, and keeps its memory.
func (c *Accumulator[T]) Reset() { *c = Accumulator[T]{Buckets: c.Buckets[:0]} }

// Set makes c a copy of o.
func (c *Accumulator[T]) Set(o *Accumulator[T]) {
	own := c.Buckets[:0]
	*c = *o
	c.Buckets = append(own, o.Buckets...)
	c.Used = true
}

// Coarsen lowers the scale of c to at most scale.
func (c *Accumulator[T]) Coarsen(scale int8) {
	if !c.Used {
		c.Scale, c.Used = scale, true
	}
	if scale >= c.Scale {
		return
	}
	by, last := uint8(c.Scale-scale), -1
	for j, n := range c.Buckets {
		last = int((c.Offset+int32(j))>>by - c.Offset>>by)
		c.Buckets[j] = 0
		c.Buckets[last] += n
	}
	c.Buckets = c.Buckets[:last+1]
	c.Offset = c.Offset >> by
	c.Scale = scale
}

// Bucket returns the bucket that holds index i of a scale, which must not be coarser than c.
func (c *Accumulator[T]) Bucket(i int32, scale int8) *T {
	if j := uint(int(i>>uint8(scale-c.Scale)) - int(c.Offset)); j < uint(len(c.Buckets)) {
		return &c.Buckets[j]
	}
	return c.grow(i, scale)
}

func (c *Accumulator[T]) grow(i int32, scale int8) *T {
	at := int(i >> uint8(scale-c.Scale))
	if len(c.Buckets) == 0 {
		c.Offset = int32(at)
	}
	had := len(c.Buckets)
	before := max(int(c.Offset)-at, 0)
	width := max(had+before, at-int(c.Offset)+1)
	if width > MaxWidth {
		c.Coarsen(c.Scale - 1)
		return c.Bucket(i, scale)
	}
	c.Buckets = append(c.Buckets, make([]T, width-had)...)
	if before > 0 {
		copy(c.Buckets[before:], c.Buckets[:had])
		clear(c.Buckets[:before])
		c.Offset = int32(at)
	}
	return &c.Buckets[at-int(c.Offset)]
}

// Add adds weight times p.
func (c *Accumulator[T]) Add(p *Packed, weight T) {
	c.Count += T(p.Count) * weight
	c.Sum += T(int64(p.Sum)) * weight
	c.Coarsen(p.Scale)
	for i, b := p.first(); len(b) > 0; i++ { // Long queries spend half of their time here, so this is p.Each by hand.
		skipped, n, rest := nextBucket(b)
		i, b = i+skipped, rest
		if j := uint(int(i>>uint8(p.Scale-c.Scale)) - int(c.Offset)); j < uint(len(c.Buckets)) {
			c.Buckets[j] += T(int64(n)) * weight
		} else {
			*c.grow(i, p.Scale) += T(int64(n)) * weight
		}
	}
}

// Merge adds weight times o.
func (c *Accumulator[T]) Merge(o *Accumulator[T], weight T) {
	c.Count += o.Count * weight
	c.Sum += o.Sum * weight
	c.Coarsen(o.Scale)
	for j, n := range slices.Backward(o.Buckets) {
		if n != 0 {
			*c.Bucket(o.Offset+int32(j), o.Scale) += n * weight
		}
	}
}

// Zeros returns the observations that are in no bucket.
func (c *Accumulator[T]) Zeros() T {
	var all T
	for _, n := range c.Buckets {
		all += n
	}
	return c.Count - min(all, c.Count)
}

// Subtract takes p from v. If a count would fall below zero, it spoils v and returns false.
func Subtract(v *Value, p *Packed) bool {
	if p.Count == 0 {
		v.Sum -= p.Sum
		return true
	}
	if v.Count < p.Count {
		return false
	}
	zeros, fromBuckets := v.Zeros(), uint64(0)
	v.Coarsen(p.Scale)
	for i, n := range p.Each {
		b := v.Bucket(i, p.Scale)
		if *b < n {
			return false
		}
		*b -= n
		fromBuckets += n
	}
	v.Count, v.Sum = v.Count-p.Count, v.Sum-p.Sum
	return p.Count-fromBuckets <= zeros
}

// IsSet reports whether c has a scale. Adding to it sets one, even if nothing is added.
func (c *Accumulator[T]) IsSet() bool { return c.Used }
