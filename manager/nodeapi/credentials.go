package nodeapi

import (
	"net/http"
	"strconv"

	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

// handleCredentials gives a node the changes of its group's credential list that it lacks.
func (a *API) handleCredentials(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "after: want the serial that the node has, or 0")
	}
	return httpkit.WriteJSON(w, a.credentials(n.Group, after))
}
