package fixedrules

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The evidence is a log-likelihood ratio between the share of the harm and a share that is calmRatio times lower.
const (
	calmRatio = 4
	// beginEvidence begins a stretch of harm, and endEvidence ends it. The end needs more, because steady harm gives
	// it a chance with each failure.
	beginEvidence, endEvidence = 4, 12
	// From doubtEvidence on, harm may be over, and is no news.
	doubtEvidence = 3
)

// A stretch is a time of harm.
type stretch struct {
	since, until time.Time
	harmed       float64
	// calm is the evidence that it has ended.
	calm float64
	// earlier counts the requests before it, and later those after it. requests includes both.
	earlier, later, requests float64
}

func (s stretch) hasEnded() bool { return s.calm >= endEvidence }

// share returns the harmed part of its own requests.
func (s stretch) share() float64 { return ratio{s.requests - s.earlier - s.later, s.harmed}.share() }

// stretches returns the times in which some steps have had about a share of harm, by Page's cumulative sums.
func stretches(steps []ratio, edges []time.Time, share float64) (all []stretch) {
	// Neither one failure nor one success is proof.
	const minShare, maxShare = 0.02, 0.9

	share = min(max(share, minShare), maxShare)
	calmShare := share / calmRatio
	var s stretch
	var harm, skipped, requests float64
	for i, step := range steps {
		evidence := step.harmed*math.Log(share/calmShare) + (step.requests-step.harmed)*math.Log((1-share)/(1-calmShare))
		if harm < beginEvidence {
			if harm == 0 {
				s, skipped = stretch{since: edges[i], earlier: requests}, 0
			}
			harm = max(0, harm+evidence)
		} else {
			s.calm = max(0, s.calm-evidence)
		}
		requests += step.requests
		s.requests = requests
		skipped += step.harmed
		s.later += step.requests
		// The last step of the harm also has requests from after it.
		isEdge := s.later == step.requests && step.share() > 2*calmShare
		if step.harmed > 0 && (s.calm == 0 || isEdge) {
			s.until = edges[i+1]
			s.harmed += skipped
			skipped, s.later = 0, 0
		}
		if s.hasEnded() {
			all = append(all, s)
			harm, s = 0, stretch{}
		}
	}
	if harm >= beginEvidence {
		all = append(all, s)
	}
	return all
}

// edgesOf divides a range into steps. Only the recent ones are short, which bounds their number.
func edgesOf(since, until time.Time) []time.Time {
	const recent, oldSteps = 45 * time.Minute, 60

	old := until.Add(-recent)
	oldStep := max(old.Sub(since)/oldSteps, tally.Step).Truncate(tally.Step)
	var edges []time.Time
	for t := since.Truncate(tally.Step); t.Before(until); {
		edges = append(edges, t)
		if t.Before(old) {
			t = t.Add(oldStep)
		} else {
			t = t.Add(tally.Step)
		}
	}
	return append(edges, until)
}
