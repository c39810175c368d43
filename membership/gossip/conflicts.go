package gossip

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Two addresses claim one id if a state folder was copied, but also if a killed member returns at another
// address before its death is known. Only a copy answers at both, so a claim counts once both have answered.
const (
	// claimPings is how often an address may leave a ping unanswered before it counts as silent.
	claimPings = 5
	// recheckProbes is the pause between two checks of a conflict, in probe intervals.
	recheckProbes = 10
	// maxClaims bounds the ids that are checked at once. Gossip repeats a claim that finds no room.
	maxClaims = 64
)

// A claim is a pair of addresses that gossip under one id.
type claim struct {
	id           binnacle.NodeID
	known, other netip.AddrPort
}

// onClaim starts to check a claim, unless its id is being checked. It runs under memberlist's lock.
func (g *Gossip) onClaim(c claim) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, isMember := g.members[c.id]
	if !isMember || !g.started || g.closed || g.claimed[c.id] || len(g.claimed) >= maxClaims {
		return
	}
	g.claimed[c.id] = true
	g.wg.Go(func() {
		g.followClaim(c)
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.claimed, c.id)
	})
}

// followClaim reports a conflict for as long as both addresses answer, and then its end. A node checks
// only once, because a whole fleet must not keep pinging two members.
func (g *Gossip) followClaim(c claim) {
	cause := fmt.Sprintf("both %s and %s gossip under this id: is a state folder shared or copied?", c.known, c.other)
	isReported := false
	for g.answers(c.id, c.known) && g.answers(c.id, c.other) {
		isReported = true
		g.change(c.id, func(*Member) Kind { return Conflict }, cause)
		if !g.opts.Manager || sleep.For(g.ctx, recheckProbes*g.probeInterval) != nil {
			return
		}
	}
	if isReported && g.ctx.Err() == nil {
		g.change(c.id, func(*Member) Kind { return ConflictEnded }, "")
	}
}

// answers reports whether a process with the id answers at an address. Any other process ignores the ping.
func (g *Gossip) answers(id binnacle.NodeID, at netip.AddrPort) bool {
	for range claimPings {
		if g.ctx.Err() != nil {
			return false
		}
		if _, err := g.list.Ping(string(id), net.UDPAddrFromAddrPort(at)); err == nil {
			return true
		}
	}
	return false
}
