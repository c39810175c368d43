package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// A node gives up a revision that repeatedly crashes its worker, and falls back on its
// own. During a rollout the strategy handles that. This file handles it afterwards: the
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
	if ahead != 0 || want.Number == 0 || !n.ledger.Attempted.GivenUp() || runs(n.ledger, want) {
		return false
	}
	var stale time.Time
	if r := m.rolloutByOrderLocked(n.group, want); r != nil {
		stale = r.rec.Stale[id]
		if !r.rec.State.Ended() {
			return false // its strategy handles it
		}
	}
	return answerOf(want.SHA256, n.ledger.Attempted, n.ledger.Applied, stale) == refused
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
			kept = kept || runs(n.ledger, grp.desired)
		}
	}
	r := c.rolloutByOrderLocked(g, grp.desired)
	instead, err := desiredRecord{}, error(nil)
	if r != nil {
		instead, err = c.previousLocked(r)
	}
	reason := c.withNamesLocked(crashes(gave, grp.desired.Number))
	switch {
	case r != nil && err == nil && instead.Number != grp.desired.Number && c.activeLocked(g) == nil &&
		(!kept && (before || len(gave) > 0) || len(gave) > 0 && at.Sub(r.rec.Ended) < probationPeriod):
		c.setGroup(g, instead, stepsRecord{})
		reason += "; " + goesBack(instead.Number)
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
		Message: fmt.Sprintf("gave revision %d up, for its worker crashed with it; it gets it again when somebody orders it", grp.desired.Number)})
}
