package incident

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// A screening is what has been looked up for a cause.
type screening struct {
	// passed is set for good once it is neither harmless nor usual.
	passed bool
	change harm.Change
	// confined is the answer of sparedOtherNodes.
	confined bool
	// at and reach are those of the last time that it was usual.
	at    time.Time
	reach float64
}

// screen returns the findings that make incidents, with their changes. A history that cannot be read
// excuses nothing.
func (w *Watcher) screen(ctx context.Context, now time.Time, findings []harm.Finding) (passed []harm.Finding, err error) {
	deadline := time.Now().Add(detector.ReadWithin)
	for _, f := range findings {
		s := w.screened[f.ID]
		if !s.passed && !f.Over && !f.Harmless && (f.Until.Sub(s.at) >= detector.RecheckEvery || f.Reach > 2*s.reach) && !w.detector.IsRevoked(&f, now) {
			limited, cancel := context.WithDeadline(ctx, deadline)
			usual, readErr := w.detector.HasPrecedent(limited, &f, f.Until.In(now.Location()))
			confined, nodesErr := w.sparedOtherNodes(limited, &f)
			cancel()
			s = (screening{passed: !usual, confined: confined, at: f.Until, reach: f.Reach})
			err = errors.Join(err, readErr, nodesErr)
			if s.passed {
				found, _, _ := wording.Describe(harm.Cluster{f}, w.names(), "")
				s.change = w.changeBefore(ctx, &found, f.Beginning)
			} else if f.Rate > 0 {
				w.detector.Accept(harm.EndingUsual, f)
			}
		}
		w.addLateDeploy(ctx, &s, f, now)
		w.screened[f.ID] = s
		if f.Over {
			delete(w.screened, f.ID)
		}
		f.Change = s.change
		f.Confined = f.Confined || (f.IsLate && s.confined)
		if s.passed {
			passed = append(passed, f)
		}
	}
	return passed, err
}
