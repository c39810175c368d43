package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// A rollout to all nodes is judged by the first nodes that take its revision, however late they come. It runs for as long
// as nodes are away. It completes if the group has none, and runs again when one arrives.

// awaitedLocked returns those of some absent nodes that lack the revision of a rollout.
func (m *memory) awaitedLocked(r *rollout, absent []binnacle.NodeID) []binnacle.NodeID {
	hasIt := func(id binnacle.NodeID) bool {
		n := m.nodes[id]
		return n == nil || isRevision(n.ledger.Applied, r.rec.SHA256)
	}
	return slices.DeleteFunc(slices.Clone(absent), hasIt)
}

// isUnheard reports whether an active rollout to all nodes began while they were away, and none has returned. The next
// rollout need not wait for it.
func (r *rollout) isUnheard() bool {
	return r.rec.Strategy == StrategyAll && len(r.rec.Absent) > 0 && r.rec.HadNoNodes && len(r.targets()) == 0
}

// blockingLocked returns the active rollout of a group if a queued one must wait for it, and otherwise nil.
func (m *memory) blockingLocked(g binnacle.Group) *rollout {
	if r := m.activeLocked(g); r != nil && !r.isUnheard() {
		return r
	}
	return nil
}

// inheritOriginLocked lets a beginning rollout start from the origin of the one that it supersedes, if no node has heard
// of that. Otherwise control nodes and a rollback would bring a revision to the nodes that nothing has judged.
func (m *memory) inheritOriginLocked(rec *rolloutRecord) {
	goesForward := func(r *rolloutRecord) bool { return !r.Rollback && !r.WayBack && r.Strategy != StrategyRestart }
	old := m.activeLocked(rec.Group)
	if old != nil && old.isUnheard() && goesForward(&old.rec) && goesForward(rec) {
		rec.From, rec.Before, rec.FromSince = old.rec.From, old.rec.Before, old.rec.FromSince
	}
}

// unwatchedLocked returns the rollouts that have completed without nodes, and whose revisions new nodes get.
//
// A first revision is not among them. New nodes have served nothing else, and their own files may have no endpoints.
func (m *memory) unwatchedLocked() (found []*rollout) {
	for g, grp := range m.groups {
		r := m.rolloutLocked(rolloutID(grp.desired.Order))
		if r == nil || !r.rec.isUnproven() || m.activeLocked(g) != nil || grp.diverged() {
			continue
		}
		canGoBack := !r.rec.Rollback && r.rec.From != r.rec.To && m.revisionLocked(g, r.rec.From) != nil
		if canGoBack && r.rec.Strategy == StrategyAll && r.rec.To == grp.desired.Number {
			found = append(found, r)
		}
	}
	return found
}

// resumeForLateNodes lets each unwatched rollout run again once its group has a node. The caller holds db.writeMu.
func (ct *controller) resumeForLateNodes(ctx context.Context) error {
	ct.db.mu.Lock()
	unwatched := ct.db.unwatchedLocked()
	ct.db.mu.Unlock()
	for _, r := range unwatched {
		alive := ct.fleet.candidates(r.rec.Group)
		if len(alive) == 0 {
			continue
		}
		err := ct.db.commit(ctx, r.name(), func(c *change) error {
			ct.resume(c, r, alive)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (ct *controller) resume(c *change, r *rollout, alive []candidate) {
	desired := c.groupLocked(r.rec.Group).desired
	if ct.differ.telemetry != nil {
		desired.beginWatching(alive, measure.SampleSize)
	}
	c.setGroup(r.rec.Group, desired, stepsRecord{})
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.State, rec.Ended, rec.Reason = api.RolloutRunning, time.Time{}, ""
		rec.Pending, rec.Report = idsOf(alive), nil
	})
	c.done = append(c.done, func(int64) { c.observeAllLocked(r) })
	message := fmt.Sprintf("runs again, to watch revision %d on its first nodes: %s", out.To, listOf(out.Pending))
	c.record(events.RolloutResumed, out, "manager", message)
}

// isLate reports whether the nodes have taken the revision so late that the time before the rollout says little about them.
func (rec *rolloutRecord) isLate() bool {
	return !rec.Reached.IsZero() && (rec.HadNoNodes || rec.Reached.Sub(rec.Started) > awayAfter)
}

// moveToArrival makes q begin when the first node took the revision. The nodes may be new or may not have reported, so the
// baseline is what the whole group served in the day before the rollout, and since then.
func (rec *rolloutRecord) moveToArrival(q *measure.Experiment) {
	// reportDelay is how long after its swap a node may confirm.
	const reportDelay = 5 * time.Second

	q.From = rec.Reached.Add(-reportDelay)
	q.Baseline.Nodes = nil
	q.BaselineFrom, q.BaselineTo = rec.Started.Add(-trafficFor), rec.Reached
}
