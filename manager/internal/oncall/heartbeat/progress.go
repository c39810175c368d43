package heartbeat

import (
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/internal/alerting"
)

// progress says whether the alert rules are evaluated.
type progress int

const (
	starting progress = iota
	evaluated
	stalled
)

// maxDelay is how long an evaluation may be overdue.
const maxDelay = time.Minute

// progressOf judges the rules of a manager that was started at some time.
//
// The rules have stalled if a group is overdue, or if all rules over the stored telemetry fail.
// One faulty rule among working ones is no reason to wake anybody.
func progressOf(groups []*rules.Group, started, now time.Time) progress {
	var hasRun bool
	var working, failing int
	for _, g := range groups {
		last := g.GetLastEvaluation()
		if last.IsZero() {
			last = started
		} else {
			hasRun = true
		}
		if now.Sub(last) > g.Interval()+maxDelay {
			return stalled
		}
		// This group reads the manager's own metrics, and works without the store.
		if g.Name() == alerting.ManagerGroup && len(groups) > 1 {
			continue
		}
		for _, rule := range g.Rules() {
			if rule.Health() == rules.HealthBad {
				failing++
			} else {
				working++
			}
		}
	}
	switch {
	case failing > 0 && working == 0:
		return stalled
	case hasRun:
		return evaluated
	case len(groups) == 0 && now.Sub(started) > maxDelay:
		return stalled
	}
	return starting
}
