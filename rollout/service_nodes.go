package rollout

import (
	"context"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Plan returns what node id of group g should do now. The caller must not change
// what it points to.
func (s *Service) Plan(id binnacle.NodeID, g binnacle.Group) api.Plan {
	p, _ := s.planner.planFor(id, g)
	return p
}

// TaggedPlan is like Plan, and also returns the plan's cached ETag.
func (s *Service) TaggedPlan(id binnacle.NodeID, g binnacle.Group) (p api.Plan, etag string) {
	return s.planner.planFor(id, g)
}

// WatchPlan calls changed whenever the plan of node id of group g may have changed,
// until Stop. changed is called with the service locked: it must return at once, and not
// call the service. Earlier changes are not signaled, so check ETag after WatchPlan
// returns.
func (s *Service) WatchPlan(id binnacle.NodeID, g binnacle.Group, changed func()) *PlanWatch {
	return s.planner.watch(id, g, changed)
}

// GossipChanged signals that the gossip plan may have changed. Run compares it and wakes
// all polls if it did.
func (s *Service) GossipChanged() {
	s.planner.markGossipChanged()
}

// CredentialsChanged wakes the polls of a group whose credential list has changed.
func (s *Service) CredentialsChanged(g binnacle.Group) {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	s.db.wakeGroupLocked(g)
}

// Report records a node's status. Its ledger changes in memory at once, and is stored
// within two seconds. A rollout stores the node's answer together with any decision
// based on it.
func (s *Service) Report(ctx context.Context, id binnacle.NodeID, g binnacle.Group, st api.Status) error {
	return s.ledgers.update(ctx, id, g, st)
}

// Ledger returns a node's desired, attempted, applied and last good revisions, or nil
// for a node that never polled. The caller owns it.
func (s *Service) Ledger(id binnacle.NodeID) *api.Ledger {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	n := s.db.nodes[id]
	if n == nil {
		return nil
	}
	l := &api.Ledger{
		Drain:       n.order.Drain,
		OutOfMemory: n.ledger.OutOfMemory.Reported,
		Attempted:   copyEntry(n.ledger.Attempted),
		Applied:     copyEntry(n.ledger.Applied),
		LastGood:    copyEntry(n.ledger.LastGood),
	}
	if grp := s.db.groups[n.group]; grp != nil {
		if want, _ := grp.desiredFor(id, n); want.Number > 0 {
			l.Desired = &api.LedgerEntry{RevisionRef: want.RevisionRef, Time: want.Since}
		}
	}
	return l
}

// Drain tells a node to stop taking traffic, or to take it again. It is idempotent.
func (s *Service) Drain(ctx context.Context, id binnacle.NodeID, on bool, actor string) error {
	s.db.mu.Lock()
	n := s.db.nodes[id]
	same, group := n != nil && n.order.Drain == on, binnacle.Group("")
	if n != nil {
		group = n.group
	}
	s.db.mu.Unlock()
	if same || n == nil && !on {
		return nil
	}
	if err := s.db.commitOrder(ctx, id, func(o *orderRecord) { o.Drain = on }); err != nil {
		return fmt.Errorf("drain node %s: %w", id, err)
	}
	e := api.Event{Kind: events.NodeDrained, Group: group, Node: id, Actor: actor, Message: string(id) + " was drained: its traffic moves to the other nodes"}
	if !on {
		e.Kind, e.Message = events.NodeUndrained, string(id)+" is accepting traffic again"
	}
	s.db.recordEvent(ctx, e)
	return nil
}

// Draining reports whether the node is told to drain.
func (s *Service) Draining(id binnacle.NodeID) bool {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	n := s.db.nodes[id]
	return n != nil && n.order.Drain
}

// Restart orders one graceful restart of the node's worker, and returns the id
// of the order, which the node will report when it is done.
func (s *Service) Restart(ctx context.Context, id binnacle.NodeID, actor string) (orderID string, err error) {
	orderID = newRestartOrder()
	if err := s.db.commitOrder(ctx, id, func(o *orderRecord) { o.Restart = orderID }); err != nil {
		return "", fmt.Errorf("restart node %s: %w", id, err)
	}
	s.db.mu.Lock()
	group := s.db.nodeLocked(id).group
	s.db.mu.Unlock()
	s.db.recordEvent(ctx, api.Event{Kind: events.NodeRestartOrdered, Group: group, Node: id, Actor: actor, Message: string(id) + " was told to restart: " + orderID})
	return orderID, nil
}

// Forget deletes all records of a node. Its plan watches return ErrForgotten, and
// rollouts stop waiting for it. After an error, harmless records may remain in the
// state.
func (s *Service) Forget(id binnacle.NodeID) error {
	ctx, cancel := context.WithTimeout(state.Urgent(context.Background()), flushEvery*5) // it is part of revoking a node
	defer cancel()
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.db.commit(ctx, "node "+string(id), func(c *change) error {
		if s.db.kv.Leads() {
			c.rememberPreviews(id)
		}
		// The node leaves memory at once, even if the write fails.
		c.forgetLocked(id)
		for _, r := range c.rollouts {
			if r.active() {
				r.forget(id)
			}
		}
		c.ops = append(c.ops, state.OpDelete(orderKey(id)), state.OpDelete(ledgerKey(id)))
		return nil
	})
}
