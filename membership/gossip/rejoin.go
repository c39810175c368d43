package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// memberlist does not heal a partition, and forgets the other side after 30 s. So
// each member keeps trying to join the peers that it misses.
const (
	// rejoinEvery is the time between rounds, plus up to a quarter of jitter. A
	// round costs nothing while no peer is missing.
	rejoinEvery = 10 * time.Second
	// aloneFaster speeds up the rounds by this factor while the member has no peers.
	aloneFaster = 5
	// maxJoins is how many addresses one round tries.
	maxJoins = 4
	// settleRounds is how many initial rounds also join a live member. After a
	// crash, peers refuse a member's new address for a while, without telling it.
	settleRounds = 5
)

func (g *Gossip) rejoin() {
	for round := 0; ; round++ {
		g.joinRound(g.ctx, round < settleRounds)
		g.refreshPeers()
		g.peers.saveIfDue(time.Now())
		wait := g.opts.rejoin
		if g.alone() {
			wait /= aloneFaster
		}
		wait += rand.N(wait / 4)
		if sleep.For(g.ctx, wait) != nil {
			return
		}
	}
}

// joinRound joins the addresses from joinTargets in parallel and waits for them. If
// settling is true, it includes one live member.
func (g *Gossip) joinRound(ctx context.Context, settling bool) {
	var seeds []netip.AddrPort
	if !g.knowsManager() {
		seeds = g.resolveSeeds(ctx)
	}
	members := g.Members()
	targets := joinTargets(seeds, members, g.peers.list(), g.self, maxJoins, rand.Perm)
	if living := slices.DeleteFunc(members, func(m Member) bool { return m.State != Alive }); settling && len(living) > 0 {
		targets = append(targets, living[rand.N(len(living))].Gossip)
	}
	var wg sync.WaitGroup
	for _, a := range targets {
		wg.Go(func() { g.join(a) })
	}
	wg.Wait()
}

// join exchanges the full state with the member at a, over TCP.
func (g *Gossip) join(a netip.AddrPort) {
	if _, err := g.list.Join([]string{a.String()}); err != nil {
		g.count.joinFailures.Inc()
		g.log.Debug("gossip join failed", "address", a, "err", err)
		return
	}
	g.count.joins.Inc()
}

// joinTargets chooses at most limit addresses to join. Seeds come first if no
// manager is alive. Missing members and saved peers follow, shuffled by perm. It
// skips itself and members that are alive or have left.
func joinTargets(seeds []netip.AddrPort, members []Member, peers []peer, self netip.AddrPort, limit int, perm func(int) []int) []netip.AddrPort {
	skip := map[netip.AddrPort]bool{self: true}
	gone := map[binnacle.NodeID]bool{}
	var missing []netip.AddrPort
	for _, m := range members {
		switch m.State {
		case Alive, Suspect:
			skip[m.Gossip] = true
			gone[m.ID] = true
		case Left:
			gone[m.ID] = true
		case Dead:
			missing = append(missing, m.Gossip)
		}
	}
	for _, p := range peers {
		if !gone[p.ID] {
			missing = append(missing, p.Addr)
		}
	}
	shuffled := make([]netip.AddrPort, len(missing))
	for i, j := range perm(len(missing)) {
		shuffled[i] = missing[j]
	}
	var out []netip.AddrPort
	for _, a := range slices.Concat(seeds, shuffled) {
		if len(out) == limit {
			break
		}
		if !skip[a] {
			skip[a] = true
			out = append(out, a)
		}
	}
	return out
}

// resolveSeeds returns the addresses of the seeds. A name that does not resolve
// is passed over; the next round asks again.
func (g *Gossip) resolveSeeds(ctx context.Context) []netip.AddrPort {
	if g.opts.Seeds == nil {
		return nil
	}
	var out []netip.AddrPort
	for _, s := range g.opts.Seeds() {
		host, port, err := splitHostPort(s)
		if err != nil {
			g.log.Warn("gossip seed is not host:port", "seed", s, "err", err)
			continue
		}
		ips, err := resolve(ctx, host)
		if err != nil {
			g.log.Debug("gossip seed does not resolve", "seed", s, "err", err)
			continue
		}
		for _, ip := range ips {
			out = append(out, netip.AddrPortFrom(ip, port))
		}
	}
	return out
}

// refreshPeers refreshes the saved entries of live peers.
func (g *Gossip) refreshPeers() {
	for _, m := range g.Members() {
		if m.State == Alive {
			g.peers.refresh(m.ID, m.Gossip, time.Now())
		}
	}
}

// knowsManager reports whether a manager is alive, in which case seeds are not
// needed.
func (g *Gossip) knowsManager() bool {
	return slices.ContainsFunc(g.Members(), func(m Member) bool { return m.Manager && m.State == Alive })
}

func (g *Gossip) alone() bool {
	return !slices.ContainsFunc(g.Members(), func(m Member) bool { return m.State == Alive })
}
