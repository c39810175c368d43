// Package overview gathers the state of the whole cluster from the other features, and streams it
// to the page. Package health decides what needs attention.
package overview

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// API serves the overview.
type API struct {
	nodes.View
	Events   *events.Log
	Group    *peering.Group // may be nil
	Cluster  binnacle.ClusterID
	Name     string // of this manager
	Grafana  string // the address of the first dashboard, or empty
	Notice   string // for the page, or empty
	Started  time.Time
	Stopping <-chan struct{} // closed when open streams are to end

	Addresses   func() (operators, nodes string)
	Managers    func() api.ManagerGroup
	CutOffSince func() time.Time
	List        func() notifications.List
	Notifier    *notify.Notifier
	Troubles    func([]api.Node) []api.Trouble // of all features
	Remotes     func() []api.Remote            // may be nil
	Limits      func() []api.Trouble           // may be nil
	LastMinute  func(context.Context, api.TrafficQuery) (api.TrafficList, error)
	// AwaitsCounts reports whether a group has had no counts up to some time.
	AwaitsCounts func(binnacle.Group, time.Time) bool
	// SpentBudgets returns the names of the objectives of a group that are missed.
	SpentBudgets func(binnacle.Group) []string
	// MarkCounts returns how many marks of endpoints each group has.
	MarkCounts func() map[binnacle.Group]int
	// LatestDeploys returns the last deploy of each group.
	LatestDeploys func(context.Context) ([]api.Deploy, error)

	hub *hub
}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	a.hub = newHub(a.overview)
	return feature.Feature{Name: "overview", Run: a.hub.run, Routes: []feature.Route{{
		Pattern: "GET /v1/cluster", Role: access.Viewer,
		ID: "getCluster", Tag: "cluster", Summary: "Get the state of the cluster and what needs attention", Command: "status",
		Handler: feature.OK(a.getCluster),
	}, {
		Pattern: "GET /v1/headline", Role: access.Viewer,
		ID: "getHeadline", Tag: "cluster", Summary: "Get the state of each service, and the traffic of the last minute", Command: "status",
		Params:  feature.SelectionParams,
		Handler: feature.OK(a.getHeadline),
	}, {
		Pattern: "GET /v1/overview", Role: access.Viewer,
		ID: "getOverview", Tag: "traffic", Summary: "Get the latest overview of the stream", Command: spec.NoCommand,
		Details: "The page polls this behind a proxy that buffers the stream.",
		Handler: feature.Handler{Serve: a.getOverview, Responses: spec.OK(api.Overview{})},
	}, {
		Pattern: "GET /v1/activity/stream", Role: access.Viewer,
		ID: "streamActivity", Tag: "traffic", Summary: "Stream an overview every two seconds", Command: "top",
		Details: "These are server-sent events. The data of `overview` is an Overview, and that of `event` is an Event.",
		Handler: feature.Handler{Serve: a.streamActivity, Responses: spec.OKAs("text/event-stream", api.Overview{})},
	}}}
}

func (a API) getCluster(r *http.Request) (api.Cluster, error) {
	nodes := a.All(time.Now(), feature.ShortWindow)
	c := a.cluster(nodes)
	c.Health = incident.HealthFor(feature.Caller(r.Context()), a.health(r.Context(), c, nodes))
	return c, nil
}

// streamActivity sends overviews, and with them what is added to the event
// log: a browser opens few connections to one host, so one stream brings both.
func (a API) streamActivity(w http.ResponseWriter, r *http.Request) error {
	leave := a.hub.join()
	defer leave()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	live := a.Events.Subscribe(ctx)
	send := feature.Stream(w)
	var last *edition
	for {
		latest, changed := a.hub.next()
		if latest != nil && latest != last {
			b, err := latest.encode(feature.Caller(ctx))
			if err != nil {
				return err
			}
			if err := send("overview", "", b); err != nil {
				return nil // the viewer has left
			}
			last = latest
		}
		select {
		case <-changed:
		case e, ok := <-live:
			if !ok {
				return nil
			}
			b, err := json.Marshal(a.Senders.Directory().WithNames(e))
			if err != nil {
				return err
			}
			if err := send("event", fmt.Sprint(e.ID), b); err != nil {
				return nil
			}
		case <-r.Context().Done():
			return nil
		case <-a.Stopping:
			return nil
		}
	}
}
