// Package alerts shows operators the alerts that fire, and sends test alerts. Package notifications
// decides which those are.
package alerts

import (
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
)

// API serves the alerts.
type API struct {
	List     func() notifications.List
	Notifier *notify.Notifier
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "alerts", Attention: a.hints, Routes: []feature.Route{{
		Pattern: "GET /v1/alerts", Role: access.Viewer,
		ID: "getAlerts", Tag: "events", Summary: "Get the firing alerts and the state of their receivers", Command: "alert",
		Details: "A selection of services leaves out the alerts of other services, and those of the manager. It keeps all receivers.",
		Params:  feature.SelectionParams,
		Handler: feature.OK(a.getAlerts),
	}, {
		Pattern: "POST /v1/alerts/test", Role: access.Admin,
		ID: "testAlert", Tag: "events", Summary: "Send a test alert to each receiver", Command: "alert test",
		Handler: feature.List(a.testAlert),
	}}}
}

// hints returns a line for each receiver whose settings are hardly what was meant. Such lines fire no alert.
func (a API) hints([]api.Node) (lines []api.Trouble) {
	for _, r := range a.Notifier.Receivers() {
		if r.Hint != "" {
			lines = append(lines, api.Trouble{
				Key: "receiver-hint/" + r.Name, Severity: api.Info, Link: "/alerts",
				Subject: "Receiver " + r.Name, Text: "needs a look. " + strings.TrimSuffix(r.Hint, "."),
			})
		}
	}
	return lines
}

func (a API) getAlerts(r *http.Request) (api.Alerts, error) {
	selected := feature.Selected(r)
	out := a.Notifier.WithState(api.Alerts{Firing: []api.Alert{}, Notices: selected.Notices})
	for _, n := range a.List().Firing(alerting.Programs) {
		if selected.Groups.HasAny(n.Groups) {
			n.OpenAt = a.Notifier.OpenAt(n.Alert)
			out.Firing = append(out.Firing, n.Alert)
		}
	}
	return out, nil
}

func (a API) testAlert(r *http.Request) ([]api.AlertReceiver, error) {
	outcomes := a.Notifier.Test(r.Context(), feature.Caller(r.Context()).Name)
	if len(outcomes) == 0 {
		return nil, httpkit.Fail(http.StatusConflict, "the manager has no receiver for alerts: add one with `binnacle receivers add`, or start it with --alert-email, --alertmanager-url, --alert-webhook, --alert-webhook-file or --alert-pagerduty-key-file")
	}
	return outcomes, nil
}
