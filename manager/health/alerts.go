package health

import (
	"cmp"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const alertsLink = "/alerts"

// alertTroubles lists the firing alerts that the known troubles do not cover, and
// the receivers that do not take their alerts.
func alertTroubles(s *Seen, known []api.Trouble) (out []api.Trouble) {
	for _, a := range s.Alerts.Firing {
		severity := a.Severity()
		switch {
		case a.Redundant && a.Name() == "BinnacleBackendHostEjected": // if it harms clients, there is an incident too
			severity = api.Info
		case a.Redundant, alerting.HasLine(a, known): // A fixed rule has a line of its own while its harm lasts.
			continue
		}
		t := api.Trouble{
			Key: alerting.Key(a), Severity: severity,
			Subject: "Alert:", Text: strings.TrimSuffix(a.Summary(), "."), Link: alertsLink, Since: a.Since,
		}
		t.Group, t.OfService = alerting.GroupOf(a)
		out = append(out, t)
	}
	for _, r := range s.Alerts.Receivers {
		if r.Unreached > 0 || (r.Error != "" && r.Waiting > 0) {
			out = append(out, receiverTrouble(&r))
		}
	}
	return out
}

// receiverTrouble names no service, because the other receivers hear of it whatever their filters.
func receiverTrouble(r *api.AlertReceiver) api.Trouble {
	t := api.Trouble{Key: "receiver/" + r.Name, Severity: api.Warning, Subject: "Receiver " + r.Name, Text: "is not accepting alerts", Link: alertsLink}
	if r.Unreached > 0 {
		t.Severity = api.Critical
		t.Text += ", so " + words.Plural(r.Unreached, "critical alert") + words.Agree(r.Unreached, " has", " have") + " reached nobody"
	}
	t.Text += ": " + cmp.Or(r.Error, "it takes too long")
	return t
}
