package views

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// packedFloats is a packed Accumulator[float64]. It has fractions where the buckets of a sender were divided.
//
//	for each that is filled: varint (index − that of the one before)<<1 | (it has a fraction), then a uvarint or a float
type packedFloats traffic.Packed

// packFloats returns c with its buckets in scratch.
func packFloats(c *traffic.Accumulator[float64], scratch *traffic.Encoder) packedFloats {
	out, last := (*scratch)[:0], int64(0)
	for j, n := range c.Buckets {
		if n == 0 {
			continue
		}
		i := int64(c.Offset) + int64(j)
		if whole := uint64(n); float64(whole) == n {
			out.Int((i - last) << 1)
			out.Uint(whole)
		} else {
			out.Int((i-last)<<1 | 1)
			out.Float(n)
		}
		last = i
	}
	*scratch = out
	return packedFloats{Count: uint64(math.Round(c.Count)), Sum: uint64(int64(math.Round(c.Sum))), Scale: c.Scale, Buckets: out}
}

// addTo adds n requests to c, with their share of the sum and the buckets.
func (a *packedFloats) addTo(c *traffic.Accumulator[float64], n float64) {
	c.Coarsen(a.Scale)
	if n == 0 {
		return
	}
	share := n / float64(a.Count)
	c.Count += n
	c.Sum += float64(int64(a.Sum)) * share
	for in, i := (traffic.NewDecoder(a.Buckets)), int32(0); in.More(); {
		head := in.Int()
		i += int32(head >> 1)
		if head&1 == 0 {
			*c.Bucket(i, a.Scale) += float64(in.Uint()) * share
		} else {
			*c.Bucket(i, a.Scale) += in.Float() * share
		}
	}
}

// An increase is n requests that one series of a roll-up has gained during span. packedFloats holds
// their latency histogram.
type increase struct {
	span
	packedFloats
	n float64
}

// by returns the requests of r up to t. They are taken to have come evenly. dither, below 1, shifts the rounding.
func (r *increase) by(t int64, dither float64) float64 {
	switch {
	case t >= r.to:
		return r.n
	case t <= r.from:
		return 0
	}
	return math.Floor(r.n*float64(t-r.from)/float64(r.to-r.from) + dither)
}

// add appends an increase.
func (l *viewSeries) add(s span, a packedFloats) {
	l.log.Int((s.from - l.last) / traffic.Step)
	l.log.Int((s.to - s.from) / traffic.Step)
	l.log.Packed((*traffic.Packed)(&a))
	l.last = s.to
}

// increases decodes the increases of the series l, and appends them to all.
func (l *viewSeries) increases(all []increase) []increase {
	var r increase
	for in := traffic.NewDecoder(l.log); in.More(); {
		r.from = r.to + in.Int()*traffic.Step
		r.to = r.from + in.Int()*traffic.Step
		r.packedFloats = packedFloats(in.Packed())
		r.n = float64(r.Count)
		all = append(all, r)
	}
	return all
}
