package rollout

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// A rollback that the manager makes by itself needs no consent, so its reason says which protections it loses.

// An exposure is what going back from a rollout's revision loses.
type exposure struct {
	to binnacle.Revision
	// text continues a sentence about the revision to. It is empty if nothing is lost.
	text string
}

// noteExposure sets r.exposure unless it is known. The comparison comes before any failure, so that it holds neither
// db.mu nor a rollback up. The caller holds db.writeMu.
func (df *differ) noteExposure(ctx context.Context, r *rollout) {
	df.db.mu.Lock()
	g, from, isRestart := r.rec.Group, r.rec.To, r.rec.Strategy == StrategyRestart
	back, err := df.db.previousLocked(r)
	df.db.mu.Unlock()

	// The manager cannot read the nodes' own files, which have the number 0.
	canCompare := err == nil && back.Number != 0 && !isRestart
	if !canCompare || r.exposure.to == back.Number {
		return
	}
	_, config, err := df.revisions.read(ctx, g, back.Number)
	if err != nil {
		return // The rollback does not depend on it, and the next call tries again.
	}
	if losses, err := df.lossesOf(ctx, g, from, config); err == nil {
		r.exposure = exposure{back.Number, findings.DescribeLosses(losses)}
	}
}

// exposes reports whether going back to revision n is known to lose something.
func (e exposure) exposes(n binnacle.Revision) bool { return e.to == n && e.text != "" }

// describe is describeRollback with what the rollback loses.
func (e exposure) describe(to binnacle.Revision) string {
	if !e.exposes(to) {
		return describeRollback(to)
	}
	return describeRollback(to) + ", which " + e.text
}
