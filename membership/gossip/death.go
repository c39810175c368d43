package gossip

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A reported death is confirmed before it counts. With packet loss, a suspect's
// refutation does not reach everyone in time. At 30 % loss, about eight of fifty
// members a minute are wrongly declared dead by someone. A live member refutes that
// as soon as it hears of it. So it stays suspect for graceProbes longer, and we
// contact it meanwhile.
const (
	// graceProbes is that grace period, in probe intervals.
	graceProbes = 3
	// callers is how many such members are contacted at once, and maxCalls how many
	// may queue. In a mass failure the rest are skipped, which is harmless.
	callers  = 4
	maxCalls = 16
)

// onLeave handles a member that left or was declared dead. It runs under
// memberlist's lock.
func (g *Gossip) onLeave(id binnacle.NodeID) {
	g.change(id, func(m *Member) Kind {
		now := time.Now()
		switch {
		case m.Meta.Leaving:
			m.State, m.Since, m.declaredDead = Left, now, time.Time{}
		case m.State != Dead:
			if m.State != Suspect {
				m.Since = now
			}
			m.State, m.declaredDead = Suspect, now
			select {
			case g.calls <- m.Gossip:
			default:
			}
		}
		return m.State
	}, "other members report it as dead")
}

// confirmDeaths contacts members that were declared dead, so that they can refute it.
func (g *Gossip) confirmDeaths() {
	for {
		select {
		case a := <-g.calls:
			g.join(a)
		case <-g.ctx.Done():
			return
		}
	}
}

// deliver passes events to OnEvent. It also expires old suspicions, because
// memberlist does not report every refutation.
func (g *Gossip) deliver() {
	tick := sleep.NextTick(g.probeInterval)
	for {
		select {
		case <-g.queue.wake:
			for _, e := range g.queue.drain() {
				g.count.event(e.Kind).Inc()
				if g.opts.OnEvent != nil {
					g.opts.OnEvent(e)
				}
			}
		case now := <-tick:
			tick = sleep.NextTick(g.probeInterval)
			g.tidy(now)
		case <-g.ctx.Done():
			return
		}
	}
}

// forgetMembers is how long a dead or departed member stays listed.
const forgetMembers = 24 * time.Hour

func (g *Gossip) tidy(now time.Time) {
	g.mu.Lock()
	life := suspicionTimeout(len(g.members) + 1)
	var cleared, dead []binnacle.NodeID
	var blocked []Member
	for id, m := range g.members {
		switch {
		case !m.declaredDead.IsZero():
			if now.Sub(m.declaredDead) >= graceProbes*g.probeInterval {
				dead = append(dead, id)
			}
		case m.State == Suspect && now.Sub(m.Since) > life:
			cleared = append(cleared, id)
		case (m.State == Dead || m.State == Left) && now.Sub(m.Since) > forgetMembers:
			delete(g.members, id)
		case m.State == Alive && m.Meta.udpBlocked && now.Sub(m.UDPBlocked) >= udpRepeatEvery:
			blocked = append(blocked, m)
		}
	}
	g.mu.Unlock()
	for _, id := range cleared {
		g.clearSuspicion(id)
	}
	for _, id := range dead {
		g.markDead(id)
	}
	for _, m := range blocked {
		g.onUDPFlag(m)
	}
}

// markDead marks a member as dead when its grace period ends without a refutation.
func (g *Gossip) markDead(id binnacle.NodeID) {
	g.change(id, func(m *Member) Kind {
		if !m.declaredDead.IsZero() {
			m.State, m.Since, m.declaredDead = Dead, time.Now(), time.Time{}
		}
		return m.State
	}, "")
}

// suspicionTimeout is a little more than memberlist's longest suspicion timeout for n
// members. The LAN profile uses 4 × log10(n) seconds, and up to six times that
// without confirmations.
func suspicionTimeout(n int) time.Duration {
	scale := math.Max(1, math.Log10(math.Max(1, float64(n))))
	return time.Duration(scale*24*float64(time.Second)) + 5*time.Second
}
