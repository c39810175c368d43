package activity

import "slices"

// dealer divides an increase into shares of whole requests that add up to it exactly.
type dealer struct {
	inc   increase
	given []uint64 // per bucket; the zero bucket is last
	sum   float64
	share increase
}

func newDealer(inc *increase) (d dealer) {
	d.reset(inc)
	return d
}

// reset begins with another increase, and keeps d's memory.
func (d *dealer) reset(inc *increase) {
	n := len(inc.buckets) + 1
	d.inc, d.sum, d.given = *inc, 0, slices.Grow(d.given[:0], n)[:n]
	clear(d.given)
}

// next returns the share that brings the total to the fraction upTo, which must be 1 in
// the last call. Each bucket rounds at its own point, chosen by turn, so the remainders
// do not all fall into one share. The result is valid until the next call.
func (d *dealer) next(upTo float64, turn int) *increase {
	const golden = 0x9e3779b9 // the fraction of the golden ratio, times 2^32
	part := func(i int, n uint64) uint64 {
		odd := float64(uint32(turn+i)*golden) / (1 << 32)
		due := n
		if upTo < 1 {
			due = min(n, uint64(float64(n)*upTo+odd))
		}
		got := due - min(due, d.given[i])
		d.given[i] += got
		return got
	}
	inc := &d.inc
	d.share = increase{buckets: d.share.buckets[:0], coarser: inc.coarser, lo: inc.lo, hi: inc.hi, spread: inc.spread}
	d.share.zero = part(len(inc.buckets), inc.zero)
	d.share.count = d.share.zero
	for i, b := range inc.buckets {
		if n := part(i, b.n); n > 0 {
			d.share.buckets = append(d.share.buckets, bucket{b.index, n})
			d.share.count += n
		}
	}
	d.share.sum, d.sum = inc.sum*upTo-d.sum, inc.sum*upTo
	return &d.share
}
