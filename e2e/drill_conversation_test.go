//go:build drill

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
)

// TestDrillConversation counts the messages of one incident, while three leaders in a row are killed.
// A second incident is silenced throughout.
func TestDrillConversation(t *testing.T) {
	var mu sync.Mutex
	var chat []string
	var pager pagerduty.Service
	mux := http.NewServeMux()
	mux.Handle("/v2/enqueue", &pager)
	mux.HandleFunc("/slack", func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Text string }
		_ = json.NewDecoder(r.Body).Decode(&body) // an empty text fails below
		mu.Lock()
		defer mu.Unlock()
		chat = append(chat, body.Text)
		t.Logf("%s Slack: %q", time.Now().Format(time.TimeOnly), body.Text)
	})
	receivers := httptest.NewServer(mux)
	t.Cleanup(receivers.Close)
	await := func(messages, events int) {
		t.Helper()
		for deadline := time.Now().Add(13 * time.Minute); ; time.Sleep(time.Second) {
			mu.Lock()
			got := len(chat)
			mu.Unlock()
			if got > messages || len(pager.Events()) > events || time.Now().After(deadline) {
				t.Fatalf("got %d messages and the events %+v; want %d and %d", got, pager.Events(), messages, events)
			} else if got == messages && len(pager.Events()) == events {
				return
			}
		}
	}

	flags := []string{
		"--alert-webhook", "slack=" + receivers.URL + "/slack", "--alert-groups", "slack=shop,staging", "--alert-page-url", receivers.URL,
		"--alert-pagerduty-url", receivers.URL + "/v2/enqueue", "--alert-pagerduty-key-file", textFile(t, pagerduty.Key), "--alert-severity", "pagerduty=critical",
	}
	a := startManager(t, append(flags, "--name", "a")...)
	g := newManagerGroup(a)
	g.invite("b", a, flags...)
	g.invite("c", a, flags...)
	killLeader := func() {
		time.Sleep(3 * time.Second) // no message is in flight
		name := g.await("any one", "a", "b", "c")
		g.by[name].manager.kill(t)
		t.Logf("%s killed %s; %s leads", time.Now().Format(time.TimeOnly), name, g.await("one more failure", g.except(name)...))
		time.Sleep(10 * time.Second)
		g.by[name].runManager()
		g.await("any one", "a", "b", "c")
	}
	var backends []*drillBackend
	respond := func(h http.HandlerFunc) {
		for _, b := range backends {
			b.set(h)
		}
	}
	failure := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }
	for _, group := range []string{"shop", "staging"} {
		s := newStage(a, scene{name: group})
		b := s.backend()
		backends = append(backends, b)
		s.node(drillConfig(drillEndpoint("/orders", b.URL)))
		s.client("/orders", 10)
		s.open()
	}
	g.by["b"].must("silence", "add", "group=staging", "--for", "1h", "--reason", "load test")
	time.Sleep(time.Minute)

	respond(respondAfter(800 * time.Millisecond))
	await(1, 0)
	killLeader()
	pager.UseUp(pagerduty.PerMinute)
	respond(failure)
	await(2, 1)
	_, id, _ := strings.Cut(pager.Events()[0].DedupKey, "/")
	g.by["c"].must("incidents", "ack", id, "--note", "<!channel> on it")
	await(2, 2)
	killLeader()
	respond(healthyResponse)
	time.Sleep(40 * time.Second)
	respond(failure) // the cause returns
	time.Sleep(20 * time.Second)
	respond(healthyResponse)
	time.Sleep(2 * time.Minute)
	killLeader()
	await(3, 2) // the chat has heard of the recovery
	await(3, 3)
	time.Sleep(10 * time.Second)
	await(3, 3)

	var events []string
	for i, e := range pager.Events() {
		events = append(events, fmt.Sprint(e.Action, " ", strings.HasSuffix(e.DedupKey, id)))
		if state := []string{"*WARNING*", "*CRITICAL*", "*RESOLVED*"}[i]; !strings.Contains(chat[i], state) || !strings.Contains(chat[i], "/incidents/"+id) {
			t.Errorf("message %d: got %q; want %s and a link to %s", i+1, chat[i], state, id)
		}
	}
	if !slices.Equal(events, []string{"trigger true", "acknowledge true", "resolve true"}) || pager.Answered(http.StatusBadRequest) > 0 {
		t.Errorf("PagerDuty got %+v", pager.Events())
	}
	t.Logf("PagerDuty took %d events and throttled %d\n%s%s", len(events), pager.Answered(http.StatusTooManyRequests), a.must("incidents"), a.must("incidents", "show", id))
}
