package rollout

import (
	"cmp"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// The current revision of a group is the one that the next edit changes. It is the last
// one that was pushed or edited, so edits build on each other before any is rolled out.
// A rollback also resets the current revision, so that the next edit does not ship the
// bad change again.

// moveCurrent updates the current revision when a rollout moves from the state was to
// the state of rec.
func (c *change) moveCurrent(was api.RolloutState, rec rolloutRecord) {
	if was == api.RolloutRollingBack || rec.Strategy == StrategyRestart {
		return
	}
	set := func(n binnacle.Revision) { c.editGroup(rec.Group, func(g *groupRecord) { g.Current = n }) }
	switch rec.State {
	case api.RolloutRunning:
		if was == api.RolloutRunning || was == api.RolloutPaused || !rec.GathersUntil.IsZero() {
			return
		}
		keeps := c.keepsEdits(rec)
		if !keeps {
			set(rec.To)
		}
		c.endGathering(rec.Group, api.RolloutSuperseded, "superseded by "+rec.ID, func(to binnacle.Revision) bool { return !keeps || to <= rec.To })
	case api.RolloutRollingBack, api.RolloutFailed, api.RolloutAborted:
		// A rollout can fail on some nodes while its group keeps the revision. The group
		// may still go back later, when the rollout has failed already.
		if goesBack := c.desired != nil && c.desired.Number != rec.To; goesBack && was != api.RolloutQueued {
			set(cmp.Or(c.desired.Number, c.lastPush(rec.Group)))
			reason := fmt.Sprintf("its edits were made on top of revision %d, which %s took back", rec.To, rec.ID)
			c.endGathering(rec.Group, api.RolloutAborted, reason, func(binnacle.Revision) bool { return true })
		}
	}
}

// keepsEdits reports whether a rollout that begins leaves the current revision alone.
// That holds if its target is the running revision, or lies between that and the current
// one. It does not hold if the rollout removes a later revision from nodes.
func (c *change) keepsEdits(rec rolloutRecord) bool {
	old := c.activeLocked(rec.Group)
	if rec.Rollback || old != nil && old.rec.State != api.RolloutRollingBack && old.rec.To > rec.To {
		return false
	}
	return rec.From == rec.To || rec.From < rec.To && rec.To < c.groupLocked(rec.Group).current()
}

// lastPush returns the revision that was pushed last, or the oldest one if the
// history lacks it. Edits start from it again when the nodes go back to their own files.
func (c *change) lastPush(g binnacle.Group) binnacle.Revision {
	grp := c.groupLocked(g)
	if c.revisionLocked(g, grp.rec.Pushed) == nil && len(grp.revisions) > 0 {
		return grp.revisions[0].Number
	}
	return grp.rec.Pushed
}

// endGathering ends the queued rollouts of edits whose revision is obsolete.
func (c *change) endGathering(g binnacle.Group, state api.RolloutState, reason string, obsolete func(binnacle.Revision) bool) {
	kind := events.RolloutSuperseded
	if state == api.RolloutAborted {
		kind = events.RolloutAborted
	}
	for _, r := range c.queuedLocked(g) {
		if !r.rec.GathersUntil.IsZero() && obsolete(r.rec.To) {
			out := c.editRollout(r, func(rec *rolloutRecord) { rec.State, rec.Ended, rec.Reason = state, now(), reason })
			c.record(kind, out, "manager", reason)
		}
	}
}
