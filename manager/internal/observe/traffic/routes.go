package traffic

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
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
		Details: "The default range is the last five minutes. Selecting or grouping by consumer needs the rights of GET /v1/consumers.",
		Params: []spec.Param{
			spec.Query("by", spec.Text, "What tells rows apart: cluster (the default), or a list of group, node, revision, endpoint, backend, status, reason and consumer, separated by commas."),
			feature.SinceParam, feature.UntilParam, feature.GroupParam, feature.NodeParam, feature.BackendParam, feature.MethodParam, feature.RouteParam,
			spec.Query("revision", &spec.Schema{Type: "integer"}, "Selects the traffic of nodes while they ran one revision."),
			spec.Query("status", &spec.Schema{Type: "integer"}, "Selects a status code."),
			spec.Query("reason", spec.Text, "Selects the failures with one reason."),
			spec.Query("consumer", spec.Text, "The name of a consumer."),
			spec.Query("step", spec.Text, "A duration such as 10s or 1d, which also tells rows apart by time."),
		},
		Handler: feature.OK(a.getTraffic),
	}, {
		Pattern: "GET /v1/reasons", Role: access.Viewer,
		ID: "listReasons", Tag: "traffic", Summary: "List the reasons for which a request can fail", Command: "traffic reasons",
		Handler: feature.List(listReasons),
	}}}
}

func parseQuery(r *http.Request) (q api.TrafficQuery, err error) {
	get := r.URL.Query().Get
	q = api.TrafficQuery{
		By: api.ActivityBy(get("by")), Group: binnacle.Group(get("group")), Node: binnacle.NodeID(get("node")), Backend: binnacle.BackendID(get("backend")),
		Method: strings.ToUpper(get("method")), Route: get("route"), Reason: get("reason"), Consumer: get("consumer"),
	}
	if q.Since, q.Until, err = feature.Range(r, 5*time.Minute); get("until") == "" {
		q.Until = time.Time{} // reads that end now share their queries
	}
	if text := get("step"); text != "" {
		var ok bool
		if q.Step, ok = timerange.Duration(text); !ok || q.Step <= 0 {
			return q, httpkit.Fail(http.StatusBadRequest, "step=%q: want a duration such as 10s, 5m or 1d", text)
		}
	}
	status, statusErr := httpkit.QueryInt(r, "status", 0, 100, 999)
	revision, revisionErr := httpkit.QueryInt(r, "revision", 0, 1, math.MaxInt32)
	q.Status, q.Revision = status, binnacle.Revision(revision)
	return q, cmp.Or(err, statusErr, revisionErr)
}

func (a API) getTraffic(r *http.Request) (api.TrafficList, error) {
	q, err := parseQuery(r)
	if err != nil {
		return api.TrafficList{}, err
	}
	if p := feature.Caller(r.Context()); hasConsumers(q) && !feature.SeesConsumers(p) {
		if a.Reader.ConsumerGroups = p.Groups(); !p.OperatesSome() || q.Group != "" && !p.Operates(q.Group) {
			return api.TrafficList{}, feature.ConsumersForbidden(p, q.Group)
		}
	}
	services := a.Services()
	a.Reader.ofService = services[q.Node]
	list, err := feature.Search(r, func(ctx context.Context) (api.TrafficList, error) { return a.Reader.Read(ctx, q) })
	if err != nil {
		return api.TrafficList{}, feature.SearchProblem(err, ErrQuery)
	}
	if q.Node == "" {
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
