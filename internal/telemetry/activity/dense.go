package activity

import (
	"encoding/binary"
	"math"
)

// dense is a scratch histogram with every bucket, for fast addition.
type dense struct {
	zero   uint64
	lo, hi int // filled part of n, as positions; lo > hi when empty
	n      [numIndexes]uint64
}

// reset empties d, clearing only its filled range.
func (d *dense) reset() {
	if d.lo <= d.hi {
		clear(d.n[d.lo : d.hi+1])
	}
	d.zero, d.lo, d.hi = 0, numIndexes, -1
}

// add puts n observations into bucket index.
func (d *dense) add(index int, n uint64) {
	p := clampIndex(index) - minIndex
	d.n[p] += n
	d.lo, d.hi = min(d.lo, p), max(d.hi, p)
}

func (d *dense) addIncrease(inc *increase) {
	d.zero += inc.zero
	for _, b := range inc.buckets {
		d.add(b.index, b.n)
	}
}

func (d *dense) count() uint64 {
	c := d.zero
	for p := d.lo; p <= d.hi; p++ {
		c += d.n[p]
	}
	return c
}

// quantiles fills out[i] with the qs[i]-quantile in seconds; qs must rise. Within a
// bucket it interpolates by logarithm, as PromQL does for exponential
// histograms, so that the API and a query over the roll-ups agree. An empty
// histogram gives NaN.
func (d *dense) quantiles(qs, out []float64) {
	total := d.count()
	if total == 0 {
		for i := range qs {
			out[i] = math.NaN()
		}
		return
	}
	cum, p := d.zero, d.lo-1
	for i, q := range qs {
		rank := q * float64(total)
		for float64(cum) < rank && p < d.hi {
			p++
			cum += d.n[p]
		}
		if p < d.lo { // within the zero bucket
			out[i] = 0
			continue
		}
		in := 1.0
		if n := d.n[p]; n > 0 {
			in = 1 - (float64(cum)-rank)/float64(n)
		}
		out[i] = math.Exp2((float64(p+minIndex) + in) / (1 << scale))
	}
}

// shareBelow returns the share of the observations up to the upper bound of a bucket.
func (d *dense) shareBelow(seconds float64) float64 {
	end := int(math.Round(math.Log2(seconds)*(1<<scale))) - minIndex
	n := d.zero
	for p := d.lo; p <= d.hi && p < end; p++ {
		n += d.n[p]
	}
	return float64(n) / float64(d.count())
}

// pack appends d in the compact form that slots and the checkpoint use:
//
//	uvarint zero
//	for each filled bucket: uvarint gap from the one before (from minIndex for
//	the first, so that a gap of 0 is the next bucket), uvarint count
func (d *dense) pack(b []byte) []byte {
	if d.lo > d.hi {
		return binary.AppendUvarint(b, d.zero)
	}
	return pack(b, d.zero, d.lo, d.n[d.lo:d.hi+1])
}

// pack encodes counts that start at position p.
func pack(b []byte, zero uint64, p int, n []uint64) []byte {
	b = binary.AppendUvarint(b, zero)
	next := 0
	for j, c := range n {
		if c == 0 {
			continue
		}
		if gap := p + j - next; gap < 0x80 && c < 0x80 { // the usual case
			b = append(b, byte(gap), byte(c))
		} else {
			b = binary.AppendUvarint(b, uint64(gap))
			b = binary.AppendUvarint(b, c)
		}
		next = p + j + 1
	}
	return b
}

// addPacked adds a packed histogram. If b is malformed, it returns false and may
// have added part of it. Only a forged checkpoint can overflow the counts.
func (d *dense) addPacked(b []byte) bool {
	zero, n := binary.Uvarint(b)
	if n <= 0 {
		return len(b) == 0
	}
	b = b[n:]
	d.zero += zero
	p := -1
	for len(b) > 0 {
		var gap, c uint64
		if len(b) >= 2 && b[0] < 0x80 && b[1] < 0x80 { // the usual case
			gap, c, b = uint64(b[0]), uint64(b[1]), b[2:]
		} else {
			if gap, n = binary.Uvarint(b); n <= 0 {
				return false
			}
			b = b[n:]
			if c, n = binary.Uvarint(b); n <= 0 {
				return false
			}
			b = b[n:]
		}
		if gap >= numIndexes || p+1+int(gap) >= numIndexes {
			return false
		}
		p += 1 + int(gap)
		d.n[p] += c
		d.lo, d.hi = min(d.lo, p), max(d.hi, p)
	}
	return true
}
