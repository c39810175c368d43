package overview

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/manager/health"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/live"
)

// cluster is the answer of GET /v1/cluster.
func (a API) cluster(nodes []api.Node) api.Cluster {
	operatorAddr, nodeAddr := a.Addresses()
	c := api.Cluster{
		ID: a.Cluster, Version: binnacle.Version, Commit: buildinfo.Commit(), Started: a.Started,
		Managers: []api.Manager{{Name: a.Name, Address: operatorAddr, NodeAddress: nodeAddr, Leader: true, Version: binnacle.Version, Commit: buildinfo.Commit()}},
		Nodes:    map[api.NodeState]int{api.Alive: 0, api.Suspect: 0, api.Unreachable: 0, api.Down: 0, api.Left: 0},
		Activity: a.Activity.Cluster(feature.ShortWindow),
		License:  a.Keeper.Summary(),
		Rollouts: a.Rollout.Running(),
		Grafana:  a.Grafana,
		Notice:   a.Notice,
	}
	if a.Senders != nil {
		c.Senders = a.Senders.Counts()
	}
	if a.Group != nil && a.Group.HasPeers() {
		c.Managers = a.Managers().Managers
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

// health says how the cluster is that has these nodes; nil when nobody waits for the answer
// any more. It has the names of all consumers.
func (a API) health(ctx context.Context, c api.Cluster, nodes []api.Node) *api.Health {
	if seen := a.seen(ctx, c, nodes); seen != nil {
		return health.Of(seen)
	}
	return nil
}

// seen gathers what is judged. It returns nil if ctx has ended.
func (a API) seen(ctx context.Context, c api.Cluster, nodes []api.Node) *health.Seen {
	rollouts, err := a.Rollout.Rollouts(ctx)
	if err != nil {
		return nil
	}
	var limits []api.Trouble
	if a.Limits != nil {
		limits = a.Limits()
	}
	list := a.List()
	seen := &health.Seen{
		Now: time.Now(), Started: a.Started, Nodes: nodes, Rollouts: rollouts, License: c.License,
		Managers: slices.Concat(a.Troubles(nodes), list.Lines, a.unknownTroubles(), a.refusedTroubles(), limits), CutOff: a.CutOffSince(), Remotes: c.Remotes, Incidents: list.Current,
		Alerts:        a.Notifier.WithState(api.Alerts{Firing: list.Alerts()}),
		SilencedUntil: func(g binnacle.Group) time.Time { return list.Silences.SilencedUntil(g, list.Now) },
	}
	if a.Senders != nil {
		seen.Senders, seen.Refused = a.Senders.Others(), a.Senders.Refusals()
	}
	return seen
}

// seenNow is seen for the loops that run while nobody looks. It does not add up the activity, because
// incidents say what is wrong with the traffic.
func (a API) seenNow(ctx context.Context) *health.Seen {
	c := api.Cluster{License: a.Keeper.Summary()}
	if a.Remotes != nil {
		c.Remotes = a.Remotes()
	}
	return a.seen(ctx, c, a.WithoutActivity(time.Now()))
}

// WriteGauges writes what needs attention now as the metrics that the alert rules read.
func (a API) WriteGauges(w io.Writer) {
	health.WriteMetrics(w, a.seenNow(context.Background()))
}

// Attention returns what needs attention now, as GET /v1/cluster lists it.
func (a API) Attention(ctx context.Context) []api.Trouble {
	if seen := a.seenNow(ctx); seen != nil {
		return health.Of(seen).Attention
	}
	return nil
}

// overview gathers all that the overview page shows live.
func (a API) overview() api.Overview {
	now := time.Now()
	nodes, backends := a.All(now, feature.ShortWindow), failingOnly(live.Backends(a.Activity, feature.ShortWindow))
	recent, at := a.Activity.Step()
	if at.IsZero() {
		at = now
	}
	c := a.cluster(nodes)
	var news, remarks []api.Phrase
	if seen := a.seen(context.Background(), c, nodes); seen != nil {
		c.Health = health.Of(seen)
		news = health.News(seen, c.Health.Attention)
		remarks = health.Remarks(seen)
	}
	return api.Overview{Time: at, Cluster: c, Nodes: nodes, Backends: backends, Recent: recent, News: news, Remarks: remarks, HasRevisions: a.hasRevisions()}
}

func (a API) hasRevisions() bool {
	groups, _ := a.Rollout.Groups(context.Background()) // It fails only if its context has ended.
	return slices.ContainsFunc(groups, func(g api.Group) bool { return g.Revisions > 0 })
}

// failingOnly leaves the cells with errors: the whole matrix of a large fleet is
// too much to send every two seconds, and GET /v1/activity has the rest.
func failingOnly(list []api.Backend) []api.Backend {
	for i := range list {
		var failing []api.ActivityRow
		for _, r := range list[i].Nodes {
			if r.Activity != nil && r.Activity.Errors > 0 {
				failing = append(failing, r)
			}
		}
		list[i].Nodes = failing
	}
	return list
}

// unknownTroubles names the nodes that call, but that the manager does not know, and the revoked ones that still serve.
func (a API) unknownTroubles() (out []api.Trouble) {
	for _, n := range a.Registry.RevokedServing() {
		out = append(out, api.Trouble{
			Key: "revoked/" + string(n.ID), Severity: api.Warning, Subject: "Node " + n.Name, Link: "/nodes", Text: "gets no revocations: " + n.Stranded,
		})
	}
	for _, n := range a.Registry.Unknown() {
		t := api.Trouble{Key: "unknown/" + string(n.ID), Severity: api.Warning, Subject: "Node " + n.Name, Link: "/nodes",
			Text: "at " + n.Peer.String() + " is unknown to the manager and gets no revocations: give it a new join token"}
		if n.Group != "" {
			t.Text += " for group " + string(n.Group)
		}
		out = append(out, t)
	}
	return out
}

// refusedTroubles names the nodes that cannot join. A stranger's attempt must not cause an alert.
func (a API) refusedTroubles() (out []api.Trouble) {
	for _, n := range a.Registry.Refused() {
		t := api.Trouble{
			Key: "enrollment/" + n.KeyFP + "/refused", Severity: api.Info, Link: "/nodes",
			Subject: "Node " + cmp.Or(n.Name, "without a name"),
			Text:    "at " + n.Peer.String() + " cannot join: " + strings.TrimSuffix(n.Cause, "."),
		}
		if n.HasToken {
			t.Severity = api.Warning
		}
		out = append(out, t)
	}
	return out
}
