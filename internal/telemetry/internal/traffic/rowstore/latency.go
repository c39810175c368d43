package rowstore

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// DurationLayout describes sums of durations in seconds, whatever their senders' buckets and units.
var DurationLayout = &AttrSet{Kind: KindExponential, Micro: true}

// AddDurations adds p, which is a value of s, to a sum in the DurationLayout. It spreads the
// observations of a wider bucket evenly on a logarithmic scale, or on a linear scale if the bucket
// begins at zero.
func AddDurations(c *traffic.Accumulator[float64], p *traffic.Packed, s *AttrSet) {
	c.Coarsen(traffic.CountScale)
	unit := 1.0
	if s.Milliseconds {
		unit = 1e-3
	}
	if s.Kind == KindExponential && unit == 1 && p.Scale >= traffic.CountScale {
		c.Add(p, 1)
		return
	}
	sum := float64(int64(p.Sum)) * unit
	c.Count += float64(p.Count)
	c.Sum += sum
	for i, n := range p.Each {
		var lower, upper float64
		switch {
		case s.Kind == KindExponential:
			lower = math.Exp2(math.Ldexp(float64(i), -int(p.Scale)))
			upper = math.Exp2(math.Ldexp(float64(i+1), -int(p.Scale)))
		case len(s.Bounds) == 0: // Only the mean is known.
			lower = sum / unit / s.PerUnit() / float64(n)
			upper = lower
		case i <= 0:
			upper = s.Bounds[0]
		case int(i) >= len(s.Bounds): // PromQL gives these the last bound too.
			lower = s.Bounds[len(s.Bounds)-1]
			upper = lower
		default:
			lower, upper = s.Bounds[i-1], s.Bounds[i]
		}
		if upper > 0 {
			addBetween(c, lower*unit, upper*unit, float64(n))
		}
	}
}

// addBetween adds n durations from lower to upper seconds.
func addBetween(c *traffic.Accumulator[float64], lower, upper, n float64) {
	const (
		perOctave = 1 << traffic.CountScale
		// Durations are kept from 2^shortest to 2^longest seconds, which is 60 ns to 18 hours.
		shortest, longest = -24, 16
		// A bucket that begins at zero has 15/16 of its width in its highest zeroOctaves.
		zeroOctaves = 4
	)
	position := func(d float64) float64 { return min(max(math.Log2(d), shortest), longest) * perOctave }
	to := position(upper)
	from := to - zeroOctaves*perOctave
	if lower > 0 {
		from = position(lower)
	}
	for i, given := math.Floor(from), 0.0; given < 1; i++ {
		due := 1.0
		if i+1 < to && lower > 0 {
			due = (i + 1 - from) / (to - from)
		} else if i+1 < to {
			due = math.Exp2((i + 1 - to) / perOctave)
		}
		*c.Bucket(int32(i), traffic.CountScale) += n * (due - given)
		given = due
	}
}

// roundingError is the share of a count that sums of floats can leave over.
const roundingError = 1e-12

// zeroThreshold is the width that Prometheus gives the zero bucket of OTLP.
const zeroThreshold = 1e-128

// ToHistogram sets h to c, which has the buckets of s.
func ToHistogram[T uint64 | float64](h *histogram.FloatHistogram, c *traffic.Accumulator[T], s *AttrSet) {
	*h = histogram.FloatHistogram{Count: float64(c.Count), Sum: float64(c.Sum) / s.PerUnit(), PositiveSpans: h.PositiveSpans[:0], PositiveBuckets: h.PositiveBuckets[:0]}
	first := c.Offset
	if s.Kind == KindExplicit {
		h.Schema = histogram.CustomBucketsSchema
		h.CustomValues = s.Bounds
	} else {
		first++ // Prometheus numbers buckets by their upper bound.
		h.Schema = int32(c.Scale)
		if s != DurationLayout {
			h.ZeroThreshold = zeroThreshold
		}
		if zeros := float64(c.Zeros()); zeros > h.Count*roundingError {
			h.ZeroCount = zeros
		}
	}
	var next int32
	for j, n := range c.Buckets {
		if n == 0 {
			continue
		}
		i := first + int32(j)
		if i != next || len(h.PositiveSpans) == 0 {
			h.PositiveSpans = append(h.PositiveSpans, histogram.Span{Offset: i - next})
		}
		h.PositiveSpans[len(h.PositiveSpans)-1].Length++
		h.PositiveBuckets = append(h.PositiveBuckets, float64(n))
		next = i + 1
	}
}
