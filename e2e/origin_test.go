//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// failAtRedis is a backend whose call to Redis fails. It exports its spans before it responds.
func failAtRedis(c *cluster) http.HandlerFunc {
	const spans = `{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "payments"}}]}, "scopeSpans": [{"spans": [
		{%[1]s, "spanId": "0000000000000001", "parentSpanId": %[2]q, "name": "GET", "kind": 2, "status": {"code": 2}},
		{%[1]s, "spanId": "0000000000000002", "parentSpanId": "0000000000000001", "name": "incr", "kind": 3,
			"status": {"code": 2, "message": "ECONNREFUSED redis://app:hunter2@cache"}, "attributes": [{"key": "db.system.name", "value": {"stringValue": "redis"}}]}]}]}]}`
	token := c.token("otlp.token")
	return func(w http.ResponseWriter, r *http.Request) {
		defer w.WriteHeader(http.StatusInternalServerError)
		parent, now := strings.Split(r.Header.Get("traceparent"), "-"), time.Now().UnixNano()
		if len(parent) != 4 || parent[3] != "01" {
			return
		}
		common := fmt.Sprintf(`"traceId": %q, "startTimeUnixNano": "%d", "endTimeUnixNano": "%d"`, parent[1], now, now+1000)
		req, err := http.NewRequestWithContext(r.Context(), http.MethodPost, c.otlp+"/v1/traces", strings.NewReader(fmt.Sprintf(spans, common, parent[2])))
		if err != nil {
			panic(err)
		}
		req.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}}
		if resp, err := defaultClient.Do(req); err == nil {
			resp.Body.Close()
		}
	}
}

// TestOrigin follows the spans of a backend to a chat, to the lists of backends, and to readers with different rights.
func TestOrigin(t *testing.T) {
	testkit.Parallel(t)
	const want = "Root cause in payments, at its call to Redis: connection refused"
	var messages testkit.Buffer
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&messages, r.Body) }))
	t.Cleanup(chat.Close)
	c := startManager(t, "--alert-webhook", "slack="+chat.URL)
	s := newStage(c, scene{name: "shop"})
	backend := s.backend()
	backend.set(failAtRedis(c))
	conf := drillConfig(drillEndpoint("/pay", backend.URL))
	conf["timeout"] = "2m" // a busy machine must not add another cause
	s.node(conf)
	s.client("/pay", 8).timeout = testkit.Timeout
	s.open()

	testkit.WaitFor(t, "the chat gets the origin", func() bool { return strings.Contains(messages.String(), want[len("R"):]) }) // A title has it in lower case.
	var id string
	testkit.WaitFor(t, "the incident is stored", func() bool {
		list, err := c.client.Incidents(t.Context(), time.Time{}, time.Time{})
		for _, in := range list {
			if len(in.Origins) > 0 {
				id = in.ID
			}
		}
		return err == nil && id != ""
	})
	c.expectText("/v1/dependencies", `"Redis"`)
	for right, seesText := range map[string]bool{"traces:read": true, "operator@shop": true, "operator@other": false, "consumers:read": false} {
		token, err := c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: strings.NewReplacer(":", "-", "@", "-").Replace(right), Role: "viewer", Rights: []string{right}})
		if err != nil {
			t.Fatal(err)
		}
		reader, err := api.NewClient(c.base, token.Secret, defaultClient)
		if err != nil {
			t.Fatal(err)
		}
		var report string
		testkit.WaitFor(t, "the report for "+right, func() error {
			report, err = reader.IncidentReport(t.Context(), id)
			if !strings.Contains(report, "gateway → payments → Redis") || seesText && !strings.Contains(report, "ECONNREFUSED") {
				return fmt.Errorf("got %s, %v", report, err)
			}
			return nil
		})
		if strings.Contains(report, "hunter2") || strings.Contains(report, "ECONNREFUSED") != seesText {
			t.Errorf("%s sees too much: %s", right, report)
		}
		behind, err := reader.Dependencies(t.Context(), time.Now().Add(-time.Hour))
		if mayRead := right == "traces:read"; (err == nil) != mayRead || mayRead && (len(behind.Items) != 1 || behind.Items[0].To != "Redis") {
			t.Errorf("%s sees %+v, %v behind the backends; want Redis only with all traces", right, behind, err)
		}
	}
	var ofOthers api.DependencyList
	if err := c.get("/v1/dependencies?not_group=shop", c.token("admin.token"), &ofOthers); err != nil || len(ofOthers.Items) > 0 {
		t.Errorf("got %+v, %v behind the backends of other services", ofOthers, err)
	}
	if told := messages.String() + c.must("events", "-o", "json") + c.must("incidents", "-o", "json"); strings.Contains(told, "ECONNREFUSED") {
		t.Errorf("a message or a record has the text of the error: %s", told)
	}
	c.expectText("/v1/backends", `"payments"`)
	c.expectText("/v1/traffic?by=backend", `"payments"`)
	c.expectText("/v1/incidents/"+id, "backend payments at 127.0.0.1")
	t.Run("on the page", func(t *testing.T) { checkOneMoment(newTab(t, chromium.Start(t), c), want) })
}

// checkOneMoment looks at an incident that has all failed requests of a cluster. Wherever its count is drawn, it must be that of the chart.
func checkOneMoment(p *tab, origin string) {
	const counts = `['[data-testid="impact"]', '[data-line="failed"]'].map(s => +document.querySelector(s)?.textContent.match(/\d[\d,]*/)?.[0].replaceAll(',', ''))`
	agree := func(view string) {
		p.wait(view+" has both counts", counts+".every(n => n > 0)")
		if got := eval[[]int](p, counts); got[0] != got[1] {
			p.t.Errorf("%s: the incident has %d requests, and the chart %d", view, got[0], got[1])
		}
	}
	p.wait("the browser's tab shows the incident", `document.title.includes('Critical: ') && document.title.includes('/pay fail')`)
	p.wait("the card has the origin, and the summary does not repeat it", shows("cause", origin)+" && !"+shows("sentence", "/pay"))
	agree("the overview")
	p.click("incident")
	p.wait("the incident is open", shows("origin", "Redis"))
	p.wait("its map has the way to Redis in color", `document.querySelector('.column-behind a:not(.box-calm)')?.textContent.includes('Redis') === true`)
	agree("the incident")
	p.calm("an origin")
}
