package diagnostics

import (
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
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
		Params:  feature.Selecting(feature.NodeParam, spec.Limit(20, 256)),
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
	p := feature.Caller(r.Context())
	selected := feature.Selected(r)
	readsAll := p.May(access.Operator, access.RightTracesRead)
	f := Filter{Node: binnacle.NodeID(r.URL.Query().Get("node"))}
	asked := selected.Groups.Only
	if f.Node != "" {
		n, ok := a.Registry.Get(f.Node, time.Now())
		if !ok {
			return api.Clients{}, httpkit.Fail(http.StatusNotFound, "no managed node has the id %s", f.Node)
		}
		if asked == nil {
			asked = []binnacle.Group{n.Group}
		}
	}
	for _, g := range asked {
		if !readsAll && !p.Operates(g) {
			return api.Clients{}, httpkit.Fail(http.StatusForbidden, "%s may not see the clients of group %s: that needs the right %s or %s",
				p.Name, filter.GroupText(g), access.RightToOperate(g), access.RightTracesRead)
		}
	}
	if !readsAll || selected.Groups.Narrows() {
		// A filter without groups would select all, and no node is in the empty one.
		f.Groups = []binnacle.Group{""}
		for _, g := range slices.Concat(asked, p.Groups(), feature.Services(r).Select(services.Choice{}).Groups) {
			mayRead := readsAll || p.Operates(g)
			if mayRead && selected.Groups.Has(g) && !slices.Contains(f.Groups, g) {
				f.Groups = append(f.Groups, g)
			}
		}
	}
	clients := a.Diagnostics.Clients(r.Context(), f, limit)
	clients.Notices = selected.Notices
	return clients, nil
}
