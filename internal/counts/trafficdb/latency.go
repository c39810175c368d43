package trafficdb

import (
	"math"
)

// seconds is the shape of sums of durations, whatever their senders' buckets and units.
var seconds = &Shape{Kind: Exponential, Micro: true}

// addDurations adds p to c, whose shape is seconds. Observations in a wider bucket are spread as
// in the roll-ups: evenly on a logarithmic scale, or on a linear one from zero.
func addDurations(c *cell[float64], p *packed, s *Shape) {
	c.coarsen(countScale)
	unit := 1.0
	if s.Milliseconds {
		unit = 1e-3
	}
	if s.Kind == Exponential && unit == 1 && p.scale >= countScale {
		c.add(p, 1)
		return
	}
	sum := float64(int64(p.sum)) * unit
	c.Count, c.Sum = c.Count+float64(p.count), c.Sum+sum
	for i, n := range p.each {
		var lower, upper float64
		switch {
		case s.Kind == Exponential:
			lower, upper = math.Exp2(math.Ldexp(float64(i), -int(p.scale))), math.Exp2(math.Ldexp(float64(i+1), -int(p.scale)))
		case len(s.Bounds) == 0: // Only the mean is known.
			lower = sum / unit / s.perUnit() / float64(n)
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
func addBetween(c *cell[float64], lower, upper, n float64) {
	const perOctave = 1 << countScale
	position := func(seconds float64) float64 { return min(max(math.Log2(seconds), -24), 16) * perOctave }
	to := position(upper)
	from := to - 4*perOctave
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
		*c.bucket(int32(i), countScale) += n * (due - given)
		given = due
	}
}
