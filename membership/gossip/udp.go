package gossip

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// Blocked UDP is easy to miss, because memberlist falls back to TCP and only logs
// it. In a large cluster, the manager probes each member only every few minutes. But
// the member notices within seconds, because all its own probes fail over UDP. It
// then sets a flag in its metadata and tells a manager over TCP.

// udpStreak is how many different members in a row must answer only over TCP before
// this member blames its own UDP.
const udpStreak = 3

const causeUDPBlocked = "it responds over TCP but not over UDP: allow UDP on the gossip port in both directions"

// udpBlocked is called when a member answered over TCP but not over UDP.
func (g *Gossip) udpBlocked(id binnacle.NodeID) {
	g.clearSuspicion(id)
	g.mu.Lock()
	g.tcpOnly[id] = true
	own := len(g.tcpOnly) >= udpStreak
	g.mu.Unlock()
	if own {
		g.setOwnUDP(true)
		return
	}
	g.change(id, func(m *Member) Kind { m.UDPBlocked = time.Now(); return UDPBlocked }, causeUDPBlocked)
}

// udpAnswered is called when a member answered over UDP.
func (g *Gossip) udpAnswered(m Member) {
	g.mu.Lock()
	clear(g.tcpOnly)
	own := g.ownUDPBlocked
	g.mu.Unlock()
	if own {
		g.setOwnUDP(false)
	}
	if !m.UDPBlocked.IsZero() && !m.Meta.udpBlocked {
		g.change(m.ID, func(m *Member) Kind { m.UDPBlocked = time.Time{}; return UDPOpen }, "")
	}
}

// onUDPFlag handles a change in a member's own udpBlocked flag.
func (g *Gossip) onUDPFlag(m Member) {
	g.change(m.ID, func(m *Member) Kind {
		if m.Meta.udpBlocked {
			m.UDPBlocked = time.Now()
			return UDPBlocked
		}
		m.UDPBlocked = time.Time{}
		return UDPOpen
	}, causeUDPBlocked)
}

// udpRepeatEvery is how often the event for a member's blocked UDP is repeated, so
// that the condition does not expire.
const udpRepeatEvery = time.Minute

// setOwnUDP records and announces whether this member's UDP is blocked. It clears
// the members that it had blamed.
func (g *Gossip) setOwnUDP(blocked bool) {
	g.mu.Lock()
	if g.ownUDPBlocked == blocked {
		g.mu.Unlock()
		return
	}
	g.ownUDPBlocked = blocked
	var blamed []binnacle.NodeID
	for id := range g.tcpOnly {
		blamed = append(blamed, id)
	}
	g.mu.Unlock()
	if blocked {
		g.log.Warn("gossip works over TCP but not over UDP, which slows it down: allow UDP on the gossip port in both directions", "address", g.self)
	} else {
		g.log.Info("gossip works over UDP again", "address", g.self)
	}
	for _, id := range blamed {
		g.change(id, func(m *Member) Kind { m.UDPBlocked = time.Time{}; return UDPOpen }, "")
	}
	if err := g.reseal(); err != nil {
		g.log.Error("gossip cannot report its UDP state", "err", err) // the same fields were sealed before
		return
	}
	g.announceSoon()
}

// UDPBlocked reports whether this member believes that its own UDP is blocked.
func (g *Gossip) UDPBlocked() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ownUDPBlocked
}

// syncWithManagers exchanges state with the live managers, over TCP.
func (g *Gossip) syncWithManagers() {
	for _, m := range g.Members() {
		if m.Manager && m.State == Alive {
			g.join(m.Gossip)
		}
	}
}
