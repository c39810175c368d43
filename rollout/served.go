package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A rollback leads to what a group has served. Completed rollouts say that, with two exceptions. A restore
// loses the rollouts since its backup, and a rollout completes unproven if its group has no nodes.

// servedRecord stands for the lost rollout of a revision that nodes have returned.
type servedRecord struct {
	// Since is when it was ordered. Number is the one it had then, which a push may have taken.
	Since  time.Time         `json:"since"`
	Number binnacle.Revision `json:"number"`
	// Before is the number of the first rollout after the restore.
	Before uint64 `json:"before"`
}

// noteServed records that a revision was served as number, by an order of the given time. It becomes the
// origin of the rollouts that began with an older one from the backup.
func (c *change) noteServed(rev *storedRevision, number binnacle.Revision, since time.Time) {
	if rev.Served != nil && !since.After(rev.Served.Since) {
		return
	}
	served := &servedRecord{Since: since, Number: number, Before: c.firstOfEpochLocked()}
	c.editRevision(rev, func(r *revisionRecord) { r.Served, r.Aside = served, nil })
	for _, r := range c.inheritingLocked(rev.Group) {
		if !r.rec.Rollback && since.After(r.rec.FromSince) {
			c.editRollout(r, func(rec *rolloutRecord) { rec.From, rec.FromSince = rev.Number, since })
		}
	}
}

// takeBackFormer stores the verified revision that a node served before its present one.
func (rr *restorer) takeBackFormer(ctx context.Context, id binnacle.NodeID, g binnacle.Group, former api.ServedRevision) (needsConfig bool, err error) {
	if former.Canary {
		return false, nil
	}
	rr.db.writeMu.Lock()
	defer rr.db.writeMu.Unlock()
	rev := rr.revisions.returned(g, former.RevisionRef)
	if rev == nil && len(former.Config) == 0 {
		return true, nil
	}
	if rev == nil {
		if rev, err = rr.revisions.addReturned(ctx, id, g, former); err != nil {
			return false, err
		}
	}
	return false, rr.db.commit(ctx, "group "+string(g), func(c *change) error {
		c.noteServed(rev, former.Number, former.Since)
		return nil
	})
}

// firstOfEpochLocked returns the number that the first rollout after the last restore has or will have.
func (m *memory) firstOfEpochLocked() uint64 {
	for _, r := range slices.Backward(m.rollouts) {
		if r.rec.Epoch != m.epoch {
			return r.number + 1
		}
	}
	return 1
}

// inheritingLocked returns the rollouts that have begun since the last restore, and whose origin is from before it.
func (m *memory) inheritingLocked(g binnacle.Group) (found []*rollout) {
	first := m.firstOfEpochLocked()
	for _, r := range m.rollouts {
		hasBegun := r.rec.SHA256 != "" && r.rec.Strategy != StrategyRestart // A queued rollout has no hash.
		isInheriting := r.number >= first && r.rec.Before < first
		if m.epoch > 1 && r.rec.Group == g && hasBegun && isInheriting {
			found = append(found, r)
		}
	}
	return found
}

// isNewerThanOriginLocked reports whether a node's order is newer than the one to which an undone rollout
// has returned its group. The group's own order then has the time of that return.
func (m *memory) isNewerThanOriginLocked(g binnacle.Group, served api.PlanRevision) bool {
	inheriting := m.inheritingLocked(g)
	return len(inheriting) > 0 && served.Since.After(inheriting[0].rec.FromSince)
}

// awaitsReturnsLocked reports whether a restored manager has yet to learn what a group serves.
func (m *memory) awaitsReturnsLocked(g binnacle.Group) bool {
	grp := m.groupLocked(g)
	if grp.diverged() {
		return !grp.rec.Restore.Settled
	}
	isConfirmed := func(r *rollout) bool { return r.rec.Group == g && r.rec.Epoch == m.epoch && len(r.rec.Confirmed) > 0 }
	if m.epoch <= 1 || slices.ContainsFunc(m.rollouts, isConfirmed) {
		return false
	}
	for _, n := range m.nodes {
		if n.group == g && n.reported && m.knowsLocked(g, n.ledger.Applied) {
			return false
		}
	}
	return true
}

// knowsLocked reports whether a group has the revision of a ledger entry, if that is of one.
func (m *memory) knowsLocked(g binnacle.Group, e *api.LedgerEntry) bool {
	isIt := func(rev *storedRevision) bool { return isRevision(e, rev.SHA256) }
	return e == nil || e.Number == 0 || slices.ContainsFunc(m.groupLocked(g).revisions, isIt)
}

// isUnproven reports whether a rollout has completed without nodes, and none has served its revision since.
func (rec *rolloutRecord) isUnproven() bool {
	return rec.State == api.RolloutCompleted && len(rec.Confirmed) == 0 && (len(rec.Absent) > 0 || rec.HadNoNodes)
}

// noteLateProofs adds a confirmation to each unproven rollout whose revision a node has served by now.
// The caller holds db.writeMu.
func (ct *controller) noteLateProofs(ctx context.Context) error {
	return ct.db.commit(ctx, "the rollouts", func(c *change) error {
		c.bookkeeping = true
		for g, grp := range c.groups {
			r := c.rolloutLocked(rolloutID(grp.desired.Order))
			if r == nil || !r.rec.isUnproven() {
				continue
			}
			for id, n := range c.nodes {
				if n.group == g && isRevision(n.ledger.LastGood, r.rec.SHA256) {
					c.editRollout(r, func(rec *rolloutRecord) { rec.Confirmed = []binnacle.NodeID{id} })
					break
				}
			}
		}
		return nil
	})
}
