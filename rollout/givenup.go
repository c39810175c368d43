package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// A revision that ends the workers of a node again and again is given up by that
// node, which goes back by itself to what served before. While the rollout is under
// way, that fails it (strategy_*.go). This file has what follows when it has ended:
// the rollout counts as failed from then on, and nobody gets the revision again until
// somebody orders it.

// onTrial is the period in which one node giving up a revision rolls the whole group
// back. It starts when the rollout ends, or when another node gives the revision up.
// Later the other nodes keep it: it has served them well, and one node may be ill.
const onTrial = 10 * time.Minute

// givenUp records a revision that a node gave up, and its replacement. It applies until
// the group gets a new order.
type givenUp struct {
	Order   uint64        `json:"order"`
	SHA256  string        `json:"sha256"`
	Instead desiredRecord `json:"instead"`
}

// gaveUpLocked reports whether node n has given up its group's revision while its plan
// still asks for it.
func (s *Service) gaveUpLocked(l *line, id binnacle.NodeID, n *node) bool {
	want, ahead := l.wanted(id, n)
	if ahead != 0 || want.Number == 0 || !n.ledger.Attempted.GivenUp() || runs(n.ledger, want) {
		return false
	}
	var stale time.Time
	if r := s.rolloutByOrderLocked(n.group, want); r != nil {
		stale = r.rec.Stale[id]
		if !r.rec.State.Ended() {
			return false // its strategy sees to it
		}
	}
	return answerOf(want.SHA256, n.ledger.Attempted, n.ledger.Applied, stale) == refused
}

// rolloutByOrderLocked returns the rollout that set the group's desired revision, or
// nil. Records of the first release do not name it.
func (s *Service) rolloutByOrderLocked(g binnacle.Group, desired desiredRecord) *rollout {
	for _, r := range slices.Backward(s.rollouts) {
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart && r.rec.To == desired.Number &&
			(r.number == desired.Order || desired.Order == 0 && r.rec.State != api.RolloutQueued) {
			return r
		}
	}
	return nil
}

// beforeLocked returns the revision that the group ran before the rollout's target. A
// rollout may have gone to the revision that was there already.
func (s *Service) beforeLocked(r *rollout) (desiredRecord, error) {
	for r.rec.From == r.rec.To {
		older := s.rolloutLocked(rolloutID(r.rec.Before))
		if older == nil || older.number >= r.number {
			break
		}
		r = older
	}
	return s.cameFromLocked(r)
}

// followGivenUp finds nodes that gave up their group's revision.
func (s *Service) followGivenUp(ctx context.Context, at time.Time) {
	s.mu.Lock()
	groups := make(map[binnacle.Group]bool)
	for id, n := range s.nodes {
		if l := s.lines[n.group]; l != nil && (l.keptFrom(n) || s.gaveUpLocked(l, id, n)) {
			groups[n.group] = true
		}
	}
	s.mu.Unlock()
	for _, g := range sortedKeys(groups) {
		alive := s.o.Nodes.InGroup(g)
		s.changes.Lock()
		err := s.commit(ctx, "group "+string(g), func(c *change) error { c.dropGivenUp(g, alive, at); return nil })
		s.changes.Unlock()
		if err != nil && ctx.Err() == nil {
			s.log.Warn("a revision that nodes gave up is still that of their group", "group", g, "err", err)
		}
	}
}

// dropGivenUp fails an ended rollout whose revision nodes have given up. It rolls back
// the group, or only those nodes.
func (c *change) dropGivenUp(g binnacle.Group, alive []binnacle.NodeID, at time.Time) {
	s := c.s
	l := s.lineLocked(g)
	var gave []binnacle.NodeID // just now
	kept, before := false, false
	for _, id := range slices.Sorted(slices.Values(alive)) {
		switch n := s.nodes[id]; {
		case n == nil:
		case s.gaveUpLocked(l, id, n):
			gave = append(gave, id)
		case l.keptFrom(n):
			before = true
		default:
			kept = kept || runs(n.ledger, l.desired)
		}
	}
	r := s.rolloutByOrderLocked(g, l.desired)
	instead, err := desiredRecord{}, error(nil)
	if r != nil {
		instead, err = s.beforeLocked(r)
	}
	reason := s.namedLocked(crashes(gave, l.desired.Number))
	switch {
	case r != nil && err == nil && instead.Number != l.desired.Number && s.runningLocked(g) == nil &&
		(!kept && (before || len(gave) > 0) || len(gave) > 0 && at.Sub(r.rec.Ended) < onTrial):
		c.setGroup(g, instead, stepsRecord{})
		reason += "; " + goesBack(instead.Number)
	case len(gave) > 0:
		for _, id := range gave {
			c.pinToFallback(id, l, instead)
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

// pinToFallback pins a node to the revision that it fell back to. Where that is its own
// file, it gets what the group ran before.
func (c *change) pinToFallback(id binnacle.NodeID, l *line, before desiredRecord) {
	n := c.s.nodeLocked(id)
	instead := desiredRecord{Since: l.desired.Since}
	if before.Number != l.desired.Number {
		instead = before
	}
	if a := n.ledger.Applied; a != nil && a.Number != 0 {
		if rev := c.s.revisionLocked(n.group, a.Number); rev != nil && rev.SHA256 == a.SHA256 {
			instead.RevisionRef, instead.Signature = rev.RevisionRef, rev.Signature
		}
	}
	c.order(id, func(o *orderRecord) { o.GivenUp = &givenUp{l.desired.Order, l.desired.SHA256, instead} })
	c.events = append(c.events, api.Event{Kind: events.NodeDrifted, Group: n.group, Node: id, Actor: "manager",
		Message: fmt.Sprintf("gave revision %d up, for its worker crashed with it; it gets it again when somebody orders it", l.desired.Number)})
}

// crashed describes a worker crash caused by a revision, whether the node counted a
// crash or gave the revision up.
func crashed(rev binnacle.Revision) string {
	return fmt.Sprintf("its worker crashed with revision %d", rev)
}

// crashes describes the worker crashes of any number of nodes.
func crashes(ids []binnacle.NodeID, rev binnacle.Revision) string {
	switch len(ids) {
	case 0:
		return fmt.Sprintf("no node is left with revision %d: their workers crashed", rev)
	case 1:
		return fmt.Sprintf("node %s: %s", ids[0], crashed(rev))
	}
	return fmt.Sprintf("nodes %s: their workers crashed with revision %d", listOf(ids), rev)
}

// goesBack describes the rollback target after a failure.
func goesBack(to binnacle.Revision) string {
	if to == 0 {
		return "the nodes go back to their own files"
	}
	return fmt.Sprintf("the group goes back to revision %d", to)
}
