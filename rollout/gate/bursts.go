package gate

import (
	"fmt"
	"time"
)

// Errors come in bursts, as when a backend is down for ten seconds. If the baseline
// is the control, such a burst hits only the canary, and a ten-minute average is no
// fair comparison. So the canary must be worse than the baseline's worst window of
// the same length as the bake so far.

// Spell holds the highest error rates in any window of one length before a step, for
// all traffic and by endpoint. A missing endpoint has 0.
type Spell struct {
	Seconds   float64            `json:"seconds"`
	All       float64            `json:"all,omitempty"`
	Endpoints map[string]float64 `json:"endpoints,omitempty"`
}

// WorstSpell returns the highest error rate in a window as long as the bake. The
// endpoint "" means all traffic. It uses the longest window that fits into the bake.
// If none fits, it assumes that all errors of the shortest fell into the bake.
func WorstSpell(all []Spell, endpoint string, bake time.Duration) float64 {
	share := 0.0
	for i, s := range all {
		if s.Seconds > bake.Seconds() && i > 0 {
			break
		}
		share = s.All
		if endpoint != "" {
			share = s.Endpoints[endpoint]
		}
		if s.Seconds > bake.Seconds() {
			return min(1, share*s.Seconds/max(bake.Seconds(), 1))
		}
	}
	return share
}

// withFloor raises the control's error rate to at least share.
func withFloor(control Counts, share float64) Counts {
	control.Bad = max(control.Bad, share*control.Requests)
	return control
}

// floorNote explains that earlier errors kept a comparison from failing.
func floorNote(share float64, control Counts, before bool) string {
	if !before {
		return fmt.Sprintf("the canary nodes already had an error rate of %s before the rollout, which is higher than the control's", percent(Counts{1, share}))
	}
	return fmt.Sprintf("the error rate already peaked at %s before the step, so the ten-minute average of %s is not a reliable baseline",
		percent(Counts{1, share}), percent(control))
}
