package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle"
)

// After a broken poll, the manager probes the node's listener. A killed gateway's
// machine refuses the connection at once, while a live gateway accepts it. A refusal
// counts only if an earlier probe succeeded, because a firewall may refuse them all.

const (
	// reachTimeout bounds one attempt to connect.
	reachTimeout = time.Second
	// reachAgain is the time between attempts while a poll is broken.
	reachAgain = time.Second
	// maxReaching limits concurrent connection probes. The others wait for the next
	// pass.
	maxReaching = 64
)

// prober runs the connection probes.
type prober struct {
	table   *nodeTable
	tracker *tracker
	periods Periods
	reach   func(ctx context.Context, address string, peer netip.Addr) error // may be nil

	probes   sync.WaitGroup
	reaching int // probes under way; table.mu guards it
}

// reach holds the results of probing a node's listener.
type reach struct {
	trying  bool
	tried   time.Time
	reached bool // a probe of this address has succeeded

	// These concern a node that has left or was revoked.
	openSince time.Time // since when all probes have succeeded
	gone      bool      // one has failed since it was revoked
	// called is the last call of a revoked node, and returned its first after a pause.
	called, returned time.Time
	// storedPeer is the machine that it had called from before this manager started.
	storedPeer netip.Addr
}

// lastPeer returns the machine that a node has last called from, if any manager has noted that.
func (n *node) lastPeer() netip.Addr { return cmp.Or(n.peer, n.rec.RevokedPeer, n.reach.storedPeer) }

// forgetReach resets the probe results after a node's address changes.
func (n *node) forgetReach() {
	n.reach.reached, n.reach.tried, n.reach.openSince = false, time.Time{}, time.Time{}
	n.signs.Refused, n.signs.Answered = time.Time{}, time.Time{}
}

// wantsReach reports whether a connection probe is due: once for a new address, and
// repeatedly while the node's poll is broken.
func (n *node) wantsReach(now time.Time, p Periods) bool {
	switch {
	case !n.serving || n.reach.trying || !n.peer.IsValid() || !n.rec.Revoked.IsZero() || n.contact.polledAt != "":
		return false
	case n.reach.tried.IsZero():
		return true
	}
	return !n.signs.PollBroken.IsZero() && now.Sub(n.reach.tried) >= reachAgain && isPresent(lifeOf(n.signs, now, p).State)
}

// target is a node that the manager connects to.
type target struct {
	id      binnacle.NodeID
	address string
	peer    netip.Addr
}

// reachNodes starts the connection probes that are due, without waiting for them. Any
// beyond maxReaching wait for the next pass.
func (p *prober) reachNodes(ctx context.Context, now time.Time) {
	if p.reach == nil {
		return
	}
	var targets []target
	p.table.mu.Lock()
	for id, n := range p.table.nodes {
		if p.reaching+len(targets) >= maxReaching {
			break
		}
		if n.wantsReach(now, p.periods) || n.wantsDepartedReach(now) {
			n.reach.trying = true
			targets = append(targets, target{id, n.address, n.lastPeer()})
		}
	}
	p.reaching += len(targets)
	p.table.mu.Unlock()
	for _, t := range targets {
		p.probes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, reachTimeout)
			defer cancel()
			p.recordReach(t, p.reach(ctx, t.address, t.peer))
		})
	}
}

func (p *prober) recordReach(t target, err error) {
	now := time.Now()
	p.table.mu.Lock()
	p.reaching--
	p.table.mu.Unlock()
	p.table.sign(t.id, func(n *node) {
		n.reach.trying = false
		if n.address != t.address {
			return // it moved meanwhile
		}
		n.reach.tried = now
		if !n.departure(now).IsZero() {
			n.recordDepartedReach(now, err == nil)
			return
		}
		p.tracker.shareLocked(n)
		switch {
		case err == nil:
			n.reach.reached = true
			n.signs.Answered = now
		case errors.Is(err, syscall.ECONNREFUSED) && n.reach.reached:
			n.signs.Refused = now
		}
	})
}

// Reach opens and closes a connection to a node's reported address. peer is the
// machine that reported it.
//
// A node's word does not send the manager just anywhere: link-local addresses,
// where clouds keep their metadata, are left alone, and so is this machine, unless
// the node speaks from it.
func Reach(ctx context.Context, address string, peer netip.Addr) error {
	d := net.Dialer{KeepAlive: -1, ControlContext: func(_ context.Context, _, to string, _ syscall.RawConn) error {
		ip, err := netip.ParseAddrPort(to)
		if err != nil {
			return err
		}
		return mayReach(ip.Addr(), peer)
	}}
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

func mayReach(to, peer netip.Addr) error {
	to, peer = to.Unmap(), peer.Unmap()
	if !to.IsGlobalUnicast() && !(to.IsLoopback() && peer.IsLoopback()) {
		return fmt.Errorf("%s is not an address at which a node of %s can serve others", to, peer)
	}
	return nil
}
