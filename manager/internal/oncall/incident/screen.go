package incident

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A screening is what has been looked up for a cause.
type screening struct {
	// passed is set for good once it is neither harmless nor usual.
	passed bool
	change change
	// confined is the answer of sparedOtherNodes.
	confined bool
	// at and reach are those of the last time that it was usual.
	at    time.Time
	reach float64
}

// screen returns the findings that make incidents, with their changes. A history that cannot be read
// excuses nothing.
func (w *Watcher) screen(ctx context.Context, now time.Time, findings []finding) (passed []finding, err error) {
	deadline := time.Now().Add(readWithin)
	for _, f := range findings {
		s := w.screened[f.id]
		if !s.passed && !f.over && !f.harmless && (f.until.Sub(s.at) >= recheckEvery || f.reach > 2*s.reach) && !w.isRevoked(&f, now) {
			limited, cancel := context.WithDeadline(ctx, deadline)
			usual, readErr := w.hasPrecedent(limited, &f, f.until.In(now.Location()))
			confined, nodesErr := w.sparedOtherNodes(limited, &f)
			cancel()
			s = (screening{passed: !usual, confined: confined, at: f.until, reach: f.reach})
			err = errors.Join(err, readErr, nodesErr)
			if s.passed {
				found, _, _ := describe(cluster{f}, w.names(), "")
				s.change = w.changeBefore(ctx, &found, f.beginning)
			} else if f.Rate > 0 {
				w.accept(endingUsual, f)
			}
		}
		w.addLateDeploy(ctx, &s, f, now)
		w.screened[f.id] = s
		if f.over {
			delete(w.screened, f.id)
		}
		f.change = s.change
		f.confined = f.confined || (f.isLate && s.confined)
		if s.passed {
			passed = append(passed, f)
		}
	}
	return passed, err
}

// isRevoked reports whether a finding rejects only keys that an operator has revoked. Gateways take those
// for any invalid key.
func (w *Watcher) isRevoked(f *finding, now time.Time) bool {
	if w.o.Revoked == nil || f.Symptom.Reason != reason.APIKeyInvalid {
		return false
	}
	group := f.Place.Group
	for digest := range f.consumers {
		name, since := "", f.Onset
		w.mu.Lock()
		if p := w.judge.group(group).profiles[subject{Group: group, Consumer: digest}]; p != nil {
			name = p.name
			since = earliest(since, p.Admitted) // it may have been revoked in a pause
		}
		w.mu.Unlock()
		if name == "" || !w.o.Revoked(group, name, since.Add(-established)) {
			return false
		}
	}
	// It takes a moment to see whose requests are missing.
	return len(f.consumers) > 0 || (now.Sub(f.Onset) < time.Minute && w.o.Revoked(group, "", f.Onset.Add(-time.Minute)))
}

// accept makes the level of some findings usual. They are over at the next tick.
func (w *Watcher) accept(ending string, findings ...finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range findings {
		g := w.judge.group(f.Place.Group)
		if i := slices.IndexFunc(g.causes, func(c *cause) bool { return c.id == f.id }); i >= 0 {
			g.causes[i].accept(g, ending)
		}
	}
}
