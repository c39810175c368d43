package membership

import (
	"net/netip"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// tracker turns enrollments, polls and reports into signs of life, and numbers them for
// the other managers. The caller of a Locked method holds table.mu.
type tracker struct {
	table     *nodeTable
	store     *state.Store
	periods   Periods
	seats     seatRule
	gossipOff bool

	contacts uint64 // the sequence number of the newest contact; table.mu guards it
}

// provedLocked records an authenticated contact. A node whose seat was released takes
// one again.
func (t *tracker) provedLocked(n *node, now time.Time) {
	if !t.store.Leads() && isPresent(n.observed) { // if anybody was away, it was this follower
		since := n.signs.AliveSince
		n.recordContact(now, t.periods)
		n.signs.AliveSince = since
		return
	}
	if !t.seats.holds(n, now) {
		n.seatSince, n.dirty = now, true
	}
	n.recordContact(now, t.periods)
}

// polledLocked takes a poll, at whichever manager, as a sign of life.
func (t *tracker) polledLocked(n *node, peer netip.Addr, at time.Time) {
	switch {
	case !n.signs.LeaseEnded.IsZero():
		n.signs.LastPoll, n.signs.PollBroken = at, time.Time{}
	case at.Sub(n.signs.LeftAt) >= lingering:
		t.provedLocked(n, at)
	}
	n.peer, n.joined, n.contact.polled = peer, true, at
}

// reportedLocked applies a status received by any manager.
func (t *tracker) reportedLocked(n *node, st api.Status, now time.Time) {
	ended := n.signs.LeaseEnded
	switch {
	case st.Leaving:
		n.signs.LastPoll = now
		if n.signs.LeftAt.IsZero() {
			n.signs.LeftAt = now
		}
	case st.LeaseEnded:
		if ended.IsZero() {
			ended = now
		}
		t.provedLocked(n, now)
		n.signs.LeaseEnded = ended
	default:
		t.provedLocked(n, now)
	}
	n.dirty = n.dirty || ended != n.signs.LeaseEnded
	n.applyStatus(st, now)
	t.table.processes.set(n, st.Process)
	n.signs.GossipExpected = n.gossipAddress != "" && !t.gossipOff
}

// markEnrolled records an enrollment.
func (t *tracker) markEnrolled(rec Record, peer netip.Addr, now time.Time) {
	t.table.sign(rec.ID, func(n *node) {
		t.provedLocked(n, now)
		n.peer = peer
		if n.address != rec.Address {
			n.forgetReach()
		}
		n.address, n.gossipAddress, n.versionName = rec.Address, rec.GossipAddress, rec.Version
		n.dirty = true
	})
	t.table.announceChange()
}

// shareLocked marks the node's contact to be sent to other managers.
func (t *tracker) shareLocked(n *node) {
	t.contacts++
	n.contact.sequence = t.contacts
}
