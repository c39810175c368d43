package operatorapi

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
)

// handleRequests searches the traces that the caller may read.
func (a *API) handleRequests(w http.ResponseWriter, r *http.Request) error {
	q, err := requestQueryOf(r)
	if err != nil {
		return err
	}
	list, err := read(a, r, func(ctx context.Context) (api.RequestList, error) {
		p := principal(ctx)
		if !p.May(access.Operator, access.RightTracesRead) || q.Consumer != "" && !seesConsumers(p) && len(p.Groups()) > 0 {
			return requests.Find(grouptraces.WithGroups(ctx, p.Groups()), grouptraces.Store{All: a.TraceStore}, q)
		} else if !seesConsumers(p) {
			if ctx = consumers.WithoutNames(ctx); q.Consumer != "" {
				return api.RequestList{}, httpkit.Fail(http.StatusForbidden, "%v", consumers.ErrHidden)
			}
		}
		return requests.Find(ctx, a.TraceStore, q)
	})
	if err != nil {
		return searchProblem(err, requests.ErrQuery)
	}
	return httpkit.WriteJSON(w, list)
}

func requestQueryOf(r *http.Request) (q api.RequestQuery, err error) {
	get := r.URL.Query().Get
	q = api.RequestQuery{
		TraceID: get("trace_id"), RequestID: get("request_id"), Client: get("client"), Path: get("path"), Method: get("method"), Route: get("route"),
		Status: get("status"), Reason: get("reason"), Consumer: get("consumer"),
		Group: binnacle.Group(get("group")), Node: binnacle.NodeID(get("node")), Backend: binnacle.BackendID(get("backend")),
	}
	for name, to := range map[string]*bool{"failed": &q.Failed, "slow": &q.Slow} {
		if s := get(name); s != "" {
			if *to, err = strconv.ParseBool(s); err != nil {
				return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want true or false", name, s)
			}
		}
	}
	if q.Limit, err = httpkit.QueryInt(r, "limit", requests.DefaultLimit, 1, requests.MaxLimit); err != nil {
		return q, err
	}
	if q.TraceID != "" || q.RequestID != "" {
		q.Since, q.Until, err = boundsOf(r)
	} else {
		q.Since, q.Until, err = rangeOf(r, time.Hour)
	}
	return q, err
}
