package notify

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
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
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		n, _ := start(t, Options{Settings: Settings{Webhooks: []string{"slack=" + hookURL}}, Dir: t.TempDir(), Transport: h})
		n.Update(down("a"))
		testkit.Step(time.Hour)
		h.got = nil
		n.Update([]api.Alert{troubleAlert(alerting.TroubleWarningRule, "warning", "node/lease"), down("z")[0]})
		testkit.Step(time.Minute)
		var states []string
		for _, line := range h.got {
			if state, isFirst := strings.CutPrefix(line, "*"); isFirst {
				states = append(states, strings.Split(state, "*")[0])
			}
		}
		if want := []string{"CRITICAL", "WARNING", "RESOLVED"}; !slices.Equal(states, want) {
			t.Errorf("got %q; want the states %q", h.got, want)
		}
	})
}

func TestEpisodesOfOneMomentAreAllTold(t *testing.T) {
	episode := func(text string, severity api.Severity, announced time.Time) api.IncidentEpisode {
		return api.IncidentEpisode{Severity: severity, Brief: api.Brief{Headline: text}, Announced: announced}
	}
	now := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	in := api.Incident{ID: "1", Episodes: []api.IncidentEpisode{
		episode("first", api.Critical, time.Time{}),
		episode("slow", api.Warning, now),
		episode("down", api.Critical, now),
	}}
	e := entry{Alert: critical}
	e.take(about(in))
	n := notice{e, stepEpisode}
	wantText(t, message{alerts: []notice{n}}, "CRITICAL new problem: down", "Note: Also: slow")

	e.told = n.taken(now)
	e.take(about(in))
	if e.hasNews() {
		t.Error("the same episodes are news again")
	}
	in.Episodes = append(in.Episodes, episode("gone", api.Critical, now.Add(2*time.Second)))
	e.take(about(in))
	if _, b := (notice{e, stepEpisode}).says(); !e.hasNews() || b.Headline != "gone" {
		t.Errorf("two seconds later: got the news %t with %q; want the further episode", e.hasNews(), b.Headline)
	}
}
