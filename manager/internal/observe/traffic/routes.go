package traffic

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the traffic tables.
type API struct {
	Reader Reader
	// Services returns the senders that have roll-ups by node, but are no gateways.
	Services func() map[binnacle.NodeID]bool
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "traffic", Routes: []feature.Route{{
		Pattern: "GET /v1/traffic", Role: access.Viewer,
		ID: "getTraffic", Tag: "traffic", Summary: "Get requests, latency, status codes and failure reasons for a time range", Command: "traffic",
		Details: "The default range is the last five minutes.",
		Params: []spec.Param{
			spec.Query("by", spec.OneOf("cluster", "group", "node", "backend", "node,backend", "endpoint"), "The dimension to group by."),
			feature.SinceParam, feature.UntilParam, feature.GroupParam, feature.NodeParam, feature.BackendParam, feature.MethodParam, feature.RouteParam,
		},
		Handler: feature.OK(a.getTraffic),
	}, {
		Pattern: "GET /v1/reasons", Role: access.Viewer,
		ID: "listReasons", Tag: "traffic", Summary: "List the reasons for which a request can fail", Command: "traffic reasons",
		Handler: feature.List(listReasons),
	}}}
}

func (a API) getTraffic(r *http.Request) (api.TrafficList, error) {
	since, until, err := feature.Range(r, 5*time.Minute)
	if err != nil {
		return api.TrafficList{}, err
	}
	q := r.URL.Query()
	if q.Get("until") == "" {
		until = time.Time{} // reads that end now share their queries
	}
	list, err := feature.Search(r, func(ctx context.Context) (api.TrafficList, error) {
		return a.Reader.Read(ctx, api.TrafficQuery{
			By: api.ActivityBy(q.Get("by")), Since: since, Until: until,
			Group: binnacle.Group(q.Get("group")), Node: binnacle.NodeID(q.Get("node")), Backend: binnacle.BackendID(q.Get("backend")),
			Method: strings.ToUpper(q.Get("method")), Route: q.Get("route"),
		})
	})
	if err != nil {
		return api.TrafficList{}, feature.SearchProblem(err, ErrQuery)
	}
	if list.By == api.ByNode && q.Get("node") == "" {
		services := a.Services()
		list.Rows = slices.DeleteFunc(list.Rows, func(r api.TrafficRow) bool { return services[r.Node] })
	}
	return list, nil
}

func listReasons(*http.Request) ([]api.Reason, error) {
	list := make([]api.Reason, len(reason.All))
	for i, d := range reason.All {
		list[i] = Describe(d.Reason)
	}
	return list, nil
}
