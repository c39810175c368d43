package operatorapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/telemetry/activity"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
)

// shortWindow is the window of the activity that stands beside things in lists.
const shortWindow = time.Minute

// unmanagedFresh is how long an unmanaged sender counts as alive without data:
// three of the longest usual export intervals.
const unmanagedFresh = 3 * time.Minute

func (a *API) handleMe(w http.ResponseWriter, r *http.Request) error {
	p := principal(r.Context())
	return httpkit.WriteJSON(w, api.Me{
		Name: p.Name, Role: p.Role.String(), Rights: append([]string{}, p.Rights...), Expires: p.Expires,
	})
}

// cluster is the answer of GET /v1/cluster.
func (a *API) cluster(nodes []api.Node) api.Cluster {
	operatorAddr, nodeAddr := a.Addresses()
	c := api.Cluster{
		ID: a.Cluster, Version: binnacle.Version, Commit: buildinfo.Commit(), Started: a.Started,
		Managers: []api.Manager{{Name: a.Name, Address: operatorAddr, NodeAddress: nodeAddr, Leader: true, Version: binnacle.Version, Commit: buildinfo.Commit()}},
		Nodes:    map[api.NodeState]int{api.Alive: 0, api.Suspect: 0, api.Unreachable: 0, api.Down: 0, api.Left: 0},
		Activity: a.Activity.Cluster(shortWindow),
		License:  a.Keeper.Summary(),
		Rollouts: a.Rollout.Running(),
	}
	if a.Group != nil && a.Group.HasPeers() {
		c.Managers = a.managers().Managers
	}
	if a.Remotes != nil {
		c.Remotes = a.Remotes()
	}
	for _, n := range nodes {
		if n.Managed {
			c.Nodes[n.State]++
		} else {
			c.Unmanaged++
		}
	}
	return c
}

// nodes returns managed nodes with their lease, ledger and activity, and after
// them the unmanaged senders.
func (a *API) nodes(now time.Time, window time.Duration) []api.Node {
	nodes := a.Registry.Nodes(now)
	over := a.Registry.OverSeats(a.Keeper.Seats(), now)
	act := a.Activity.Nodes(window)
	for i := range nodes {
		a.complete(&nodes[i], act[nodes[i].ID])
		showLease(&nodes[i], over, now)
	}
	nodes = append(nodes, a.unmanaged(now, act)...)
	a.showSeries(nodes)
	return nodes
}

// showSeries says who uses how much of the limits of series.
func (a *API) showSeries(nodes []api.Node) {
	type sender struct {
		managed  bool
		instance string
	}
	of := map[sender]metrics.Sender{}
	for _, s := range a.Metrics.Senders() {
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

// oneNode is nodes for one alone.
func (a *API) oneNode(id binnacle.NodeID, now time.Time, window time.Duration) (api.Node, bool) {
	act := a.Activity.Nodes(window)
	if n, ok := a.Registry.Get(id, now); ok {
		a.complete(&n, act[id])
		showLease(&n, a.Registry.OverSeats(a.Keeper.Seats(), now), now)
		return a.withSeries(n), true
	}
	for _, n := range a.unmanaged(now, act) {
		if n.ID == id {
			return a.withSeries(n), true
		}
	}
	return api.Node{}, false
}

func (a *API) withSeries(n api.Node) api.Node {
	one := []api.Node{n}
	a.showSeries(one)
	return one[0]
}

// unmanaged returns the gateways that only send telemetry.
func (a *API) unmanaged(now time.Time, act map[binnacle.NodeID]*api.Activity) []api.Node {
	senders := a.Activity.Unmanaged()
	nodes := slices.Grow([]api.Node(nil), len(senders))
	for _, s := range senders {
		if !s.Gateway {
			continue // sends telemetry, but is no gateway
		}
		n := api.Node{
			ID: s.ID, Name: string(s.ID), Version: s.Version, State: api.Alive,
			Conditions: []api.Condition{}, Activity: act[s.ID], Address: s.Peer, LastPoll: s.LastSeen,
		}
		if now.Sub(s.LastSeen) > unmanagedFresh {
			n.State, n.StateSince, n.StateCause = api.Down, s.LastSeen, "no telemetry since then"
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// complete fills in what the registry does not know.
func (a *API) complete(n *api.Node, act *api.Activity) {
	n.Lease = a.Lease(n.ID)
	n.Ledger = a.Rollout.Ledger(n.ID)
	n.Activity = act
	if c := drifted(n.Ledger); c != nil && n.State == api.Alive {
		n.Conditions = append(n.Conditions, *c)
	}
	if n.Conditions == nil {
		n.Conditions = []api.Condition{}
	}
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

func (a *API) handleNodes(w http.ResponseWriter, r *http.Request) error {
	window, err := windowOf(r, shortWindow)
	if err != nil {
		return err
	}
	return httpkit.WriteList(w, a.nodes(time.Now(), window))
}

func (a *API) handleNode(w http.ResponseWriter, r *http.Request) error {
	window, err := windowOf(r, shortWindow)
	if err != nil {
		return err
	}
	id := binnacle.NodeID(r.PathValue("id"))
	n, ok := a.oneNode(id, time.Now(), window)
	if !ok {
		return httpkit.Fail(http.StatusNotFound, "there is no node %s", id)
	}
	return httpkit.WriteJSON(w, n)
}

// windowOf reads ?window= in seconds or as a duration; the activity package has the list.
func windowOf(r *http.Request, def time.Duration) (time.Duration, error) {
	s := r.URL.Query().Get("window")
	if s == "" {
		return def, nil
	}
	d, err := time.ParseDuration(s)
	if n, notSeconds := strconv.Atoi(s); notSeconds == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err == nil && slices.Contains(activity.Windows, d) {
		return d, nil
	}
	return 0, httpkit.Fail(http.StatusBadRequest, "window=%q: want 30, 60, 300 or 3600 seconds (30s, 1m, 5m or 1h); use PromQL for longer windows", s)
}

func (a *API) handleActivity(w http.ResponseWriter, r *http.Request) error {
	window, err := windowOf(r, shortWindow)
	if err != nil {
		return err
	}
	by := r.URL.Query().Get("by")
	if by == "" {
		by = string(api.ByCluster)
	}
	list, err := a.Activity.List(api.ActivityBy(by), window)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	if node, backend := binnacle.NodeID(q.Get("node")), binnacle.BackendID(q.Get("backend")); node != "" || backend != "" {
		// A copy: the list is shared by all readers.
		list.Rows = slices.DeleteFunc(slices.Clone(list.Rows), func(r api.ActivityRow) bool {
			return node != "" && r.Node != node || backend != "" && r.Backend != backend
		})
	}
	return httpkit.WriteJSON(w, list)
}
