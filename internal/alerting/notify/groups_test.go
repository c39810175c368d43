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

// storyOf returns an Options.Story that knows only incidents.
func storyOf(incidentOf func(api.Alert) api.Incident) func(api.Alert, string, func(binnacle.Group) bool) alerting.Story {
	return func(a api.Alert, _ string, _ func(binnacle.Group) bool) alerting.Story {
		return alerting.Story{Incident: incidentOf(a), IsCovered: a.Redundant}
	}
}

func inRoom(t *testing.T, o Options, test func(*Notifier, *room)) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		o.Webhooks = []string{"slack=" + hookURL}
		o.Dir = t.TempDir()
		o.Transport = r
		if o.Story == nil {
			o.Story = storyOf(incidentOfGroup)
		}
		n, _ := start(t, o)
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
	story := func(a api.Alert, _ string, _ func(binnacle.Group) bool) alerting.Story {
		return alerting.Story{Incident: incidentOfGroup(a), Companions: companions(a)}
	}
	for later, want := range map[time.Duration]int{6 * time.Second: 1, companionsWithin + time.Second: 2} {
		inRoom(t, Options{Story: story}, func(n *Notifier, r *room) {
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

	inRoom(t, Options{}, func(n *Notifier, r *room) {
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
	inRoom(t, Options{}, func(n *Notifier, r *room) {
		n.Update([]api.Alert{outageOf("staging", "orders")})
		r.after(time.Minute)
		var got []string
		for range 2 {
			n.Update([]api.Alert{outageOf("production", "orders")})
			got = append(got, r.after(time.Second)...)
		}
		if len(got) != 2 || !strings.HasPrefix(got[0], "*RESOLVED* Requests of staging") || !strings.HasPrefix(got[1], "*CRITICAL* Requests of production") {
			t.Errorf("got %q; want the end in staging, and then the start in production", got)
		}
	})
}

func TestNewFaultIsFollowedByNoRecovery(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Minute, 5 * time.Minute} {
		var mu sync.Mutex // guards in
		var in api.Incident
		change := func(f func()) {
			mu.Lock()
			defer mu.Unlock()
			f()
		}
		lookUp := func(api.Alert) (now api.Incident) {
			change(func() { now = in })
			return now
		}
		inRoom(t, Options{Story: storyOf(lookUp)}, func(n *Notifier, r *room) {
			outage := api.IncidentEpisode{Kind: api.IncidentFailing, Severity: api.Critical, Since: time.Now()}
			change(func() { in = api.Incident{ID: "1", Episodes: []api.IncidentEpisode{outage}} })
			n.Update([]api.Alert{outageOf("shop", "orders")})
			r.after(time.Minute)
			outage.Until = time.Now()
			change(func() { in = api.Incident{ID: "1", Until: outage.Until, Episodes: []api.IncidentEpisode{outage}} })
			r.after(pause)
			next := api.IncidentEpisode{Kind: api.IncidentFailing, Severity: api.Warning, Since: time.Now(), Announced: time.Now()}
			change(func() { in = api.Incident{ID: "1", Episodes: []api.IncidentEpisode{outage, next}} })
			if got := r.after(8 * time.Minute); len(got) != 1 || !strings.HasPrefix(got[0], "*WARNING* New episode") {
				t.Errorf("after a pause of %v: got %q; want only the new fault", pause, got)
			}
		})
	}
}
