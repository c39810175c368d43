package operatorapi

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// takesNodeNames reports whether a route has feature.NodeParam or the filters of the traffic.
func takesNodeNames(rt feature.Route) bool {
	return slices.ContainsFunc(rt.Params, func(p spec.Param) bool { return p == feature.NodeParam || p.Name == filter.Not+filter.Node })
}

// byNodeName replaces each name in the parameters node and not_node with that node's id. Any other value
// stays, because it may be the id of a forgotten node or of a sender without a certificate.
func (a *API) byNodeName(next httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		q := r.URL.Query()
		named := sync.OnceValue(a.nodesByName)
		replaced := false
		for _, values := range [][]string{q[filter.Node], q[filter.Not+filter.Node]} {
			for i, name := range values {
				if name == "" || a.Registry.IsNode(binnacle.NodeID(name)) {
					continue
				}
				switch ids := named()[name]; {
				case len(ids) > 1:
					return httpkit.Fail(http.StatusBadRequest, "%d nodes are named %q: specify one of the ids %v", len(ids), name, ids)
				case len(ids) == 1:
					values[i] = string(ids[0])
					replaced = true
				}
			}
		}
		if replaced {
			r = r.Clone(r.Context())
			r.URL.RawQuery = q.Encode()
		}
		return next(w, r)
	}
}

func (a *API) nodesByName() map[string][]binnacle.NodeID {
	named := map[string][]binnacle.NodeID{}
	for _, n := range a.Registry.Nodes(time.Now()) {
		named[n.Name] = append(named[n.Name], n.ID)
	}
	for _, s := range a.Activity.Unmanaged() {
		delete(named, string(s.ID)) // An id comes before a name.
	}
	return named
}
