package nodeapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

func (a *API) handleShares(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	req, err := httpkit.ReadJSONLenient[api.ShareRequest](w, r)
	switch {
	case err != nil:
		return err
	case len(req.Limits) > api.MaxGroupLimits:
		return httpkit.Fail(http.StatusBadRequest, "a node may have shares of at most %d limits, but asks for %d", api.MaxGroupLimits, len(req.Limits))
	case a.behind():
		return httpkit.Fail(http.StatusServiceUnavailable, "this manager is cut off from its group, and does not know the demand of all nodes")
	}
	return httpkit.WriteJSON(w, a.shares.Assign(n.ID, n.Name, n.Group, req.Limits))
}
