package traffic

import (
	"slices"
)

// Packed is a Value that is quick to copy and skip. Buckets has the filled ones:
//
//	varint   the index of the first
//	for each: uvarint (empty buckets before it)<<1 | (its count is not 1), and then that count
type Packed struct {
	Count, Sum uint64
	Scale      int8
	Buckets    []byte
}

// Each yields the index and count of the buckets. It ends early if they are malformed.
func (p *Packed) Each(yield func(int32, uint64) bool) {
	for i, b := p.first(); len(b) > 0; i++ {
		var skipped int32
		var n uint64
		skipped, n, b = nextBucket(b)
		if i += skipped; !yield(i, n) {
			return
		}
	}
}

// first returns the index of the first bucket, and the buckets.
func (p *Packed) first() (int32, []byte) {
	in := Decoder{b: p.Buckets}
	i := in.Int()
	return int32(i), in.b[in.i:]
}

// nextBucket returns the number of empty buckets at the start of b, and the count of the next.
func nextBucket(b []byte) (skipped int32, n uint64, rest []byte) {
	// Nearly all have a head of one byte and a count of up to two. No processor can predict which,
	// so they are told apart without a branch.
	if len(b) >= 3 {
		head := uint64(b[0])
		low := uint64(b[1])
		high := uint64(b[2])
		counted := head & 1
		long := low >> 7 & counted
		if head>>7|high>>7&long == 0 {
			return int32(head >> 1), 1 - counted + low&0x7f*counted + high<<7*long, b[1+counted+long:]
		}
	}
	in := Decoder{b: b}
	head, n := in.Uint(), uint64(1)
	if head&1 != 0 {
		n = in.Uint()
	}
	return int32(head >> 1), n, b[in.i:]
}

// An Arena holds the buckets of many rows.
type Arena []byte

// Pack returns v with its buckets in a.
func (a *Arena) Pack(v *Value) Packed {
	out, next := Encoder(*a), -1
	for j, n := range v.Buckets {
		if n == 0 {
			continue
		}
		if next < 0 {
			out.Int(int64(v.Offset) + int64(j))
			next = j
		}
		skipped := uint64(j-next) << 1
		if n == 1 {
			out.Uint(skipped)
		} else {
			out.Uint(skipped | 1)
			out.Uint(n)
		}
		next = j + 1
	}
	p := Packed{v.Count, v.Sum, v.Scale, slices.Clip(out[len(*a):])}
	*a = Arena(out)
	return p
}

// Copy returns p with its buckets in a.
func (a *Arena) Copy(p Packed) Packed {
	*a = append(*a, p.Buckets...)
	p.Buckets = slices.Clip((*a)[len(*a)-len(p.Buckets):])
	return p
}
