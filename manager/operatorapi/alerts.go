package operatorapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func (a *API) alerts() api.Alerts {
	return api.Alerts{Firing: a.Firing(), Receivers: a.Notifier.Receivers()}
}

func (a *API) handleAlerts(w http.ResponseWriter, _ *http.Request) error {
	alerts := a.alerts()
	if a.Silences != nil {
		alerts.Firing = slices.Clone(alerts.Firing)
		for i, alert := range alerts.Firing {
			in, _ := a.Silences.Incident(alert, "")
			alerts.Firing[i].SilencedBy = a.Silences.Matching(alert, in, time.Now())
		}
	}
	return httpkit.WriteJSON(w, alerts)
}

func (a *API) handleTestAlert(w http.ResponseWriter, r *http.Request) error {
	outcomes := a.Notifier.Test(r.Context(), principal(r.Context()).Name)
	if len(outcomes) == 0 {
		return httpkit.Fail(http.StatusConflict, "the manager has no receiver for alerts: start it with --alertmanager-url, --alert-webhook, --alert-webhook-file or --alert-pagerduty-key-file")
	}
	return httpkit.WriteList(w, outcomes)
}
