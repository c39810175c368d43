package failures

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// An export has no times of single requests, so the store spreads them evenly over its interval. The first and the
// last export of some harm then dilute its share.

// Blur returns for how long the steps at each end of a group's harm can have requests from outside it. Nodes export
// at the end of each step. Other gateways each do so at moments of their own.
func Blur(r tally.Reader, g binnacle.Group) time.Duration {
	// Gateways that have been silent for longer have no part in present harm.
	const recently = 15 * time.Minute

	blur := 2 * tally.Step
	if r.Store() == nil {
		return blur
	}
	for _, d := range r.Store().Deliveries() {
		if d.Group == g && !d.Managed && time.Since(d.Heard) < recently {
			interval := max(r.Store().Interval(d.Node), tally.Step)
			blur = max(blur, 2*interval+tally.Step)
		}
	}
	return blur
}

// shareOf returns the requests of some harm outside its pauses, and their harmed share. That is 1 for an outage.
func (s *Search) shareOf(steps []Step) (sum harm.Ratio, share float64, isLowerBound bool) {
	const (
		// So many harmed requests in a row are an outage, if they are most of the harm.
		outageRequests = 10
		// A share that can be lower by less is still about right.
		tolerance = 0.1
	)

	var length, diluted time.Duration
	var inRow float64
	isOutage := true
	for _, stretch := range s.betweenPauses(steps) {
		sum = sum.Plus(sumOf(stretch))
		length += stretch[len(stretch)-1].Until.Sub(stretch[0].Since)
		diluted += s.Blur
		n := unbroken(stretch, s.Blur)
		inRow += n
		isOutage = isOutage && n > 0
	}
	if sum.Harmed == 0 {
		return sumOf(steps), sumOf(steps).Share(), false
	}
	if isOutage && inRow >= max(outageRequests, sum.Harmed/2) {
		return sum, 1, false
	}
	return sum, sum.Share(), sum.Share()*diluted.Seconds() > tolerance*length.Seconds()
}

// innerOf returns the requests of some harm that lie further than the blur from its ends. It has no end yet if it
// reaches within the blur of the last step, which ends at a time. Harm with pauses has none, because its short
// stretches would not count.
func (s *Search) innerOf(steps []Step, last time.Time) (sum harm.Ratio) {
	stretches := s.betweenPauses(steps)
	if len(stretches) != 1 {
		return sum
	}
	stretch := stretches[0]
	since, until := stretch[0].Since.Add(s.Blur), stretch[len(stretch)-1].Until
	if last.Sub(until) > s.Blur {
		until = until.Add(-s.Blur)
	}
	for _, step := range stretch {
		if !step.Since.Before(since) && !step.Until.After(until) {
			sum = sum.Plus(step.Ratio)
		}
	}
	return sum
}

// betweenPauses returns the runs of steps outside the pauses, without calm steps at their ends.
func (s *Search) betweenPauses(steps []Step) (stretches [][]Step) {
	var p span
	for i := 0; i <= len(steps); i++ {
		isPause := i == len(steps) || slices.ContainsFunc(s.Pauses, func(pause Period) bool {
			return !steps[i].Since.Before(pause.Since) && !steps[i].Until.After(pause.Until)
		})
		if !isPause {
			p = p.union(span{i, i + 1})
			continue
		}
		if p = trimmed(steps, p); !p.isEmpty() {
			stretches = append(stretches, steps[p.from:p.to])
		}
		p = span{}
	}
	return stretches
}

// unbroken counts the requests of some steps if all are harmed, apart from those of the exports at both ends.
func unbroken(steps []Step, blur time.Duration) (most float64) {
	since, until := steps[0].Since, steps[len(steps)-1].Until
	for from := 0; from < len(steps) && steps[from].Since.Sub(since) <= blur; from++ {
		for to := len(steps); to > from && until.Sub(steps[to-1].Until) <= blur; to-- {
			if inner := sumOf(steps[from:to]); inner.Share() >= harm.AllShare {
				most = max(most, inner.Harmed)
			}
		}
	}
	return most
}
