// Package managers lets operators list, invite and remove the members of a manager group. Package
// peering runs the group.
package managers

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/membership"
)

// API serves the manager group.
type API struct {
	Group    *peering.Group // nil leaves the routes out
	Registry *membership.Registry
	Name     string // of this manager
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	if a.Group == nil {
		return feature.Feature{Name: "managers"}
	}
	target := feature.Target{Kind: "manager", Wildcard: "name", Description: "The name of a manager."}
	attention := func([]api.Node) []api.Trouble { return a.Status().Attention }
	return feature.Feature{Name: "managers", Attention: attention, Routes: []feature.Route{{
		Pattern: "GET /v1/managers", Role: access.Viewer,
		ID: "getManagers", Tag: "managers", Summary: "Get the members and the state of the manager group", Command: "managers",
		Handler: feature.OK(a.getManagers),
	}, {
		Pattern: "POST /v1/managers/invitations", Role: access.Admin,
		ID: "inviteManager", Tag: "managers", Summary: "Invite one more manager, which will receive the cluster key", Command: "managers invite",
		Handler: feature.CreatedWith(a.inviteManager),
	}, {
		Pattern: "POST /v1/managers/{name}/lead", Role: access.Admin, Target: target,
		ID: "moveLead", Tag: "managers", Summary: "Make a manager the leader", Command: "managers lead NAME",
		Handler: feature.OK(a.moveLead),
	}, {
		Pattern: "DELETE /v1/managers/{name}", Role: access.Admin, Target: target,
		ID: "removeManager", Tag: "managers", Summary: "Remove a manager from the group", Command: "managers remove NAME",
		Handler: feature.OK(a.removeManager),
	}}}
}

// Status returns the members and the state of the group.
func (a API) Status() api.ManagerGroup {
	if a.Group == nil {
		return api.ManagerGroup{}
	}
	return a.Group.Status(a.Registry.NodesByManager())
}

func (a API) getManagers(*http.Request) (api.ManagerGroup, error) {
	return a.Status(), nil
}

func (a API) inviteManager(r *http.Request, body feature.Body[api.NewInvitation]) (api.Invitation, error) {
	n, err := body.Read()
	if err != nil {
		return api.Invitation{}, err
	}
	invitation, err := a.Group.Invite(r.Context(), n, feature.Caller(r.Context()).Token)
	if err != nil {
		return api.Invitation{}, err
	}
	feature.Changed(r.Context(), "invitation until", "", invitation.Expires.Format(time.RFC3339))
	return invitation, nil
}

func (a API) moveLead(r *http.Request) (api.ManagerGroup, error) {
	if err := a.Group.MoveLead(r.Context(), r.PathValue("name")); err != nil {
		return api.ManagerGroup{}, err
	}
	feature.Changed(r.Context(), "leader", a.Name, r.PathValue("name"))
	return a.Status(), nil
}

func (a API) removeManager(r *http.Request) (api.ManagerGroup, error) {
	if err := a.Group.Remove(r.Context(), r.PathValue("name"), feature.Caller(r.Context()).Name); err != nil {
		return api.ManagerGroup{}, err
	}
	return a.Status(), nil
}
