package activity

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

const numWindows = 4

// windowOf returns the index of w in Windows, or -1.
func windowOf(w time.Duration) int {
	for i, x := range Windows {
		if x == w {
			return i
		}
	}
	return -1
}

// Cluster returns the activity of the cluster: its nodes and the unmanaged
// senders that speak a gateway's dialect. It is nil without data. Here and
// below w must be one of Windows; for any other there are no data.
func (a *Aggregator) Cluster(w time.Duration) *api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).cluster
	}
	return nil
}

// Nodes returns the activity of each node that sent data in the window,
// unmanaged ones by their identity.
func (a *Aggregator) Nodes(w time.Duration) map[binnacle.NodeID]*api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).nodes
	}
	return nil
}

// Backends returns the activity of each backend, as the gateways see it.
func (a *Aggregator) Backends(w time.Duration) map[binnacle.BackendID]*api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).backends
	}
	return nil
}

// Endpoints returns the activity of each endpoint.
func (a *Aggregator) Endpoints(w time.Duration) map[Endpoint]*api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).endpoints
	}
	return nil
}

// Revisions returns the activity of each revision of each group.
func (a *Aggregator) Revisions(w time.Duration) map[GroupRevision]*api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).revisions
	}
	return nil
}

// Groups returns the activity of each group. Unmanaged gateways are under "".
func (a *Aggregator) Groups(w time.Duration) map[binnacle.Group]*api.Activity {
	if i := windowOf(w); i >= 0 {
		return a.readings.snapshot(i).groups
	}
	return nil
}

// NodeBackends returns the node x backend matrix, ordered by backend, then
// node. Its longer windows move on in steps of their own, see matrixSteps.
func (a *Aggregator) NodeBackends(w time.Duration) []api.ActivityRow {
	if i := windowOf(w); i >= 0 {
		return a.readings.matrixOf(i).rows
	}
	return nil
}

// BackendNodes returns one backend's row of the matrix, ordered by node.
func (a *Aggregator) BackendNodes(id binnacle.BackendID, w time.Duration) []api.ActivityRow {
	rows := a.NodeBackends(w)
	from := sort.Search(len(rows), func(i int) bool { return rows[i].Backend >= id })
	to := from + sort.Search(len(rows)-from, func(i int) bool { return rows[from+i].Backend > id })
	return rows[from:to:to]
}

// BackendEndpoints lists the routes whose requests called the backend, in
// order, as far as the gateways' telemetry says so.
func (a *Aggregator) BackendEndpoints(id binnacle.BackendID) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.endpoints.routesOf(id)
}

// BackendCallers is BackendEndpoints with the groups, in no order.
func (a *Aggregator) BackendCallers(id binnacle.BackendID) []Caller {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.endpoints[id]))
}

// List answers GET /v1/activity. For an unsupported dimension or window, it returns
// an *api.Problem that lists the supported ones.
func (a *Aggregator) List(by api.ActivityBy, w time.Duration) (api.ActivityList, error) {
	i := windowOf(w)
	if i < 0 {
		return api.ActivityList{}, badRequest("there is no window of %g s: use 30, 60, 300 or 3600, or query the roll-ups by PromQL for longer ones", w.Seconds())
	}
	kd, ok := map[api.ActivityBy]kind{
		api.ByCluster:     kindCluster,
		api.ByGroup:       kindGroup,
		api.ByNode:        kindNode,
		api.ByBackend:     kindBackend,
		api.ByNodeBackend: kindNodeBackend,
		api.ByEndpoint:    kindEndpoint,
		api.ByRevision:    kindRevision,
	}[by]
	if !ok {
		return api.ActivityList{}, badRequest("activity cannot be grouped by %q: use cluster, group, node, backend, node,backend, endpoint or revision", string(by))
	}
	list := api.ActivityList{By: by, Window: w.Seconds()}
	if kd == kindNodeBackend {
		m := a.readings.matrixOf(i)
		list.Time, list.Rows = time.Unix(m.at, 0).UTC(), m.rows
	} else {
		s := a.readings.snapshot(i)
		list.Time, list.Rows = time.Unix(s.at, 0).UTC(), s.rows[kd]
	}
	return list, nil
}

func badRequest(format string, args ...any) error {
	return &api.Problem{Title: "No such activity", Status: http.StatusBadRequest, Detail: fmt.Sprintf(format, args...)}
}

// A Caller is a route of a group. Its route is empty if the gateways do not say which has made a call.
type Caller struct {
	Group binnacle.Group
	Route string
}

// callers remembers who calls a backend.
type callers map[binnacle.BackendID]map[Caller]bool

// maxCallers bounds those that are remembered per backend.
const maxCallers = 400

func (c callers) add(id binnacle.BackendID, from Caller) {
	if id == "" {
		return
	}
	if c[id] == nil {
		c[id] = map[Caller]bool{}
	}
	if len(c[id]) < maxCallers {
		c[id][from] = true
	}
}

// routesOf returns the routes in order.
func (c callers) routesOf(id binnacle.BackendID) []string {
	routes := make([]string, 0, len(c[id]))
	for from := range c[id] {
		if from.Route != "" {
			routes = append(routes, from.Route)
		}
	}
	slices.Sort(routes)
	return slices.Compact(routes)
}
