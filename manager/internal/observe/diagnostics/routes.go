package diagnostics

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the log lines and top clients of nodes.
type API struct {
	Diagnostics *Service
	Registry    feature.Registry
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "diagnostics", Routes: []feature.Route{{
		Pattern: "GET /v1/nodes/{id}/logs", Role: access.Operator, Scope: feature.OfNode(a.Registry), Target: feature.Node,
		ID: "getNodeLogs", Tag: "nodes", Summary: "Get a node's recent warnings and errors", Command: "logs NODE",
		Params:  []spec.Param{feature.SinceParam, feature.UntilParam},
		Handler: feature.OK(a.getNodeLogs),
	}, {
		Pattern: "GET /v1/clients", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "getClients", Tag: "traffic", Summary: "Get the busiest and the most rejected clients of the last five minutes", Command: "clients",
		Params:  []spec.Param{feature.GroupParam, feature.NodeParam, spec.Limit(20, 256)},
		Handler: feature.OK(a.getClients), Errors: []int{404},
	}}}
}

func (a API) getNodeLogs(r *http.Request) (api.NodeLogs, error) {
	n, err := feature.PathNode(r, a.Registry)
	if err != nil {
		return api.NodeLogs{}, err
	}
	since, until, err := feature.Bounds(r)
	if err != nil {
		return api.NodeLogs{}, err
	}
	return a.Diagnostics.Logs(r.Context(), n.ID, since, until), nil
}

// getClients shows client addresses to those who may read them in traces. Operators of
// some groups see only those groups.
func (a API) getClients(r *http.Request) (api.Clients, error) {
	limit, err := httpkit.QueryInt(r, "limit", 20, 1, MaxClients)
	if err != nil {
		return api.Clients{}, err
	}
	p, q := feature.Caller(r.Context()), r.URL.Query()
	readsAll := p.May(access.Operator, access.RightTracesRead)
	f := Filter{Node: binnacle.NodeID(q.Get("node"))}
	group := binnacle.Group(q.Get("group"))
	if f.Node != "" {
		n, ok := a.Registry.Get(f.Node, time.Now())
		if !ok {
			return api.Clients{}, httpkit.Fail(http.StatusNotFound, "no managed node has the id %s", f.Node)
		}
		if group == "" {
			group = n.Group
		}
	}
	switch {
	case group != "" && !readsAll && !p.Operates(group):
		return api.Clients{}, httpkit.Fail(http.StatusForbidden, "%s may not see the clients of group %s: that needs the right %s or %s", p.Name, group, access.RightToOperate(group), access.RightTracesRead)
	case group != "":
		f.Groups = []binnacle.Group{group}
	case !readsAll:
		f.Groups = p.Groups() // not empty, or the route would have refused the call
	}
	return a.Diagnostics.Clients(r.Context(), f, limit), nil
}
