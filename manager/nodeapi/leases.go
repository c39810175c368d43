package nodeapi

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership"
)

// leases remembers each node's lease, for listings. The truth is at the node: its polls
// say when its lease ends.
type leases struct {
	mu sync.Mutex // guards by
	by map[binnacle.NodeID]api.LeaseInfo
}

func newLeases() *leases { return &leases{by: map[binnacle.NodeID]api.LeaseInfo{}} }

func (l *leases) set(id binnacle.NodeID, info api.LeaseInfo) {
	if info.Expires.IsZero() {
		return // it holds none: what it held last is worth showing
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.by[id] = info
}

func (l *leases) of(id binnacle.NodeID) *api.LeaseInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	info, ok := l.by[id]
	if !ok {
		return nil
	}
	return &info
}

func (l *leases) forget(id binnacle.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.by, id)
}

// FollowLicense delivers license changes to the nodes through their held polls.
func (a *API) FollowLicense(ctx context.Context) error {
	changed := a.keeper.Changed()
	for {
		select {
		case <-changed:
			changed = a.keeper.Changed()
			nodes := a.registry.Count()
			a.polls.licenseChanged(func(phase float64) time.Duration { return licenseSpread.of(phase, nodes) })
		case <-ctx.Done():
			return nil
		}
	}
}

// A spreading is the window over which a fleet-wide change is delivered. It grows with
// each node, up to a limit.
type spreading struct{ perNode, most time.Duration }

var (
	// licenseSpread keeps a thousand nodes from coming for leases, and back into
	// the gossip, in one moment.
	licenseSpread = spreading{10 * time.Millisecond, 10 * time.Second}
	// planSpread keeps ten thousand from fetching a configuration in one moment. It
	// is about what the answers cost anyway, so that it delays hardly anybody.
	planSpread = spreading{50 * time.Microsecond, time.Second}
)

// phaseMost is the largest phase of a plan, in seconds; see rollout.
const phaseMost = 30

// of returns the delay of a node's answer after a change, within a window that grows
// with the cluster. phase is that of its plan, in seconds.
func (s spreading) of(phase float64, nodes int) time.Duration {
	window := min(time.Duration(nodes)*s.perNode, s.most)
	return time.Duration(math.Mod(math.Abs(phase), phaseMost) / phaseMost * float64(window))
}

// leaseFor gives a node a fresh lease if one is due and it has a seat; token is
// empty otherwise. in is how long its poll may wait before it is to be asked
// again, negative for no bound. A node without a seat is asked with each poll.
func (a *API) leaseFor(n membership.Record, held, now time.Time) (token string, in time.Duration, err error) {
	in = a.keeper.RenewIn(n.ID, held, now)
	if in != 0 || !a.registry.TakeSeat(n.ID, a.keeper.Seats(), now) {
		a.leases.set(n.ID, a.keeper.Held(n.ID, held))
		if in == 0 {
			in = -1
		}
		return "", in, nil
	}
	token, info, _, err := a.keeper.Lease(n.ID, n.KeyFP, held, now)
	if err != nil {
		return "", -1, err
	}
	a.leases.set(n.ID, info)
	return token, 0, nil
}
