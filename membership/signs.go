package membership

import (
	"context"
	"encoding/base64"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// Reported is Accept for a status without a sequence number.
func (r *Registry) Reported(ctx context.Context, id binnacle.NodeID, st api.Status) error {
	_, err := r.Accept(ctx, id, Report{Status: st})
	return err
}

// Accept records a node's status. It returns false if a newer one is already known. At
// the leader, a node's departure is durable when Accept returns. An invalid status
// yields an *api.Problem.
func (r *Registry) Accept(ctx context.Context, id binnacle.NodeID, rep Report) (newest bool, err error) {
	st := rep.Status
	if err := checkReported(st.Address, st.GossipAddress, st.Version); err != nil {
		return false, err
	}
	now := time.Now()
	known := r.sign(id, func(n *node) {
		order, _ := rep.compare(n.contact.report)
		if newest = order >= 0; newest {
			counts := rep.bounded()
			if other := n.outlives(counts, now); other != nil {
				counts, newest = other, false
			}
			n.contact.report, n.contact.reported, n.contact.reportedAt = counts, now, ""
			r.tracker.reportedLocked(n, counts.Status, now)
			r.tracker.shareLocked(n)
		}
	})
	if !known {
		return false, errNoNode(id)
	}
	if st.Leaving {
		err = r.reconciler.reconcileTouched(ctx)
	}
	return newest, err
}

// SetGossip records a liveness hint from gossip. Hints about members that are no nodes
// of the registry, such as managers, are passed over.
func (r *Registry) SetGossip(e gossip.Event) {
	r.sign(e.Member.ID, func(n *node) {
		s := &n.signs
		switch e.Kind {
		case gossip.UDPBlocked:
			if s.UDPBlocked.IsZero() || e.At.Sub(s.UDPBlocked) >= r.o.Periods.UDPBlockedFor {
				s.UDPBlockedSince = e.At
			}
			s.UDPBlocked = e.At
		case gossip.UDPOpen:
			s.UDPBlocked = time.Time{}
		case gossip.Conflict:
			s.Conflict, s.ConflictCause = e.At, e.Cause
		case gossip.ConflictEnded:
			s.Conflict, s.ConflictCause = time.Time{}, ""
		default:
			if e.Kind != gossip.Alive && e.Member.Gossip.String() == n.gossipAddressBefore {
				n.forgetGossip(e.At)
				return
			}
			n.gossiped = e.Member.Meta
			// The newest word counts; an alive that repeats one does not move
			// its time.
			if e.Kind != s.Gossip || e.Kind != gossip.Alive {
				s.Gossip, s.GossipAt = e.Kind, e.At
			}
			if e.Kind == gossip.Dead {
				for _, p := range n.polls {
					p.ask()
				}
			}
		}
	})
}

// moveGossip notes that the node leaves its gossip address. The death of that address is not its own.
func (n *node) moveGossip(now time.Time) {
	n.gossipAddressBefore = n.gossipAddress
	if n.signs.Gossip != gossip.Alive {
		n.forgetGossip(now)
	}
}

// forgetGossip drops what gossip has said of a former address. The node then has Periods.GossipGrace to
// appear at its new one.
func (n *node) forgetGossip(now time.Time) {
	s := &n.signs
	s.Gossip, s.GossipAt = "", now
	s.GossipWrong, s.GossipWrongSince = time.Time{}, time.Time{}
}

// recordContact records an authenticated contact with the node, and revives it if it was lost
// or had left.
func (n *node) recordContact(now time.Time, p Periods) {
	s := &n.signs
	if v := lifeOf(*s, now, p); v.State != api.Alive && v.State != api.Suspect {
		s.AliveSince = now
	}
	// Gossip was wrong about a death if the polls did not agree with it then: a
	// node that died and came back is no contradiction.
	if s.Gossip == gossip.Dead && !now.Before(s.GossipAt) && s.PollBroken.IsZero() && s.LeftAt.IsZero() && now.Sub(s.LastPoll) < p.PollWithin {
		if !hintsWrong(*s, now, p) {
			s.GossipWrongSince = now
		}
		s.GossipWrong = now
	}
	s.LastPoll = now
	s.LeftAt, s.PollBroken, s.LeaseEnded = time.Time{}, time.Time{}, time.Time{}
	s.LostBefore, s.DownBefore = time.Time{}, time.Time{}
}

// applyStatus copies the fields of a status other than the signs of life.
func (n *node) applyStatus(st api.Status, now time.Time) {
	address, gossip := reachable(st.Address, n.peer), reachable(st.GossipAddress, n.peer)
	if n.serving != st.Serving || n.address != address || n.gossipAddress != gossip || n.versionName != st.Version {
		n.dirty = true
	}
	n.gossipKey = st.GossipKeyID
	if n.address != address {
		n.forgetReach()
		n.addressBefore = n.address
	}
	if gossip != "" && n.gossipAddress != "" && gossip != n.gossipAddress {
		n.moveGossip(now)
	}
	n.serving, n.address, n.gossipAddress, n.versionName = st.Serving, address, gossip, st.Version
	if st.Draining != !n.signs.DrainingSince.IsZero() {
		n.dirty = true
		n.signs.DrainingSince = time.Time{}
		if st.Draining {
			n.signs.DrainingSince = now
		}
	}
}

func encodeCert(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
