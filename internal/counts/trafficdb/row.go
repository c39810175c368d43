package trafficdb

import (
	"slices"

	"github.com/binnacle-project/binnacle"
)

// A row is a value of one shape in one slot. Its flags say what the value means.
type row struct {
	slot
	shape uint32
	flags flags
	packed
}

// A slot is a process at a time, in Unix ms.
type slot struct {
	at       int64
	revision binnacle.Revision
	process  uint32
}

// flags are stored, so only append. Nearly all rows of our nodes are counted|chained.
type flags uint8

const (
	// counted rows add up to the traffic of their step.
	counted flags = 1 << iota
	// chained rows add up to the cumulative value of their stream.
	chained
	// absolute makes a chained row replace that value.
	absolute
	// absent makes a chained row say that exports lack the stream, until its next one.
	absent
	// alone is a sample outside the chain. With absent, it is a stale marker.
	alone
	// hidden rows are no samples, because the TSDB has their points.
	hidden
)

func (f flags) has(any flags) bool { return f&any != 0 }

// markShape is the shape of the row that each export adds to each of its metrics. The streams
// that are not absent have a sample at its time.
const markShape = 0

// packed is a Value that is quick to copy and skip. buckets has the filled ones:
//
//	varint   the index of the first
//	for each: uvarint (empty buckets before it)<<1 | (its count is not 1), and then that count
type packed struct {
	count, sum uint64
	scale      int8
	buckets    []byte
}

// each yields the index and count of the buckets. It ends early if they are malformed.
func (p *packed) each(yield func(int32, uint64) bool) {
	for i, b := p.first(); len(b) > 0; i++ {
		var gap int32
		var n uint64
		gap, n, b = nextBucket(b)
		if i += gap; !yield(i, n) {
			return
		}
	}
}

// first returns the index of the first bucket, and the buckets.
func (p *packed) first() (int32, []byte) {
	in := input{b: p.buckets}
	i := in.int()
	return int32(i), in.b[in.i:]
}

// nextBucket returns the number of empty buckets at the start of b, and the count of the next.
func nextBucket(b []byte) (gap int32, n uint64, rest []byte) {
	// Nearly all have a head of one byte and a count of up to two. No processor can predict which,
	// so they are told apart without a branch.
	if len(b) >= 3 {
		head, low, high := uint64(b[0]), uint64(b[1]), uint64(b[2])
		counted := head & 1
		long := low >> 7 & counted
		if head>>7|high>>7&long == 0 {
			return int32(head >> 1), 1 - counted + low&0x7f*counted + high<<7*long, b[1+counted+long:]
		}
	}
	in := input{b: b}
	head, n := in.uint(), uint64(1)
	if head&1 != 0 {
		n = in.uint()
	}
	return int32(head >> 1), n, b[in.i:]
}

// A cell is a counter or a histogram that can be added to.
type cell[T uint64 | float64] struct {
	// Count is the value of a counter, or the observations of a histogram. Those in no bucket
	// are zero. A counter's value and Sum are in the units of their Shape.
	Count, Sum T
	// Buckets begin at the index Offset, as in OTLP. Explicit ones have the scale 0.
	Buckets []T
	Offset  int32
	Scale   int8
	used    bool // Scale is set
}

// Value is what a point holds. Its Sum is a signed number in two's complement.
type Value = cell[uint64]

const (
	// maxScale is the finest scale of Prometheus's histograms.
	maxScale = 8
	// countScale is the finest scale of rows that are only counted. Its buckets are 9 % wide.
	countScale = 3
	// maxWidth bounds the buckets of a cell, which gets coarser rather than wider.
	maxWidth = 1 << 14
)

func (c *cell[T]) reset() { *c = cell[T]{Buckets: c.Buckets[:0]} }

func (c *cell[T]) set(o *cell[T]) {
	own := c.Buckets[:0]
	*c = *o
	c.Buckets, c.used = append(own, o.Buckets...), true
}

// coarsen lowers the scale of c to at most scale.
func (c *cell[T]) coarsen(scale int8) {
	if !c.used {
		c.Scale, c.used = scale, true
	}
	if scale >= c.Scale {
		return
	}
	by, last := uint8(c.Scale-scale), -1
	for j, n := range c.Buckets {
		last, c.Buckets[j] = int((c.Offset+int32(j))>>by-c.Offset>>by), 0
		c.Buckets[last] += n
	}
	c.Buckets, c.Offset, c.Scale = c.Buckets[:last+1], c.Offset>>by, scale
}

// bucket returns the bucket that holds index i of a scale, which must not be coarser than c.
func (c *cell[T]) bucket(i int32, scale int8) *T {
	if j := uint(int(i>>uint8(scale-c.Scale)) - int(c.Offset)); j < uint(len(c.Buckets)) {
		return &c.Buckets[j]
	}
	return c.grow(i, scale)
}

func (c *cell[T]) grow(i int32, scale int8) *T {
	at := int(i >> uint8(scale-c.Scale))
	if len(c.Buckets) == 0 {
		c.Offset = int32(at)
	}
	had, before := len(c.Buckets), max(int(c.Offset)-at, 0)
	width := max(had+before, at-int(c.Offset)+1)
	if width > maxWidth {
		c.coarsen(c.Scale - 1)
		return c.bucket(i, scale)
	}
	c.Buckets = append(c.Buckets, make([]T, width-had)...)
	if before > 0 {
		copy(c.Buckets[before:], c.Buckets[:had])
		clear(c.Buckets[:before])
		c.Offset = int32(at)
	}
	return &c.Buckets[at-int(c.Offset)]
}

// add adds weight times p.
func (c *cell[T]) add(p *packed, weight T) {
	c.Count += T(p.count) * weight
	c.Sum += T(int64(p.sum)) * weight
	c.coarsen(p.scale)
	for i, b := p.first(); len(b) > 0; i++ { // Long queries spend half of their time here, so this is p.each by hand.
		gap, n, rest := nextBucket(b)
		i, b = i+gap, rest
		if j := uint(int(i>>uint8(p.scale-c.Scale)) - int(c.Offset)); j < uint(len(c.Buckets)) {
			c.Buckets[j] += T(int64(n)) * weight
		} else {
			*c.grow(i, p.scale) += T(int64(n)) * weight
		}
	}
}

// merge adds weight times o.
func (c *cell[T]) merge(o *cell[T], weight T) {
	c.Count += o.Count * weight
	c.Sum += o.Sum * weight
	c.coarsen(o.Scale)
	for j, n := range slices.Backward(o.Buckets) {
		if n != 0 {
			*c.bucket(o.Offset+int32(j), o.Scale) += n * weight
		}
	}
}

// zeros returns the observations that are in no bucket.
func (c *cell[T]) zeros() T {
	var all T
	for _, n := range c.Buckets {
		all += n
	}
	return c.Count - min(all, c.Count)
}

// subtract takes p from v. If a count would fall below zero, it spoils v and returns false.
func subtract(v *Value, p *packed) bool {
	if p.count == 0 {
		v.Sum -= p.sum
		return true
	}
	if v.Count < p.count {
		return false
	}
	zeros, fromBuckets := v.zeros(), uint64(0)
	v.coarsen(p.scale)
	for i, n := range p.each {
		b := v.bucket(i, p.scale)
		if *b < n {
			return false
		}
		*b -= n
		fromBuckets += n
	}
	v.Count, v.Sum = v.Count-p.count, v.Sum-p.sum
	return p.count-fromBuckets <= zeros
}

// An arena holds the buckets of many rows.
type arena []byte

// pack returns v with its buckets in a.
func (a *arena) pack(v *Value) packed {
	out, next := output(*a), -1
	for j, n := range v.Buckets {
		if n == 0 {
			continue
		}
		if next < 0 {
			out.int(int64(v.Offset) + int64(j))
			next = j
		}
		gap := uint64(j-next) << 1
		if n == 1 {
			out.uint(gap)
		} else {
			out.uint(gap | 1)
			out.uint(n)
		}
		next = j + 1
	}
	p := packed{v.Count, v.Sum, v.Scale, slices.Clip(out[len(*a):])}
	*a = arena(out)
	return p
}

// keep returns r with its buckets in a.
func (a *arena) keep(r row) row {
	*a = append(*a, r.buckets...)
	r.buckets = slices.Clip((*a)[len(*a)-len(r.buckets):])
	return r
}
