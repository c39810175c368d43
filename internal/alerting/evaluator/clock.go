package evaluator

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file keeps a step of the time of day from resolving alerts.

const (
	// minStep is the least difference between the two clocks that is no scheduling delay.
	minStep = 500 * time.Millisecond
	// emptyingStep is the least step that can leave the window of a rule without the samples that it needs.
	emptyingStep = 15 * time.Second
	// refillWithin is the longest window of the built-in rules over the stored telemetry.
	refillWithin = 5 * time.Minute
)

// A groupClock has the times of a group's last evaluation.
type groupClock struct {
	// wall has no monotonic reading, and read has one.
	wall, read time.Time
	// kept has the alerts that fired at a step. They fire until keptUntil, whatever their rules find.
	kept      []api.Alert
	keptUntil time.Time
}

// readClock returns the time for the next evaluation of a group. After a step it moves the starts of the group's
// alerts too. Prometheus takes an alert that begins in the future for pending, and one of long ago for firing.
func (e *Evaluator) readClock(g *rules.Group) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	wall, read := e.opts.Now().Round(0), time.Now()
	c := e.clocks[g.Name()]
	if c == nil {
		c = &groupClock{wall: wall, read: read}
		e.clocks[g.Name()] = c
	}
	step := wall.Sub(c.wall) - read.Sub(c.read)
	hasStepped := step.Abs() >= minStep || wall.Before(c.wall)
	c.wall, c.read = wall, read
	if !hasStepped {
		return wall
	}
	var longestHold time.Duration
	for _, rule := range g.AlertingRules() {
		longestHold = max(longestHold, rule.HoldDuration())
		rule.ForEachActiveAlert(func(a *rules.Alert) { a.ActiveAt = a.ActiveAt.Add(step) })
	}
	// The manager's own metrics are scraped before each evaluation, so their rules always have a sample.
	if step.Abs() >= emptyingStep && g.Name() != alerting.ManagerGroup {
		c.kept = e.byGroup[g.Name()].Firing
		c.keptUntil = read.Add(refillWithin + longestHold)
	}
	return wall
}

// withKept adds to some firing alerts those that are kept.
func (c *groupClock) withKept(firing []api.Alert) []api.Alert {
	if time.Now().After(c.keptUntil) {
		c.kept = nil
	}
	for _, kept := range c.kept {
		isSame := func(a api.Alert) bool { return maps.Equal(a.Labels, kept.Labels) }
		if !slices.ContainsFunc(firing, isSame) {
			firing = append(firing, kept)
		}
	}
	return firing
}
