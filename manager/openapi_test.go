package manager

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

// TestDescribedResponses makes calls that no other test of this package completes, so that
// startTest checks their responses against the OpenAPI description too.
func TestDescribedResponses(t *testing.T) {
	parallel(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	m := startTest(t, func(o *Options) { o.Alerts.Webhooks = []string{receiver.URL} })
	f, admin := newFleetOfPayments(t, m), newAPIToken(t, m, "admin")
	logIn(t, httptest.NewRequest("GET", "/", nil), func(w http.ResponseWriter, r *http.Request) error {
		return m.access.LoginWithToken(w, r, admin.Secret, false)
	})
	fill := strings.NewReplacer("GROUP", "/v1/groups/payments", "NODE", "/v1/nodes/"+string(f.node), "SESSION", m.access.Sessions()[0].ID)
	const sources = `{"main": "main.tmpl", "files": {"main.tmpl": "{\"version\": 3}"}}`
	for _, c := range []struct{ call, body, mediaType string }{
		{call: "GET /v1/openapi.json"},
		{call: "POST /v1/alerts/test"},
		{call: "GET /v1/license/simulate?expire_in=0s"},
		{call: "DELETE /v1/sessions/SESSION"},
		{call: "GET GROUP/changes?route=/a"},
		{call: "POST GROUP/api-keys?wait=0s", body: `{"name": "shop"}`},
		{call: "GET GROUP/api-keys"},
		{call: "POST GROUP/api-keys/revoke?wait=0s", body: `{"name": "shop"}`},
		{call: "POST GROUP/revocations?wait=0s", body: `{"claim": "sub", "values": ["ann"], "expires_in": 60}`},
		{call: "GET GROUP/revocations"},
		{call: "GET GROUP/revocations/review"},
		{call: "POST GROUP/revocations/review?wait=0s", body: `{"decision": "dismiss"}`},
		{call: "DELETE GROUP/revocations?claim=sub&value=ann&wait=0s"},
		{"POST GROUP/revisions", `{"config": "{\"version\": 3}", "sources": ` + sources + "}", api.RenderedType},
		{call: "GET GROUP/sources"},
		{call: "POST GROUP/rollouts", body: `{"revision": 2, "strategy": "steps"}`},
		{call: "POST /v1/rollouts/r2/pause"},
		{call: "POST /v1/rollouts/r2/resume"},
		{call: "PUT GROUP/git", body: `{"url": "https://git.example/gateways"}`},
		{call: "GET NODE"},
		{call: "POST NODE/revoke"},
	} {
		method, path, _ := strings.Cut(fill.Replace(c.call), " ")
		r, w := httptest.NewRequest(method, path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+admin.Secret)
		r.Header.Set("Content-Type", cmp.Or(c.mediaType, "application/json"))
		m.handler.ServeHTTP(w, r)
		if w.Code >= 300 {
			t.Errorf("%s: status %d: %s", c.call, w.Code, w.Body)
		}
	}
}
