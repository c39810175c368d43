package notify

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A room is a Slack webhook without a socket.
type room struct {
	mu       sync.Mutex // guards messages
	messages []string
}

func (r *room) RoundTrip(req *http.Request) (*http.Response, error) {
	var body struct{ Text string }
	err := json.NewDecoder(req.Body).Decode(&body)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.messages = append(r.messages, body.Text)
	return httptest.NewRecorder().Result(), err
}

// after lets time pass, and returns the messages since the last call.
func (r *room) after(d time.Duration) []string {
	testkit.Step(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	messages := r.messages
	r.messages = nil
	return messages
}

// outageOf returns the alert of a group's incident.
func outageOf(group, label string) api.Alert {
	return api.Alert{
		Labels:      map[string]string{"alertname": alerting.IncidentRule, "severity": "critical", "incident": label, "group": group},
		Annotations: map[string]string{"summary": "Requests of " + group + " fail."},
	}
}

func incidentOfGroup(a api.Alert) api.Incident {
	return api.Incident{ID: a.Labels["group"], Groups: []binnacle.Group{groupOf(a)}}
}

func inRoom(t *testing.T, s story, test func(*feed, *room)) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		n, _ := start(t, Options{Settings: Settings{Webhooks: []string{"slack=" + hookURL}}, Dir: t.TempDir(), Transport: r})
		n.tell(s)
		test(n, r)
	})
}

func TestGroupsThatFailTogetherShareAMessage(t *testing.T) {
	companions := func(a api.Alert) []binnacle.Group {
		if groupOf(a) == "staging" {
			return []binnacle.Group{"production"}
		}
		return nil
	}
	s := func(a api.Alert, _ string) alerting.Notification {
		return alerting.Notification{Incident: incidentOfGroup(a), Companions: companions(a)}
	}
	for later, want := range map[time.Duration]int{6 * time.Second: 1, companionsWithin + time.Second: 2} {
		inRoom(t, s, func(n *feed, r *room) {
			n.Update([]api.Alert{outageOf("staging", "a")})
			testkit.Step(later)
			n.Update([]api.Alert{outageOf("staging", "a"), outageOf("production", "b")})
			if got := r.after(time.Second); len(got) != want || strings.Count(fmt.Sprint(got), "CRITICAL") != 2 {
				t.Errorf("%v apart: got %q; want both groups in %d messages", later, got, want)
			}
		})
	}
}

func TestFirstIncidentOfEachGroupIsShown(t *testing.T) {
	const groups = 2*maxChatAlerts + 3

	inRoom(t, storyOf(incidentOfGroup), func(n *feed, r *room) {
		var alerts []api.Alert
		for i := range groups {
			alerts = append(alerts, outageOf(fmt.Sprint("g", i), fmt.Sprint(i)))
		}
		n.Update(alerts)
		if got := fmt.Sprint(r.after(time.Second)); strings.Count(got, "CRITICAL") != groups {
			t.Errorf("got %q; want a line for each of %d groups", got, groups)
		}
	})
}

// A receiver that was down can still have the alert of staging when production gets its label.
func TestLabelThatPassesToAnotherGroupIsNews(t *testing.T) {
	inRoom(t, storyOf(incidentOfGroup), func(n *feed, r *room) {
		n.Update([]api.Alert{outageOf("staging", "orders")})
		r.after(time.Minute)
		var got []string
		for range 2 {
			n.Update([]api.Alert{outageOf("production", "orders")})
			got = append(got, r.after(time.Second)...)
		}
		if len(got) != 2 || !strings.Contains(got[0], "*RESOLVED* the alert “Requests of staging") || !strings.Contains(got[1], "*CRITICAL* Requests of production") {
			t.Errorf("got %q; want the end in staging, and then the start in production", got)
		}
	})
}

func TestNewFaultIsFollowedByNoRecovery(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Minute, 5 * time.Minute} {
		inRoom(t, nil, func(n *feed, r *room) {
			change := func(in api.Incident) {
				n.tell(storyOf(func(api.Alert) api.Incident { return in }))
				n.refresh()
			}
			outage := api.IncidentEpisode{Kind: api.IncidentFailing, Severity: api.Critical, Since: time.Now()}
			change(api.Incident{ID: "1", Episodes: []api.IncidentEpisode{outage}})
			n.Update([]api.Alert{outageOf("shop", "orders")})
			r.after(time.Minute)
			outage.Until = time.Now()
			change(api.Incident{ID: "1", Until: outage.Until, Episodes: []api.IncidentEpisode{outage}})
			r.after(pause)
			next := api.IncidentEpisode{Kind: api.IncidentFailing, Severity: api.Warning, Since: time.Now(), Announced: time.Now()}
			change(api.Incident{ID: "1", Episodes: []api.IncidentEpisode{outage, next}})
			if got := r.after(8 * time.Minute); len(got) != 1 || !strings.Contains(got[0], "*WARNING* new problem") {
				t.Errorf("after a pause of %v: got %q; want only the new fault", pause, got)
			}
		})
	}
}
