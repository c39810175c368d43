package notify

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func troubleAlert(rule, severity, trouble string) api.Alert {
	return api.Alert{Labels: map[string]string{"alertname": rule, "severity": severity, "trouble": trouble}}
}

func TestAlertsOfOneTroubleShareAConversation(t *testing.T) {
	low := troubleAlert(alerting.TroubleWarningRule, "warning", "telemetry/disk")
	full := troubleAlert(alerting.TroubleRule, "critical", "limit/disk")
	readOnly := api.Alert{Labels: map[string]string{"alertname": "BinnacleReadOnly", "severity": "critical"}}
	for _, a := range []api.Alert{full, readOnly} {
		if keyOf(a, formatSlack) != keyOf(low, formatSlack) {
			t.Errorf("a chat has another conversation for %v", a.Labels)
		}
		if keyOf(a, formatJSON) == keyOf(low, formatJSON) {
			t.Errorf("a webhook does not get %v as an alert of its own", a.Labels)
		}
	}
	other := troubleAlert(alerting.TroubleRule, "critical", "deploys/crash-loop")
	if keyOf(other, formatSlack) == keyOf(full, formatSlack) {
		t.Error("a crash loop is in the conversation of the disk")
	}
}

func TestStoredAlertJoinsItsConversation(t *testing.T) {
	const stored = `[{"labels":{"alertname":"BinnacleTrouble","severity":"critical","trouble":"node/lease"},"sent":"2030-01-02T03:04:00Z"}]`

	q, err := decodeQueue([]byte(stored), formatSlack, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	e := q[keyOf(troubleAlert(alerting.TroubleWarningRule, "warning", "node/lease"), formatSlack)]
	if e == nil || e.next(formatSlack, 0, time.Now()) != "" {
		t.Errorf("got %+v; want a conversation with nothing to send", e)
	}
}

func TestWorstNewsComesFirst(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.fire(down("a")...)
		testkit.Step(time.Hour / 2)
		g.fire(troubleAlert(alerting.TroubleWarningRule, "warning", "node/lease"), down("z")[0])
		testkit.Step(time.Minute)
		var got []string
		for _, e := range g.pager.Events()[1:] {
			got = append(got, e.Action+" "+e.Payload.Severity)
		}
		if want := []string{"trigger critical", "trigger warning", "resolve critical"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}
