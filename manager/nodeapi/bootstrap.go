package nodeapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

// handleBootstrap gives a node the bundle with which it can start new nodes of its
// group while no manager answers.
func (a *API) handleBootstrap(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	bundle, err := a.registry.BootstrapBundle(r.Context(), n, a.rollout.GroupRevision(n.Group))
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, bundle)
}
