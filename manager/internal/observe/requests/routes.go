package requests

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
	"github.com/binnacle-project/binnacle/telemetry/traces/jaegerapi"
)

// API serves the search for requests.
type API struct {
	TraceStore   jaegerapi.Store
	Declarations func() []api.Declaration
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "requests", Routes: []feature.Route{{
		Pattern: "GET /v1/requests", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "listRequests", Tag: "traffic", Summary: "Search the requests in the trace store", Command: "requests",
		Details: "The default range is the last hour, or unlimited with trace_id or request_id.",
		Params: []spec.Param{
			spec.Query("trace_id", spec.Text, "A trace id, or a whole traceparent header."),
			spec.Query("request_id", spec.Text, "The value of the header X-Request-Id."),
			spec.Query("client", spec.Text, "The client's IP address."),
			spec.Query("consumer", spec.Text, "The name of a verified consumer. It needs the role operator or the right consumers:read."),
			spec.Query("path", spec.Text, "The request's path, without its query."),
			spec.Query("status", spec.Text, "A status code such as 401, or a class such as 5xx."),
			spec.Query("reason", spec.Text, "One of the reasons that /v1/reasons lists."),
			spec.Query("failed", spec.Boolean, "Selects requests that were not served in full."),
			spec.Query("kind", spec.Text, "One of served, rejected, failed and abandoned."),
			spec.Query("revision", &spec.Schema{Type: "integer"}, "The revision that served the request, or 0 for a node's own file."),
			spec.Query("min", spec.Text, "The shortest duration, such as 250ms."),
			spec.Query("max", spec.Text, "The longest duration."),
			spec.Query("slow", spec.Boolean, "Selects unusually slow requests."),
			feature.MethodParam, feature.RouteParam, feature.GroupParam, feature.NodeParam, feature.BackendParam, feature.SinceParam, feature.UntilParam, spec.Limit(50, 500),
		},
		Handler: feature.OK(a.listRequests),
	}}}
}

// listRequests searches the traces that the caller may read.
func (a API) listRequests(r *http.Request) (api.RequestList, error) {
	q, err := requestQueryOf(r)
	if err != nil {
		return api.RequestList{}, err
	}
	list, err := feature.Search(r, func(ctx context.Context) (api.RequestList, error) {
		p := feature.Caller(ctx)
		if !p.May(access.Operator, access.RightTracesRead) || q.Consumer != "" && !feature.SeesConsumers(p) && len(p.Groups()) > 0 {
			return Find(grouptraces.WithGroups(ctx, p.Groups()), grouptraces.Store{All: a.TraceStore}, q)
		} else if !feature.SeesConsumers(p) {
			ctx = consumers.WithoutNames(ctx)
			if q.Consumer != "" {
				return api.RequestList{}, httpkit.Fail(http.StatusForbidden, "%v", consumers.ErrHidden)
			}
		}
		return Find(ctx, a.TraceStore, q, a.Declarations()...)
	})
	if err != nil {
		return api.RequestList{}, feature.SearchProblem(err, ErrQuery)
	}
	return list, nil
}

func requestQueryOf(r *http.Request) (q api.RequestQuery, err error) {
	get := r.URL.Query().Get
	q = api.RequestQuery{
		TraceID: get("trace_id"), RequestID: get("request_id"), Client: get("client"), Path: get("path"), Method: get("method"), Route: get("route"),
		Status: get("status"), Reason: get("reason"), Consumer: get("consumer"), Kind: get("kind"), Revision: get("revision"),
		Group: binnacle.Group(get("group")), Node: binnacle.NodeID(get("node")), Backend: binnacle.BackendID(get("backend")),
	}
	for name, to := range map[string]*bool{"failed": &q.Failed, "slow": &q.Slow} {
		if s := get(name); s != "" {
			if *to, err = strconv.ParseBool(s); err != nil {
				return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want true or false", name, s)
			}
		}
	}
	for name, to := range map[string]*time.Duration{"min": &q.MinDuration, "max": &q.MaxDuration} {
		if s := get(name); s != "" {
			if *to, err = timerange.ParseDuration(s); err != nil || *to < 0 {
				return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want a duration such as 250ms or 1.5s", name, s)
			}
		}
	}
	if q.Limit, err = httpkit.QueryInt(r, "limit", DefaultLimit, 1, MaxLimit); err != nil {
		return q, err
	}
	if q.TraceID != "" || q.RequestID != "" {
		q.Since, q.Until, err = feature.Bounds(r)
	} else {
		q.Since, q.Until, err = feature.Range(r, time.Hour)
	}
	return q, err
}
