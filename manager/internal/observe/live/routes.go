// Package live serves the sliding windows of package activity, also as a list of backends. Package
// traffic answers for ranges of the past.
package live

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the current activity.
type API struct {
	Activity *activity.Aggregator
	// ServiceAt returns the name of a backend in some groups, or "".
	ServiceAt func(binnacle.BackendID, filter.Groups) string
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "live", Routes: []feature.Route{{
		Pattern: "GET /v1/activity", Role: access.Viewer,
		ID: "getActivity", Tag: "traffic", Summary: "Get current requests, errors and latency", Command: "activity",
		Params: feature.Selecting(
			spec.Query("by", spec.OneOf("cluster", "group", "node", "backend", "node,backend", "endpoint", "revision"), "The dimension to group by."),
			feature.WindowParam, feature.NodeParam, feature.BackendParam,
		),
		Handler: feature.OK(a.getActivity),
	}, {
		Pattern: "GET /v1/backends", Role: access.Viewer,
		ID: "listBackends", Tag: "traffic", Summary: "List the backends with their activity by node", Command: "backends",
		Params:  feature.Selecting(feature.WindowParam),
		Handler: feature.List(a.backends),
	}, {
		Pattern: "GET /v1/backends/{id}", Role: access.Viewer,
		ID: "getBackend", Tag: "traffic", Summary: "Get a backend", Command: "backends show BACKEND",
		Params:  feature.Selecting(spec.Path("id", spec.Text, "The host and port of a backend."), feature.WindowParam),
		Handler: feature.OK(a.getBackend),
	}}}
}

func (a API) getActivity(r *http.Request) (api.ActivityList, error) {
	window, err := feature.Window(r)
	if err != nil {
		return api.ActivityList{}, err
	}
	by := r.URL.Query().Get("by")
	if by == "" {
		by = string(api.ByCluster)
	}
	list, err := a.list(r, api.ActivityBy(by), window)
	if err != nil {
		return api.ActivityList{}, err
	}
	q := r.URL.Query()
	if node, backend := binnacle.NodeID(q.Get("node")), binnacle.BackendID(q.Get("backend")); node != "" || backend != "" {
		list.Rows = slices.DeleteFunc(list.Rows, func(r api.ActivityRow) bool {
			return node != "" && r.Node != node || backend != "" && r.Backend != backend
		})
	}
	if slices.Contains([]api.ActivityBy{api.ByGroup, api.ByEndpoint, api.ByRevision}, list.By) {
		nameOf := feature.Namer(r)
		for i, row := range list.Rows {
			list.Rows[i].DisplayName = nameOf(row.Group)
		}
	}
	list.Notices = feature.Selected(r).Notices
	return list, nil
}

// list returns the activity of the selected services. The caller owns its rows.
func (a API) list(r *http.Request, by api.ActivityBy, window time.Duration) (api.ActivityList, error) {
	if selected := feature.Selected(r).Groups; selected.Narrows() {
		return a.Activity.ListOf(selected.Has, by, window)
	}
	list, err := a.Activity.List(by, window)
	list.Rows = slices.Clone(list.Rows)
	return list, err
}

// backends lists those that the selected services call, with only their calls.
func (a API) backends(r *http.Request) ([]api.Backend, error) {
	window, err := feature.Window(r)
	if err != nil {
		return nil, err
	}
	all := Backends(a.Activity, window)
	for i := range all {
		all[i].Service = a.ServiceAt(all[i].ID, feature.Selected(r).Groups)
	}
	if !feature.Selected(r).Groups.Narrows() {
		return all, nil
	}
	rows := map[api.ActivityBy][]api.ActivityRow{}
	for _, by := range []api.ActivityBy{api.ByBackend, api.ByNodeBackend, api.ByEndpoint} {
		list, err := a.list(r, by, window)
		if err != nil {
			return nil, err
		}
		rows[by] = list.Rows
	}
	var called []api.Backend
	for _, b := range all {
		isOwn := func(row api.ActivityRow) bool { return row.Backend == b.ID }
		i := slices.IndexFunc(rows[api.ByBackend], isOwn)
		if i < 0 {
			continue
		}
		b.Activity = rows[api.ByBackend][i].Activity
		b.Nodes = slices.DeleteFunc(slices.Clone(rows[api.ByNodeBackend]), func(row api.ActivityRow) bool { return !isOwn(row) })
		b.Callers = Callers(b.Nodes)
		b.Endpoints = slices.DeleteFunc(slices.Clone(b.Endpoints), func(route string) bool {
			return !slices.ContainsFunc(rows[api.ByEndpoint], func(row api.ActivityRow) bool { return row.Route == route })
		})
		called = append(called, b)
	}
	return called, nil
}

// Backends lists the backends with their row of the matrix.
func Backends(from *activity.Aggregator, window time.Duration) []api.Backend {
	act := from.Backends(window)
	list := make([]api.Backend, 0, len(act))
	for id, total := range act {
		host, port := id.Split()
		row := from.BackendNodes(id, window)
		list = append(list, api.Backend{
			ID: id, Address: host, Port: port, Activity: total,
			Callers: Callers(row), Nodes: row, Endpoints: from.BackendEndpoints(id),
		})
	}
	slices.SortFunc(list, func(a, b api.Backend) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return list
}

// Callers counts the cells of a backend's row whose node called it.
func Callers(row []api.ActivityRow) (n int) {
	for _, r := range row {
		if r.Activity != nil && r.Activity.Requests > 0 {
			n++
		}
	}
	return n
}

func (a API) getBackend(r *http.Request) (api.Backend, error) {
	all, err := a.backends(r)
	if err != nil {
		return api.Backend{}, err
	}
	id := binnacle.BackendID(r.PathValue("id"))
	for _, b := range all {
		if b.ID == id {
			return b, nil
		}
	}
	if selected := feature.Selected(r); selected.Groups.Narrows() {
		unknown := feature.Services(r).Unknown(selected.Choice)
		return api.Backend{}, httpkit.Fail(http.StatusNotFound, "%s", strings.Join(append(unknown, "No selected service has called a backend "+string(id)+"."), " "))
	}
	return api.Backend{}, httpkit.Fail(http.StatusNotFound, "no node has called a backend %s", id)
}
