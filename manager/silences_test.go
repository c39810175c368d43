package manager

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
)

// TestAcknowledgeAndSilence follows an alert of one group to PagerDuty, its operators, the timeline and the audit log.
func TestAcknowledgeAndSilence(t *testing.T) {
	t.Parallel()
	var pager pagerduty.Service
	server := httptest.NewServer(&pager)
	t.Cleanup(server.Close)
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	m := startTest(t, func(o *Options) {
		o.Alerts.Interval, o.Alerts.PagerDutyURL, o.Alerts.PagerDutyKeyFiles = 200*time.Millisecond, server.URL, []string{file(pagerduty.Key)}
		o.Alerts.RulesFile = file("groups: [{name: own, rules: [{alert: Always, expr: vector(1), labels: {group: shop}}]}]")
	})
	admin, shop, other := newAPIToken(t, m, "admin").Secret, newAPIToken(t, m, "viewer", "operator@shop").Secret, newAPIToken(t, m, "viewer", "operator@edge").Secret
	call := func(token, route, body string) *httptest.ResponseRecorder {
		method, path, _ := strings.Cut(route, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token)
		m.handler.ServeHTTP(w, r)
		return w
	}
	onlyShop := func(route, body string) []byte {
		t.Helper()
		refused, w := call(other, route, body), call(shop, route, body)
		if refused.Code != http.StatusForbidden || w.Code/100 != 2 {
			t.Fatalf("%s: got %d for another group's operator, and %d for its own: %s", route, refused.Code, w.Code, w.Body)
		}
		return w.Body.Bytes()
	}
	shows := func(path string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			testkit.WaitFor(t, path+" has "+text, func() bool { return strings.Contains(call(admin, "GET "+path, "").Body.String(), text) })
		}
	}

	testkit.WaitFor(t, "the incident is sent and stored", func() bool { return len(pager.Events()) == 1 && m.silences.Groups("1") != nil })
	onlyShop("POST /v1/incidents/1/acknowledgement", `{"note": "on it"}`)
	var s api.Silence
	if err := json.Unmarshal(onlyShop("POST /v1/silences", `{"matchers": [{"name": "incident_id", "value": "1"}], "duration": "1h", "reason": "known fault"}`), &s); err != nil {
		t.Fatal(err)
	}
	shows("/v1/alerts", s.ID)
	shows("/v1/incidents", s.ID, "on it")
	shows("/v1/incidents/1", "the acknowledgement to pagerduty-1", "known fault", "silenced_by")
	onlyShop("DELETE /v1/silences/"+s.ID, "")
	onlyShop("DELETE /v1/incidents/1/acknowledgement", "")
	shows("/v1/incidents/1", `"unsilenced"`, `"unacknowledged"`)
	shows("/v1/audit", "on it", "known fault", "incident 1")
}
