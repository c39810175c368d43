package views

import (
	"iter"
	"math"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// cutoverReach is how far before a cutover the first regular exports after it reach. Their requests count in its first step.
const cutoverReach = 2 * traffic.Step

// A segment is a time in which the roll-ups are views. A late segment has what spools have delivered of
// the time before a cutover, in series with the label late.
type segment struct {
	span
	serial uint64 // of its cutover
	late   bool
}

// end returns the time after which the segment has no samples.
func (e segment) end() int64 {
	if e.late {
		return e.to + counterTail + 2*traffic.Step
	}
	return e.to
}

func (e segment) labels() labels.Labels {
	if e.late {
		return labels.FromStrings(tally.LabelLate, "0") // Written series count from 1.
	}
	return labels.EmptyLabels()
}

// segmentsOf yields the segments between and after the cutovers, in order.
func segmentsOf(all []rowstore.Cutover) iter.Seq[segment] {
	return func(yield func(segment) bool) {
		var regular segment
		for _, c := range all {
			// The last sample of a view stands up to a millisecond after its step, and must precede the first written one.
			regular.to = traffic.Floor(c.First-2, traffic.Step)
			late := segment{span: span{max(c.At()-rowstore.MinDetail, regular.to), c.At() - cutoverReach}, serial: c.Serial, late: true}
			if !yield(regular) || !yield(late) {
				return
			}
			regular = segment{span: span{from: c.At()}, serial: c.Serial}
		}
		regular.to = math.MaxInt64
		yield(regular)
	}
}
