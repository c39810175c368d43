package nodeapi

import (
	"cmp"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

// handleBootstrap gives a node the bundle with which it can start new nodes of its
// group while no manager answers.
func (a *API) handleBootstrap(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	signer := cmp.Or(a.authority.IssuerOf(r.TLS.PeerCertificates[0]), a.authority)
	revision := api.PlanRevision{RevisionRef: a.rollout.GroupRevision(n.Group)}
	revision.PrivateProxies = a.rollout.HasPrivateProxies(n.Group, revision.Number)
	bundle, err := a.registry.BootstrapBundle(r.Context(), signer, n, revision)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, bundle)
}
