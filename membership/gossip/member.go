package gossip

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/binnacle-project/binnacle"
)

// Kind is the type of a gossip event, or a member's state.
type Kind string

// The kinds of gossip events.
const (
	Alive   Kind = "alive"
	Suspect Kind = "suspect"
	Dead    Kind = "dead"
	Left    Kind = "left"
	// UDPBlocked says that the member answers over TCP only, and
	// UDPOpen that it answers over UDP again.
	UDPBlocked Kind = "udp_blocked"
	UDPOpen    Kind = "udp_open"
	// Conflict means that processes at two addresses answer under the member's ID, and
	// ConflictEnded that one of them has fallen silent.
	Conflict      Kind = "conflict"
	ConflictEnded Kind = "conflict_ended"
)

// Event is a hint about one member.
type Event struct {
	Kind   Kind
	Member Member
	At     time.Time
	// Cause is a sentence for people, empty when the kind says it all.
	Cause string
}

// Member is another member of the gossip, as this one sees it.
type Member struct {
	ID      binnacle.NodeID
	Manager bool
	// Gossip is its signed gossip address.
	Gossip netip.AddrPort
	Meta   Metadata
	// State is Alive, Suspect, Dead or Left.
	State Kind
	Since time.Time
	// UDPBlocked is when it was last found to answer over TCP only, zero if
	// UDP works.
	UDPBlocked time.Time

	declaredDead time.Time // when others declared it dead; not yet confirmed
}

// Members returns all other members in any state, ordered by ID. The caller owns the
// slice.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.SortedFunc(maps.Values(g.members), func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
}

// onAlive applies a record that NotifyAlive has accepted.
func (g *Gossip) onAlive(n *memberlist.Node) {
	rec, err := g.verify.open(n.Meta)
	if err != nil || rec.id == g.opts.Identity.ID {
		return
	}
	g.peers.seen(rec.id, rec.gossip, time.Now()) // first, so that Close saves every member that was listed
	g.mu.Lock()
	m, known := g.members[rec.id]
	if !known || m.State != Alive {
		m.State, m.Since = Alive, time.Now()
	}
	was := m.Meta.udpBlocked
	m.ID, m.Manager, m.Gossip, m.Meta = rec.id, rec.manager(), rec.gossip, rec.meta
	m.declaredDead = time.Time{}
	g.members[rec.id] = m
	g.mu.Unlock()
	g.queue.put(Event{Kind: Alive, Member: m, At: time.Now()})
	if m.Meta.udpBlocked != was {
		g.onUDPFlag(m)
	}
}

// onProbeFailed handles a member that answered no probe.
func (g *Gossip) onProbeFailed(id binnacle.NodeID) {
	g.change(id, func(m *Member) Kind {
		if m.State == Alive {
			m.State, m.Since = Suspect, time.Now()
		}
		return m.State
	}, "it did not respond to probes")
}

// clearSuspicion ends the suspicion of a member that answered.
func (g *Gossip) clearSuspicion(id binnacle.NodeID) {
	g.change(id, func(m *Member) Kind {
		if m.State == Suspect && m.declaredDead.IsZero() {
			m.State, m.Since = Alive, time.Now()
		}
		return m.State
	}, "")
}

// change applies f to a known member and queues the event that f returns.
func (g *Gossip) change(id binnacle.NodeID, f func(*Member) Kind, cause string) {
	g.mu.Lock()
	m, ok := g.members[id]
	if !ok {
		g.mu.Unlock()
		return
	}
	kind := f(&m)
	g.members[id] = m
	g.mu.Unlock()
	if m.State == Left {
		g.peers.remove(id)
	}
	g.queue.put(Event{Kind: kind, Member: m, At: time.Now(), Cause: cause})
}
