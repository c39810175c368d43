package gossip

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/binnacle-project/binnacle"
)

// hooks implements memberlist's delegates. Many run under its lock, so each only
// queues an event and returns.
type hooks struct{ g *Gossip }

// NodeMeta gives the newest sealed metadata.
func (h *hooks) NodeMeta(int) []byte { return *h.g.sealed.Load() }

// Nothing but membership is gossiped: no messages, no broadcasts, no state.

func (h *hooks) NotifyMsg([]byte) {}

func (h *hooks) GetBroadcasts(_, _ int) [][]byte { return nil }

func (h *hooks) LocalState(bool) []byte { return nil }

func (h *hooks) MergeRemoteState([]byte, bool) {}

// NotifyAlive rejects records that do not prove membership. The gossip key alone is
// not enough.
func (h *hooks) NotifyAlive(n *memberlist.Node) error {
	g := h.g
	rec, err := g.verify.open(n.Meta)
	if err != nil {
		g.count.refused("certificate").Inc()
		return err
	}
	switch seen := addressOf(n); {
	case string(rec.id) != n.Name:
		g.count.refused("name").Inc()
		return fmt.Errorf("it presents the metadata of %s", rec.id)
	case rec.gossip != seen:
		g.count.refused("address").Inc()
		return fmt.Errorf("its key signed the address %s, the record says %s", rec.gossip, seen)
	}
	if g.opts.Allow == nil || rec.id == g.opts.Identity.ID || rec.manager() {
		return nil
	}
	if err := g.opts.Allow(rec.id, rec.key); err != nil {
		g.count.refused("not_allowed").Inc()
		return err
	}
	return nil
}

// NotifyJoin is called for a member that was unknown, dead or left.
func (h *hooks) NotifyJoin(n *memberlist.Node) { h.g.onAlive(n) }

// NotifyUpdate is called for new metadata.
func (h *hooks) NotifyUpdate(n *memberlist.Node) { h.g.onAlive(n) }

// NotifyLeave is called for a member that left or died. Its last metadata says
// which.
func (h *hooks) NotifyLeave(n *memberlist.Node) { h.g.onLeave(binnacle.NodeID(n.Name)) }

// NotifyConflict is called when two addresses claim one id.
func (h *hooks) NotifyConflict(existing, other *memberlist.Node) {
	h.g.onClaim(claim{binnacle.NodeID(existing.Name), addressOf(existing), addressOf(other)})
}

func addressOf(n *memberlist.Node) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(addr.Unmap(), n.Port)
}

// AckPayload adds nothing to acknowledgments.
func (h *hooks) AckPayload() []byte { return nil }

// NotifyPingComplete is called for each direct answer over UDP, which clears
// suspicions.
func (h *hooks) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	g, id := h.g, binnacle.NodeID(n.Name)
	g.mu.Lock()
	m := g.members[id]
	g.mu.Unlock()
	if m.State == Suspect {
		g.clearSuspicion(id)
	}
	g.udpAnswered(m)
}
