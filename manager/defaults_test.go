package manager

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// exportFrom gives the handler of an OTLP port a span as if it came from a public address, and returns the response.
func exportFrom(m *Manager, hasTLS bool, token, service string) *httptest.ResponseRecorder {
	now := time.Now().UnixNano()
	body := fmt.Sprintf(`{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": %q}}]}, "scopeSpans": [{"spans": [{
		"traceId": "4bf92f3577b34da6a3ce929d0e0e4736", "spanId": "00f067aa0ba902b7", "name": "a", "startTimeUnixNano": %d, "endTimeUnixNano": %[2]d}]}]}]}`, service, now)
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/traces", strings.NewReader(body))
	r.RemoteAddr = "203.0.113.9:4000"
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+token)
	m.receiver.HTTPHandler(m.identifierOf(hasTLS)).ServeHTTP(w, r)
	return w
}

func TestATokenInClearTextFromAPublicAddress(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	var token string
	run := func(name string, change func(*Options), test func(*testing.T, *Manager)) {
		t.Run(name, func(t *testing.T) {
			m := startTest(t, func(o *Options) {
				o.DataDir = dir
				change(o)
			})
			if token == "" {
				token = newAPIToken(t, m, "admin").Secret
			}
			test(t, m)
		})
	}
	want := func(t *testing.T, w *httptest.ResponseRecorder, status int) {
		t.Helper()
		if w.Code != status {
			t.Errorf("got status %d and %s; want %d", w.Code, w.Body, status)
		}
	}
	run("is refused", func(*Options) {}, func(t *testing.T, m *Manager) {
		want(t, exportFrom(m, false, token, "shop"), http.StatusForbidden)
		want(t, exportFrom(m, true, token, "billing"), http.StatusOK)
		got := bodyOf(m.handler, http.MethodGet, "/v1/senders", token, "")
		if !strings.Contains(got, "--otlp-clear-text-from") || strings.Contains(got, "shop") {
			t.Errorf("got the senders %s; want the remedy, and nothing of the refused export", got)
		}
	})
	run("is allowed by its network", func(o *Options) { o.OTLPClearTextFrom = []string{"203.0.113.0/24"} }, func(t *testing.T, m *Manager) {
		want(t, exportFrom(m, false, token, "shop"), http.StatusOK)
		if err := m.store.Delete(t.Context(), "clear-text/exemption"); err != nil { // as an earlier version leaves the state
			t.Fatal(err)
		}
	})
	run("is exempt after an upgrade", func(*Options) {}, func(t *testing.T, m *Manager) {
		want(t, exportFrom(m, false, token, "shop"), http.StatusOK)
		want(t, exportFrom(m, false, token, "new"), http.StatusForbidden)
		for _, path := range []string{"/v1/senders", "/v1/cluster"} {
			testkit.WaitFor(t, path+" has the warning", func() bool {
				return strings.Contains(bodyOf(m.handler, http.MethodGet, path, token, ""), "in clear text, from shop at 203.0.113.9")
			})
		}
		bodyOf(m.handler, http.MethodDelete, "/v1/senders/clear-text", token, "")
		want(t, exportFrom(m, false, token, "shop"), http.StatusForbidden)
	})
}

func TestNewTokens(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	admin := newAPIToken(t, m, "admin").Secret
	f := func(body, want string) {
		t.Helper()
		if got := bodyOf(m.handler, http.MethodPost, "/v1/tokens", admin, body); !strings.Contains(got, want) {
			t.Errorf("%s: got %s; want %s", body, got, want)
		}
	}
	f(`{"kind": "join", "name": "pods"}`, `"group":"default"`)
	f(`{"kind": "join", "name": "pods", "group": "edge"}`, `"group":"edge"`)
	f(`{"kind": "join", "name": "any", "all_groups": true}`, `"name":"any","created"`)
	f(`{"kind": "join", "group": "edge", "all_groups": true}`, `"status":400`)

	f(`{"kind": "api", "name": "ci", "role": "viewer", "rights": ["traces:read", "audit:read"]}`, `"secret"`)
	f(`{"kind": "api", "name": "ci", "role": "viewer", "rights": ["audit:read", "traces:read"]}`, `"secret"`)
	f(`{"kind": "api", "name": "ci", "role": "viewer"}`, `"status":409`)
	f(`{"kind": "api", "name": "CI ", "role": "admin", "rights": ["audit:read", "traces:read"]}`, `"status":409`)
	f(`{"kind": "api", "name": "pods", "role": "viewer"}`, `"status":409`)
	f(`{"kind": "join", "name": "ci"}`, `"status":409`)
	f(`{"kind": "api", "name": "Manager", "role": "viewer"}`, "is reserved")
	f(`{"kind": "join", "name": "manager"}`, "is reserved")

	first, err := os.ReadFile(filepath.Join(m.opts.tokensDir(), "join.token"))
	if err != nil {
		t.Fatal(err)
	}
	tokens, _ := m.tokens.List(t.Context())
	i := slices.IndexFunc(tokens, func(tok api.Token) bool { return strings.HasPrefix(string(first), tok.ID+".") })
	if i < 0 || tokens[i].Group != binnacle.DefaultGroup {
		t.Errorf("got the join tokens %+v; want the first one for the group default", tokens)
	}
}
