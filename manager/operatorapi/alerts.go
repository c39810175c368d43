package operatorapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func (a *API) alerts() api.Alerts {
	return api.Alerts{Firing: a.Firing(), Receivers: a.Notifier.Receivers()}
}

func (a *API) handleAlerts(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, a.alerts())
}

func (a *API) handleTestAlert(w http.ResponseWriter, r *http.Request) error {
	outcomes := a.Notifier.Test(r.Context(), principal(r.Context()).Name)
	if len(outcomes) == 0 {
		return httpkit.Fail(http.StatusConflict, "the manager has no receiver for alerts: start it with --alertmanager-url, --alert-webhook or --alert-webhook-file")
	}
	return httpkit.WriteList(w, outcomes)
}
