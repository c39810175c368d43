package trafficdb

import (
	"math"
)

// An amount is a packed cell[float64]. Buckets have fractions where those of a sender were divided.
//
//	for each that is filled: varint (index − that of the one before)<<1 | (it has a fraction), then a uvarint or a float
type amount packed

// amountOf returns c with its buckets in scratch.
func amountOf(c *cell[float64], scratch *output) amount {
	out, last := (*scratch)[:0], int64(0)
	for j, n := range c.Buckets {
		if n == 0 {
			continue
		}
		i := int64(c.Offset) + int64(j)
		if whole := uint64(n); float64(whole) == n {
			out.int((i - last) << 1)
			out.uint(whole)
		} else {
			out.int((i-last)<<1 | 1)
			out.float(n)
		}
		last = i
	}
	*scratch = out
	return amount{uint64(math.Round(c.Count)), uint64(int64(math.Round(c.Sum))), c.Scale, out}
}

// addTo adds n requests to c, with their share of the sum and the buckets.
func (a *amount) addTo(c *cell[float64], n float64) {
	c.coarsen(a.scale)
	if n == 0 {
		return
	}
	share := n / float64(a.count)
	c.Count, c.Sum = c.Count+n, c.Sum+float64(int64(a.sum))*share
	for in, i := (input{b: a.buckets}), int32(0); in.more(); {
		head := in.int()
		i += int32(head >> 1)
		if head&1 == 0 {
			*c.bucket(i, a.scale) += float64(in.uint()) * share
		} else {
			*c.bucket(i, a.scale) += in.float() * share
		}
	}
}

// A rise is an increase of a roll-up's series by n requests of an amount.
type rise struct {
	span
	amount
	n float64
}

// by returns the requests of r up to t. They are taken to have come evenly. odd, below 1, shifts the rounding.
func (r *rise) by(t int64, odd float64) float64 {
	switch {
	case t >= r.to:
		return r.n
	case t <= r.from:
		return 0
	}
	return math.Floor(r.n*float64(t-r.from)/float64(r.to-r.from) + odd)
}

// add appends a rise.
func (l *line) add(s span, a amount) {
	l.log.int((s.from - l.last) / step)
	l.log.int((s.to - s.from) / step)
	l.log.packed((*packed)(&a))
	l.last = s.to
}

// rises appends those of l.
func (l *line) rises(all []rise) []rise {
	var r rise
	for in := (input{b: l.log}); in.more(); {
		r.from = r.to + in.int()*step
		r.to, r.amount = r.from+in.int()*step, amount(in.packed())
		r.n = float64(r.count)
		all = append(all, r)
	}
	return all
}
