package operatorapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func (a *API) handleShares(w http.ResponseWriter, r *http.Request) error {
	group, err := pathGroup(r)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, a.Shares.List(r.Context(), group))
}
