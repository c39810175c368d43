package increases

import (
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// Form says how a metric was exported.
type Form struct {
	// Sparse says that unchanged points are left out, and Delta that points are increases.
	Sparse, Delta bool
	// Hidden says that the TSDB has the points, so they are only counted. Delta requires it.
	Hidden bool
	// ExactStart says that another start time means another process. Replicas can share their labels.
	ExactStart bool
}

// A Point is a data point.
type Point struct {
	Start, Time int64
	// Stale says that the sender has no value.
	Stale bool
	traffic.Value
}

// A PackedPoint is a Point in the form in which a stream remembers it.
type PackedPoint struct {
	Start, At int64
	traffic.Packed
}

// Pack returns p with its buckets in an arena.
func (p *Point) Pack(a *traffic.Arena) PackedPoint {
	return PackedPoint{Start: p.Start, At: p.Time, Packed: a.Pack(&p.Value)}
}

// Since returns the increase from an earlier cumulative point to p, as a delta.
func (p *Point) Since(earlier *Point) Point {
	delta := Point{Start: earlier.Time, Time: p.Time}
	Difference(new(earlier.Pack(new(traffic.Arena))), p, &delta.Value)
	return delta
}

// HasStart reports whether the start time of p says since when it has counted. A start at the time of
// the point means that this is unknown. A later start comes from a clock that has been set back.
//
// Source: OTLP metrics data model, "Cumulative streams: handling unknown start time".
func (p *Point) HasStart() bool { return p.Start != 0 && p.Start < p.Time }

// Repeats reports whether p has the value of the point last, without a reset in between.
func (p *Point) Repeats(last *PackedPoint) bool {
	sameValue := last.Count == p.Count && last.Sum == p.Sum && last.Scale == p.Scale
	return last.At != 0 && sameValue && !restarted(last, p)
}

// restarted reports whether the start time of p shows a reset. A start time that moves but stays
// before the last point is only imprecise.
//
// Source: OTLP metrics data model, "Resets and gaps".
func restarted(last *PackedPoint, p *Point) bool {
	if p.Start == last.Start || !p.HasStart() {
		return false
	}
	return p.Start > last.At || (p.Start == last.At && last.Start != 0)
}

// Difference sets diff to the increase from last to p. It reports whether the stream is new or was
// reset, in which case the increase is the whole value of p.
func Difference(last *PackedPoint, p *Point, diff *traffic.Value) (fromZero bool) {
	diff.Set(&p.Value)
	if last.At == 0 || restarted(last, p) {
		return true
	}
	if traffic.Subtract(diff, &last.Packed) {
		return false
	}
	diff.Set(&p.Value) // A count has fallen.
	return true
}
