package agent

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// planOrder is the result of comparing a received plan with the current one.
type planOrder int

const (
	planNew   planOrder = iota // act on it
	planSame                   // no change
	planOlder                  // refused: a manager that is behind, or an attack
)

// comparePlans compares a plan with the one held, nil for none.
func comparePlans(held *api.Plan, got api.Plan) planOrder {
	switch {
	case held == nil || got.Newer(*held):
		return planNew
	case held.Newer(got):
		return planOlder
	case hasPrivateProxies(got) && !hasPrivateProxies(*held): // An agent up to 0.9 has stored it without that field.
		return planNew
	}
	return planSame
}

func hasPrivateProxies(p api.Plan) bool { return p.Revision != nil && p.Revision.PrivateProxies }

// Thresholds for detecting a crash loop.
const (
	crashesAfterApply = 2
	crashAfterApply   = 60 * time.Second
	crashesAnyTime    = 3
	crashWindow       = 10 * time.Minute
)

// crashLooping reports whether a configuration crashes its worker so often that the node
// must fall back. crashes holds the times of its crashes, and applied the time when it
// began to serve.
func crashLooping(crashes []time.Time, applied, now time.Time) bool {
	fresh, recent := 0, 0
	for _, c := range crashes {
		if c.Sub(applied) <= crashAfterApply {
			fresh++
		}
		if now.Sub(c) <= crashWindow {
			recent++
		}
	}
	return fresh >= crashesAfterApply || recent >= crashesAnyTime
}

// restartDelay is the pause before a worker is started again: none after the
// first crash of the window, then doubling from half a second to ten.
func restartDelay(crashes []time.Time, now time.Time) time.Duration {
	recent := 0
	for _, c := range crashes {
		if now.Sub(c) <= crashWindow {
			recent++
		}
	}
	if recent <= 1 {
		return 0
	}
	return retry.Backoff{First: 500 * time.Millisecond, Max: 10 * time.Second}.Delay(recent - 2)
}

// probeStreak tracks whether a configuration has served long enough to become last good.
type probeStreak struct {
	since time.Time // start of the current streak of good probes, or zero
}

// record adds the outcome of one probe, and reports whether the streak has lasted for
// need.
func (s *probeStreak) record(ok bool, now time.Time, need time.Duration) bool {
	if !ok {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since = now
	}
	return now.Sub(s.since) >= need
}
