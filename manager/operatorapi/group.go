package operatorapi

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// ForwardedPrefix is where the leader serves Handler to the other managers.
const ForwardedPrefix = "/peer/v1/operator"

// atLeader passes the changes of a route on to the leader, which guards and audits them.
func (a *API) atLeader(rt feature.Route, local httpkit.HandlerFunc) httpkit.HandlerFunc {
	if a.Group == nil {
		return local
	}
	leader := a.Group.AtLeader(ForwardedPrefix, local)
	return func(w http.ResponseWriter, r *http.Request) error {
		if rt.Changes() || rt.AtLeader != nil && rt.AtLeader(r) {
			return leader(w, r)
		}
		return local(w, r)
	}
}

// members returns the managers of the group, or none if this one can have no group.
func (a *API) members() []api.Manager {
	if a.Group == nil {
		return nil
	}
	return a.Group.Status(nil).Managers
}

// cutOffSince returns since when this manager has been cut off from its group, or the zero time.
func (a *API) cutOffSince() time.Time {
	if a.Group == nil {
		return time.Time{}
	}
	return a.Group.CutOffSince()
}

// markingStale says in a header that the responses of h may be out of date.
func (a *API) markingStale(h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if since := a.cutOffSince(); !since.IsZero() {
			w.Header().Set(api.HeaderStale, since.UTC().Format(time.RFC3339))
		}
		return h(w, r)
	}
}

// checkFresh refuses a secret route while this manager is cut off.
func (a *API) checkFresh(rt feature.Route) error {
	if !rt.Secret || a.cutOffSince().IsZero() {
		return nil
	}
	return httpkit.Fail(http.StatusServiceUnavailable,
		"manager %s is cut off from its group and cannot check whether your token is still valid, so it does not send configurations or backups; use another manager", a.Name)
}
