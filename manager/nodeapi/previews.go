package nodeapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

const (
	routePreviewReport = "PUT /v1/nodes/{id}/previews/{preview}"
	// forwardedReports is where the leader takes the reports of nodes that another manager has authenticated.
	forwardedReports = "/peer/v1/preview"
)

// previewReports returns the handler that brings the reports of previews to the leader.
func (a *API) previewReports() nodeFunc {
	h := httpkit.HandlerFunc(a.handlePreviewReport)
	if a.group != nil {
		h = a.group.AtLeader(forwardedReports, h)
		mux := http.NewServeMux()
		mux.Handle(routePreviewReport, httpkit.Serve(a.log, h))
		a.group.HandleForwarded(forwardedReports, mux)
	}
	return func(w http.ResponseWriter, r *http.Request, _ membership.Record) error { return h(w, r) }
}

func (a *API) handlePreviewReport(w http.ResponseWriter, r *http.Request) error {
	n, ok := a.registry.Record(binnacle.NodeID(r.PathValue("id")))
	if !ok {
		return httpkit.Fail(http.StatusNotFound, "no node has the id %.40q", r.PathValue("id"))
	}
	report, err := httpkit.ReadJSONLenient[api.PreviewReport](w, r)
	if err != nil {
		return err
	}
	if err := a.rollout.ReportPreview(r.Context(), n.ID, n.Group, r.PathValue("preview"), report); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
