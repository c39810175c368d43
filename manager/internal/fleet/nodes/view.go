package nodes

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
)

// View joins what the parts of a manager know about each node.
type View struct {
	Senders  *senders.Service // may be nil
	Registry *membership.Registry
	Keeper   *licensing.Keeper
	Rollout  *rollout.Service
	Metrics  *metrics.Store
	Activity *activity.Aggregator
	Lease    func(binnacle.NodeID) *api.LeaseInfo
}

// All returns managed nodes with their lease, ledger and activity, and after
// them the unmanaged senders.
func (v View) All(now time.Time, window time.Duration) []api.Node {
	return v.all(now, v.Activity.Nodes(window))
}

// WithoutActivity is All without the activity of the nodes, which is the costliest part.
func (v View) WithoutActivity(now time.Time) []api.Node { return v.all(now, nil) }

func (v View) all(now time.Time, act map[binnacle.NodeID]*api.Activity) []api.Node {
	nodes := v.Registry.Nodes(now)
	over := v.Registry.OverSeats(v.Keeper.Seats(), now)
	for i := range nodes {
		v.complete(&nodes[i], act[nodes[i].ID])
		showLease(&nodes[i], over, now)
	}
	nodes = append(nodes, v.unmanaged(now, act)...)
	v.showSeries(nodes)
	return nodes
}

// Gateways returns the nodes of All without leases, ledgers and activity. It needs only Registry, Senders and Activity.
func (v View) Gateways(now time.Time) []api.Node {
	return append(v.Registry.Nodes(now), v.unmanaged(now, nil)...)
}

// States counts the nodes of All by their state. It needs only Registry, Senders and Activity.
func (v View) States(now time.Time) map[api.NodeState]int {
	counts := map[api.NodeState]int{}
	for _, n := range v.Gateways(now) {
		counts[n.State]++
	}
	return counts
}

// Get is All for one node.
func (v View) Get(id binnacle.NodeID, now time.Time, window time.Duration) (api.Node, bool) {
	act := v.Activity.Nodes(window)
	if n, ok := v.Registry.Get(id, now); ok {
		v.complete(&n, act[id])
		showLease(&n, v.Registry.OverSeats(v.Keeper.Seats(), now), now)
		return v.withSeries(n), true
	}
	for _, n := range v.unmanaged(now, act) {
		if n.ID == id {
			return v.withSeries(n), true
		}
	}
	return api.Node{}, false
}

// showSeries says who uses how much of the limits of series.
func (v View) showSeries(nodes []api.Node) {
	type sender struct {
		managed  bool
		instance string
	}
	of := map[sender]metrics.Sender{}
	for _, s := range v.Metrics.Senders() {
		of[sender{s.Managed, s.Instance}] = s
	}
	for i := range nodes {
		n := &nodes[i]
		s, ok := of[sender{n.Managed, string(n.ID)}]
		if !ok {
			continue
		}
		n.Series, n.SeriesLimit = s.Series, s.Limit
		if s.Series >= s.Limit {
			n.Conditions = append(n.Conditions, api.Condition{
				Kind: api.CondSeriesLimit, Since: time.Now().UTC(), Cause: fmt.Sprintf("it has reached its limit of %d metric series; new series are rejected", s.Series),
			})
		}
	}
}

func (v View) withSeries(n api.Node) api.Node {
	one := []api.Node{n}
	v.showSeries(one)
	return one[0]
}

// unmanaged returns the gateways that only send telemetry.
func (v View) unmanaged(now time.Time, act map[binnacle.NodeID]*api.Activity) []api.Node {
	all := v.Senders.WithoutReplaced(v.Senders.Complete(v.Activity.Unmanaged()))
	nodes := slices.Grow([]api.Node(nil), len(all))
	directory := sync.OnceValue(v.Senders.Directory)
	for _, s := range all {
		if !s.Gateway {
			continue // sends telemetry, but is no gateway
		}
		n := api.Node{
			ID: s.ID, Name: string(s.ID), Group: s.Group, Version: s.Version, State: api.Alive,
			Conditions: []api.Condition{}, Activity: act[s.ID], Address: s.Peer, LastPoll: s.LastSeen,
		}
		n.Service = directory().NameIn(s.Group, s.Service)
		if now.Sub(s.LastSeen) > v.Senders.SilentAfter(s.ID) {
			n.State, n.StateSince, n.StateCause = api.Down, s.LastSeen, "no telemetry since then"
		}
		n.Phase = api.NodePhase(n.State)
		n.PhaseSince = n.StateSince
		n.PhaseCause = n.StateCause
		nodes = append(nodes, n)
	}
	return nodes
}

// complete fills in what the registry does not know.
func (v View) complete(n *api.Node, act *api.Activity) {
	n.Lease = v.Lease(n.ID)
	n.Ledger = v.Rollout.Ledger(n.ID)
	n.Activity = act
	if c := drifted(n.Ledger); c != nil && n.State == api.Alive {
		n.Conditions = append(n.Conditions, *c)
	}
	if n.Conditions == nil {
		n.Conditions = []api.Condition{}
	}
	membership.ApplyLedger(n)
}

// driftAfter is how long a node may take to confirm before it counts as drifted.
const driftAfter = time.Minute

// drifted compares what a node should run with what it runs.
func drifted(l *api.Ledger) *api.Condition {
	if l == nil || l.Desired == nil || l.Desired.SHA256 == "" || l.Applied != nil && l.Applied.SHA256 == l.Desired.SHA256 {
		return nil
	}
	if time.Since(l.Desired.Time) < driftAfter {
		return nil
	}
	cause := fmt.Sprintf("should run revision %d", l.Desired.Number)
	if l.Applied != nil {
		cause += fmt.Sprintf(", runs %d", l.Applied.Number)
	}
	if l.Attempted != nil && l.Attempted.Error != "" {
		cause += ": " + l.Attempted.Summary()
	}
	return &api.Condition{Kind: api.CondDrifted, Cause: cause, Since: l.Desired.Time}
}

// showLease completes a node's lease and its conditions. over are the nodes
// over the license's seats.
func showLease(n *api.Node, over map[binnacle.NodeID]time.Time, now time.Time) {
	if n.Lease != nil {
		n.Lease.State = licensing.LeaseState(n.Lease.Issued, n.Lease.Expires, now)
		for _, c := range n.Conditions {
			if c.Kind == api.CondLeaseEnded { // by its own account, which is exact
				n.Lease.State = licensing.LeaseFallen
			}
		}
	}
	if since, ok := over[n.ID]; ok {
		n.Conditions = append(n.Conditions, api.Condition{
			Kind: api.CondOverSeats, Since: since,
			Cause: "it returned when all seats were taken: it keeps its lease until that expires, and gets a new one when a seat is free",
		})
	}
}

// Services returns the senders that are no gateways.
func (v View) Services() map[binnacle.NodeID]bool {
	services := map[binnacle.NodeID]bool{}
	for _, s := range v.Senders.Complete(v.Activity.Unmanaged()) {
		if !s.Gateway {
			services[s.ID] = true
		}
	}
	return services
}
