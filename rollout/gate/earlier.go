package gate

import "github.com/binnacle-project/binnacle/internal/counts/reason"

// Without control nodes, an outage that began just before a rollout looks like its work.

// minEarlier is how many requests must have failed in one way before.
const minEarlier = 5

// earlierErrors counts the canary's errors that the revision cannot have caused, at an endpoint or at all
// for "". They are at endpoints that it leaves alone, and have a reason that was there before it.
func (l Look) earlierErrors(endpoint string) (n float64) {
	for name, s := range l.Endpoints {
		if endpoint != "" && endpoint != name || l.Changes.Affects(name) || s.Baseline.Errors < max(minEarlier, s.Baseline.Requests/100) {
			continue
		}
		var same float64
		for why, failed := range s.Canary.Responses.Reasons {
			if s.Baseline.Responses.Reasons[why] >= minEarlier && reason.Reason(why).Describe().Kind == reason.Failed {
				same += s.Canary.scaled(failed)
			}
		}
		n += min(same, s.Canary.Errors)
	}
	return n
}

// beganEarlier reports whether a comparison with the time before is worse only by such errors.
func (g *State) beganEarlier(r *run, l Look) bool {
	if !g.Before || r.What != whatErrors && r.What != whatCalls {
		return false
	}
	earlier, c := l.earlierErrors(r.Endpoint), l.sides(r.Endpoint).Canary.of(r.What)
	return earlier > 0 && (c.Bad-earlier)/c.Requests < limitsOf(r.What).effect
}
