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
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/telemetry/activity"
)

// API serves the current activity.
type API struct {
	Activity *activity.Aggregator
	// ServiceAt returns the name of a backend, or "".
	ServiceAt func(binnacle.BackendID) string
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "live", Routes: []feature.Route{{
		Pattern: "GET /v1/activity", Role: access.Viewer,
		ID: "getActivity", Tag: "traffic", Summary: "Get current requests, errors and latency", Command: "activity",
		Params: []spec.Param{
			spec.Query("by", spec.OneOf("cluster", "group", "node", "backend", "node,backend", "endpoint", "revision"), "The dimension to group by."),
			feature.WindowParam, feature.NodeParam, feature.BackendParam,
		},
		Handler: feature.OK(a.getActivity),
	}, {
		Pattern: "GET /v1/backends", Role: access.Viewer,
		ID: "listBackends", Tag: "traffic", Summary: "List the backends with their activity by node", Command: "backends",
		Params:  []spec.Param{feature.WindowParam},
		Handler: feature.List(a.listBackends),
	}, {
		Pattern: "GET /v1/backends/{id}", Role: access.Viewer,
		ID: "getBackend", Tag: "traffic", Summary: "Get a backend", Command: "backends show BACKEND",
		Params:  []spec.Param{spec.Path("id", spec.Text, "The host and port of a backend."), feature.WindowParam},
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
	list, err := a.Activity.List(api.ActivityBy(by), window)
	if err != nil {
		return api.ActivityList{}, err
	}
	q := r.URL.Query()
	if node, backend := binnacle.NodeID(q.Get("node")), binnacle.BackendID(q.Get("backend")); node != "" || backend != "" {
		// A copy: the list is shared by all readers.
		list.Rows = slices.DeleteFunc(slices.Clone(list.Rows), func(r api.ActivityRow) bool {
			return node != "" && r.Node != node || backend != "" && r.Backend != backend
		})
	}
	return list, nil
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

func (a API) listBackends(r *http.Request) ([]api.Backend, error) {
	window, err := feature.Window(r)
	if err != nil {
		return nil, err
	}
	list := Backends(a.Activity, window)
	for i := range list {
		list[i].Service = a.ServiceAt(list[i].ID)
	}
	return list, nil
}

func (a API) getBackend(r *http.Request) (api.Backend, error) {
	window, err := feature.Window(r)
	if err != nil {
		return api.Backend{}, err
	}
	id := binnacle.BackendID(r.PathValue("id"))
	for _, b := range Backends(a.Activity, window) {
		if b.ID == id {
			b.Service = a.ServiceAt(id)
			return b, nil
		}
	}
	return api.Backend{}, httpkit.Fail(http.StatusNotFound, "no node has called a backend %s", id)
}
