package nodeapi

import (
	"encoding/json"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

const (
	routeTries = "POST /v1/nodes/{id}/tries"
	// forwardedTries is to routeTries what forwardedReports is to routePreviewReport.
	forwardedTries = "/peer/v1/try"
	// maxTryReport has room for the bodies of as many calls as a request may make, even if they are escaped.
	maxTryReport = 16 << 20
)

func (a *API) handleTries(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	var report api.TryReport
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxTryReport)).Decode(&report); err != nil {
		return httpkit.Fail(http.StatusBadRequest, "the report of a try is invalid or too large")
	}
	return httpkit.WriteJSON(w, a.rollout.NextTry(n.ID, n.Group, report))
}
