package feature

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Target is the thing that a wildcard of a route's path names.
type Target struct {
	Kind        string // such as "node"
	Wildcard    string // such as "id"
	Description string // of the wildcard
	// Name turns the wildcard's value into what people know. It may be nil.
	Name func(ctx context.Context, value string) string
}

// The targets of several features.
var (
	Group    = Target{Kind: "group", Wildcard: "group", Description: "The name of a group, such as default."}
	Node     = Target{Kind: "node", Wildcard: "id", Description: "The id of a node."}
	Incident = Target{Kind: "incident", Wildcard: "id", Description: "The id of an incident."}
)

// Of returns the target of r for the audit log, such as "node gw-1".
func (t Target) Of(r *http.Request) string {
	if t.Kind == "" {
		return ""
	}
	name := r.PathValue(t.Wildcard)
	if t.Name != nil {
		name = t.Name(r.Context(), name)
	}
	return t.Kind + " " + name
}

// PathGroup reads and checks {group}.
func PathGroup(r *http.Request) (binnacle.Group, error) {
	g := r.PathValue("group")
	if err := binnacle.CheckName("group", g); err != nil {
		return "", httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return binnacle.Group(g), nil
}

// Registry has the managed nodes.
type Registry interface {
	Get(id binnacle.NodeID, now time.Time) (api.Node, bool)
}

// PathNode returns the managed node {id}.
func PathNode(r *http.Request, registry Registry) (api.Node, error) {
	id := binnacle.NodeID(r.PathValue("id"))
	n, ok := registry.Get(id, time.Now())
	if !ok {
		return api.Node{}, httpkit.Fail(http.StatusNotFound, "no managed node has the id %s", id)
	}
	return n, nil
}

// History has the incidents by their ids.
type History interface {
	Get(id string) (api.Incident, bool)
}

// PathIncident returns the incident {id}. history may be nil.
func PathIncident(r *http.Request, history History) (api.Incident, error) {
	if history != nil {
		if in, ok := history.Get(r.PathValue("id")); ok {
			return in, nil
		}
	}
	return api.Incident{}, httpkit.Fail(http.StatusNotFound, "there is no incident %.40q; `binnacle incidents` lists their ids", r.PathValue("id"))
}
