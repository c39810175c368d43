package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

const (
	// driftAfter is how long a node may take to run what it should. An apply
	// takes a second, a new worker a few.
	driftAfter = 30 * time.Second
	// The first retry is ordered when the drift is detected. The pause then doubles from
	// retryFirst up to retryMax.
	retryFirst = time.Minute
	retryMax   = time.Hour
)

// repairer handles nodes that do not run their desired revision outside of a rollout.
type repairer struct {
	db     *store
	fleet  *fleet
	differ *differ
	log    *slog.Logger
}

// withdrawGivenUp withdraws the revisions that nodes have given up after their rollout
// ended.
func (rp *repairer) withdrawGivenUp(ctx context.Context, at time.Time) {
	rp.db.mu.Lock()
	groups := make(map[binnacle.Group]bool)
	for id, n := range rp.db.nodes {
		if grp := rp.db.groups[n.group]; grp != nil && (grp.exempts(n) || rp.db.gaveUpLocked(grp, id, n)) {
			groups[n.group] = true
		}
	}
	rp.db.mu.Unlock()
	for _, g := range sortedKeys(groups) {
		alive := rp.fleet.alive(g)
		rp.db.writeMu.Lock()
		rp.noteExposure(ctx, g)
		err := rp.db.commit(ctx, "group "+string(g), func(c *change) error { c.dropGivenUp(g, alive, at); return nil })
		rp.db.writeMu.Unlock()
		if err != nil && ctx.Err() == nil {
			rp.log.Warn("could not withdraw a revision that crashes workers; retrying", "group", g, "err", err)
		}
	}
}

// noteExposure finds out what a rollback of group g would lose. The caller holds db.writeMu.
func (rp *repairer) noteExposure(ctx context.Context, g binnacle.Group) {
	rp.db.mu.Lock()
	r := rp.db.rolloutByOrderLocked(g, rp.db.groupLocked(g).desired)
	rp.db.mu.Unlock()
	if r != nil {
		rp.differ.noteExposure(ctx, r)
	}
}

// retryPause is the time from try n, counted from 1, to the next.
func retryPause(n int) time.Duration {
	return retry.Backoff{First: retryFirst, Max: retryMax}.Delay(n - 1)
}

// retryDrifted finds drifted nodes, reports them, and asks them to retry with backoff.
// It skips nodes that are not alive, and the targets of an active rollout, which handles
// their refusals itself.
func (rp *repairer) retryDrifted(ctx context.Context, at time.Time) {
	type found struct {
		id      binnacle.NodeID
		group   binnacle.Group
		message string
		settled bool
		retry   bool
	}
	rp.db.mu.Lock()
	groups := make(map[binnacle.Group]bool)
	for g, grp := range rp.db.groups {
		groups[g] = grp.desired.Number > 0 || grp.desiredVersion != 0
	}
	rp.db.mu.Unlock()
	var all []found
	for g, has := range groups {
		if !has || !rp.anyDrifted(g) {
			continue
		}
		alive := rp.fleet.alive(g)
		rp.db.mu.Lock()
		grp := rp.db.groupLocked(g)
		busy := map[binnacle.NodeID]struct{}{}
		if r := rp.db.activeLocked(g); r != nil {
			busy = r.targets()
			// A node that serves its former revision tries the new one again only if it is asked to.
			maps.DeleteFunc(busy, func(id binnacle.NodeID, _ struct{}) bool { return rp.db.lackedLocked(r, id) != "" })
		}
		for _, id := range alive {
			n := rp.db.nodes[id]
			if n == nil || n.ledger.Reported.IsZero() {
				continue
			}
			want, _ := grp.desiredFor(id, n)
			_, isBusy := busy[id]
			switch d := n.drift; {
			case runsRevision(n.ledger, want):
				if d.reported {
					all = append(all, found{id: id, group: g, settled: true, message: fmt.Sprintf("is running revision %d again, as desired", want.Number)})
				}
				n.drift = drift{}
			case isBusy, rp.db.gaveUpLocked(grp, id, n):
				n.drift = drift{}
			case d.since.IsZero() || d.sha != want.SHA256:
				n.drift = drift{sha: want.SHA256, since: at}
			case at.Sub(d.since) < driftAfter || at.Before(d.retryAt):
			default:
				n.drift.tries++
				n.drift.retryAt = at.Add(retryPause(n.drift.tries))
				f := found{id: id, group: g, retry: true}
				if !d.reported {
					n.drift.reported = true
					f.message = driftMessage(n.ledger, want)
				}
				all = append(all, f)
			}
		}
		rp.db.mu.Unlock()
	}
	for _, f := range all {
		if f.message != "" {
			kind := events.NodeDrifted
			if f.settled {
				kind = events.NodeSettled
			}
			rp.db.recordEvent(ctx, api.Event{Kind: kind, Group: f.group, Node: f.id, Actor: "manager", Message: f.message})
		}
		if f.retry {
			if err := rp.db.commitOrder(ctx, f.id, func(o *orderRecord) { o.Retries++ }); err != nil && ctx.Err() == nil {
				rp.log.Warn("could not ask a drifted node to retry", "node", f.id, "err", err)
			}
		}
	}
}

// anyDrifted reports whether any node of the group, alive or not, has drifted or is
// still marked as drifted. It is cheap, and usually saves asking the membership for the
// live nodes every second.
func (rp *repairer) anyDrifted(g binnacle.Group) bool {
	rp.db.mu.Lock()
	defer rp.db.mu.Unlock()
	grp := rp.db.groupLocked(g)
	for id, n := range rp.db.nodes {
		if n.group != g || n.ledger.Reported.IsZero() {
			continue
		}
		if want, _ := grp.desiredFor(id, n); n.drift != (drift{}) || !runsRevision(n.ledger, want) {
			return true
		}
	}
	return false
}

func driftMessage(l ledgerRecord, want desiredRecord) string {
	m := fmt.Sprintf("should run revision %d but runs ", want.Number)
	switch {
	case l.Applied == nil || l.Applied.Number == 0:
		m += "its own file"
	default:
		m += fmt.Sprintf("revision %d", l.Applied.Number)
	}
	if l.Attempted != nil && l.Attempted.SHA256 == want.SHA256 && l.Attempted.Error != "" {
		m += "; its last attempt failed: " + l.Attempted.Summary()
	}
	return m + "; it has been asked to retry"
}

// A node gives up a revision that repeatedly crashes its worker, and falls back on its
// own. During a rollout the strategy handles that. The repairer handles it afterwards: the
// rollout is marked as failed, and the revision is withdrawn until an operator orders it
// again.

// probationPeriod is the period in which one node giving up a revision rolls the whole
// group back. It starts when the rollout ends, or when another node gives the revision
// up. After that the other nodes keep the revision, because the fault is more likely in
// that one node.
const probationPeriod = 10 * time.Minute

// gaveUpLocked reports whether node n has given up its group's revision while its plan
// still asks for it.
func (m *memory) gaveUpLocked(grp *groupState, id binnacle.NodeID, n *node) bool {
	want, ahead := grp.desiredFor(id, n)
	if ahead != 0 || want.Number == 0 || !n.ledger.Attempted.GivenUp() || runsRevision(n.ledger, want) {
		return false
	}
	var stale time.Time
	if r := m.rolloutByOrderLocked(n.group, want); r != nil {
		stale = r.rec.Stale[id]
		if !r.rec.State.Ended() {
			return false // its strategy handles it
		}
	}
	return answerOf(want.SHA256, n.ledger.Attempted, n.ledger.Applied, stale) == answerRefused
}

// rolloutByOrderLocked returns the rollout that set the group's desired revision, or
// nil. Records of the first release do not name it.
func (m *memory) rolloutByOrderLocked(g binnacle.Group, desired desiredRecord) *rollout {
	for _, r := range slices.Backward(m.rollouts) {
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart && r.rec.To == desired.Number &&
			(r.number == desired.Order || desired.Order == 0 && r.rec.State != api.RolloutQueued) {
			return r
		}
	}
	return nil
}

// dropGivenUp fails an ended rollout whose revision nodes have given up. It rolls back
// the group, or only those nodes.
func (c *change) dropGivenUp(g binnacle.Group, alive []binnacle.NodeID, at time.Time) {
	grp := c.groupLocked(g)
	var gave []binnacle.NodeID // nodes that have newly given it up
	kept, before := false, false
	for _, id := range slices.Sorted(slices.Values(alive)) {
		switch n := c.nodes[id]; {
		case n == nil:
		case c.gaveUpLocked(grp, id, n):
			gave = append(gave, id)
		case grp.exempts(n):
			before = true
		default:
			kept = kept || runsRevision(n.ledger, grp.desired)
		}
	}
	r := c.rolloutByOrderLocked(g, grp.desired)
	instead, err := desiredRecord{}, error(nil)
	if r != nil {
		instead, err = c.previousLocked(r)
	}
	reason := c.withNamesLocked(describeCrashes(gave, grp.desired.Number))
	switch {
	case r != nil && err == nil && instead.Number != grp.desired.Number && c.activeLocked(g) == nil &&
		(!kept && (before || len(gave) > 0) || len(gave) > 0 && at.Sub(r.rec.Ended) < probationPeriod):
		c.setGroup(g, instead, stepsRecord{})
		reason += "; " + r.exposure.describe(instead.Number)
		c.noteRollback(r, instead.Number, reason)
	case len(gave) > 0:
		for _, id := range gave {
			c.pinToFallback(id, grp, instead)
		}
		reason += "; the other nodes keep it"
	default:
		return
	}
	if r == nil {
		return
	}
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.State, rec.Ended, rec.Reason = api.RolloutFailed, at, reason
	})
	c.record(events.RolloutFailed, out, "manager", reason)
}

// pinToFallback pins a node to the revision that it fell back to. If that is its own
// file, it gets the group's previous revision.
func (c *change) pinToFallback(id binnacle.NodeID, grp *groupState, before desiredRecord) {
	n := c.nodeLocked(id)
	instead := desiredRecord{Since: grp.desired.Since}
	if before.Number != grp.desired.Number {
		instead = before
	}
	if a := n.ledger.Applied; a != nil && a.Number != 0 {
		if rev := c.revisionLocked(n.group, a.Number); rev != nil && rev.SHA256 == a.SHA256 {
			instead.RevisionRef, instead.Signature = rev.RevisionRef, rev.Signature
		}
	}
	c.editOrder(id, func(o *orderRecord) { o.GivenUp = &givenUp{grp.desired.Order, grp.desired.SHA256, instead} })
	c.events = append(c.events, api.Event{Kind: events.NodeDrifted, Group: n.group, Node: id, Actor: "manager",
		Message: fmt.Sprintf("abandoned revision %d because it crashed the worker; the node will not retry it until it is rolled out again", grp.desired.Number)})
}
