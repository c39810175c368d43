package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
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

// reach holds the results of probing a node's listener.
type reach struct {
	trying  bool
	tried   time.Time
	reached bool // a probe of this address has succeeded
}

// forgetReach resets the probe results after a node's address changes.
func (n *node) forgetReach() {
	n.reach.reached, n.reach.tried = false, time.Time{}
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
func (r *Registry) reachNodes(ctx context.Context, now time.Time) {
	if r.o.Reach == nil {
		return
	}
	var targets []target
	r.mu.Lock()
	for id, n := range r.nodes {
		if r.reaching+len(targets) >= maxReaching {
			break
		}
		if n.wantsReach(now, r.o.Periods) {
			n.reach.trying = true
			targets = append(targets, target{id, n.address, n.peer})
		}
	}
	r.reaching += len(targets)
	r.mu.Unlock()
	for _, t := range targets {
		r.tries.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, reachTimeout)
			defer cancel()
			r.recordReach(t, r.o.Reach(ctx, t.address, t.peer))
		})
	}
}

func (r *Registry) recordReach(t target, err error) {
	now := time.Now()
	r.mu.Lock()
	r.reaching--
	r.mu.Unlock()
	r.sign(t.id, func(n *node) {
		n.reach.trying = false
		if n.address != t.address {
			return // it moved meanwhile
		}
		n.reach.tried = now
		r.shareLocked(n)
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
