package operatorapi

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/diagnostics"
)

func (a *API) handleNodeLogs(w http.ResponseWriter, r *http.Request) error {
	n, err := a.registered(r)
	if err != nil {
		return err
	}
	since, until, err := boundsOf(r)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, a.Diagnostics.Logs(r.Context(), n.ID, since, until))
}

// handleClients shows client addresses to those who may read them in traces. Operators of
// some groups see only those groups.
func (a *API) handleClients(w http.ResponseWriter, r *http.Request) error {
	limit, err := httpkit.QueryInt(r, "limit", 20, 1, diagnostics.MaxClients)
	if err != nil {
		return err
	}
	p, q := principal(r.Context()), r.URL.Query()
	readsAll := p.May(access.Operator, access.RightTracesRead)
	f := diagnostics.Filter{Node: binnacle.NodeID(q.Get("node"))}
	group := binnacle.Group(q.Get("group"))
	if f.Node != "" {
		n, ok := a.Registry.Get(f.Node, time.Now())
		if !ok {
			return httpkit.Fail(http.StatusNotFound, "no managed node has the id %s", f.Node)
		}
		if group == "" {
			group = n.Group
		}
	}
	switch {
	case group != "" && !readsAll && !p.Operates(group):
		return httpkit.Fail(http.StatusForbidden, "%s may not see the clients of group %s: that needs the right %s or %s", p.Name, group, access.RightToOperate(group), access.RightTracesRead)
	case group != "":
		f.Groups = []binnacle.Group{group}
	case !readsAll:
		f.Groups = p.Groups() // not empty, or the route would have refused the call
	}
	return httpkit.WriteJSON(w, a.Diagnostics.Clients(r.Context(), f, limit))
}
