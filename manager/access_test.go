package manager

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func newAPIToken(t *testing.T, m *Manager, role string, rights ...string) api.CreatedToken {
	t.Helper()
	token, err := m.access.Create(t.Context(), api.NewToken{Name: "test", Role: role, Rights: rights})
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// bodyOf returns the body of the response to a call. token may be empty.
func bodyOf(h http.Handler, method, path, token, body string) string {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	h.ServeHTTP(w, r)
	return w.Body.String()
}

func TestAnonymousCallsAreCountedInTheAuditLog(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.AnonymousRole = "admin" })
	h := m.handler
	const calls = 10
	for _, path := range []string{"/logout", "/login", "/login/sso/logout", "/v1/login/device", "/v1/login/token", "/v1/tokens"} {
		before := m.audit.Head().Seq
		for i := range calls {
			bodyOf(h, http.MethodPost, path, "", fmt.Sprintf(`{"key%d":1}`, i))
		}
		if got := m.audit.Head().Seq - before; got == 0 || got >= calls {
			t.Errorf("%d calls of %s made %d records", calls, path, got)
		}
	}
	before := m.audit.Head().Seq
	for range calls {
		bodyOf(h, http.MethodPost, "/v1/tokens", "", `{"kind":"join"}`)
	}
	if got := m.audit.Head().Seq - before; got < calls {
		t.Errorf("%d anonymous changes made %d records", calls, got)
	}
}

func TestClientsBehindATrustedProxy(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.TrustedProxies = []string{"127.0.0.1"} })
	login := func(client, token string) []*http.Cookie {
		r := httptest.NewRequest(http.MethodPost, "http://"+m.HTTPAddr()+"/login", strings.NewReader(url.Values{"token": {token}}.Encode()))
		r.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "X-Forwarded-For": {client}, "X-Forwarded-Proto": {"https"}}
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.Cookies()
	}
	for range 12 {
		login("192.0.2.1", "wrong")
	}
	if got := login("192.0.2.2", newAPIToken(t, m, "admin").Secret); len(got) != 1 || !got[0].Secure {
		t.Errorf("another client got the cookies %v; want a secure session", got)
	}
	if got, err := m.audit.List(audit.Filter{Refused: true}); err != nil || len(got) == 0 || got[0].From != "192.0.2.1" {
		t.Errorf("refused calls: got %+v, %v; want the failed login of 192.0.2.1", got, err)
	}
	if got := get(t, m, "/v1/nodes", "", map[string]string{"X-Forwarded-For": "127.0.0.2"}); got != http.StatusUnauthorized {
		t.Errorf("a forwarded loopback address: got %d; want 401", got)
	}
}

func TestTokensNameTheirCreator(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	admin := newAPIToken(t, m, "admin")
	for _, body := range []string{`{"kind":"join"}`, `{"kind":"api","name":"ci","role":"admin"}`} {
		var got api.Token
		if err := json.Unmarshal([]byte(bodyOf(m.handler, http.MethodPost, "/v1/tokens", admin.Secret, body)), &got); err != nil || got.CreatedBy != admin.ID {
			t.Errorf("%s: got %+v, %v; want the creator %s", body, got, err, admin.ID)
		}
	}
}

func TestGroupOperatorSeesOwnSpans(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	td := ptrace.NewTraces()
	for _, s := range []struct {
		trace, id, parent byte
		name, group       string
	}{
		{1, 1, 0, "hidden-balancer", ""}, {1, 2, 1, "own-gateway", "edge"}, {1, 3, 2, "own-backend", ""},
		{1, 4, 3, "hidden-gateway", "payments"}, {1, 5, 4, "hidden-backend", ""}, {2, 6, 0, "hidden-gateway", "payments"},
	} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", s.name)
		if s.group != "" {
			rs.Resource().Attributes().PutStr(binnacle.AttrGroup, s.group)
		}
		span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		span.SetName(s.name)
		span.SetKind(ptrace.SpanKindServer)
		span.Attributes().PutStr("url.path", "/"+s.name)
		span.SetTraceID([16]byte{15: s.trace})
		span.SetSpanID([8]byte{s.id})
		span.SetParentSpanID([8]byte{s.parent})
		span.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-time.Minute)))
		span.SetEndTimestamp(span.StartTimestamp())
	}
	spans, err := wire.TracesFromPdata(td)
	if err != nil {
		t.Fatal(err)
	}
	if rejected, why, err := m.traces.WriteTraces(t.Context(), binnacle.Origin{}, spans); rejected > 0 || err != nil {
		t.Fatal(why, err)
	}
	h, token := m.handler, newAPIToken(t, m, "viewer", "operator@edge", "operator@shop")
	const none = `"data":[]`
	for path, want := range map[string]string{
		"traces": "own-backend", "traces/1": "own-backend", "v3/traces/1": "own-gateway", "traces?traceID=1&traceID=2": "own-gateway",
		"services": "own-gateway", "operations?service=own-gateway": "own-gateway", "operations?service=hidden-gateway": none,
		"traces/2": "not found", "traces?tag=binnacle.group:payments": none, "traces?operation=hidden-backend": none, "dependencies": "403",
	} {
		if got := bodyOf(h, http.MethodGet, "/jaeger/api/"+path, token.Secret, ""); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%s: got %s; want %s and nothing hidden", path, got, want)
		}
	}
	if got := bodyOf(h, http.MethodGet, "/api/traces", token.Secret, ""); strings.Contains(got, "hidden") {
		t.Errorf("/api/traces: got %s; want nothing hidden", got)
	}
	for query, want := range map[string]string{"": "own-gateway", "trace_id=1": "own-gateway", "trace_id=2": `"items":[]`, "group=payments": `"items":[]`} {
		if got := bodyOf(h, http.MethodGet, "/v1/requests?"+query, token.Secret, ""); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("/v1/requests?%s: got %s; want %s and nothing hidden", query, got, want)
		}
	}
	reader := newAPIToken(t, m, "viewer", "operator@edge", "traces:read")
	if got := bodyOf(h, http.MethodGet, "/jaeger/api/traces/1", reader.Secret, ""); !strings.Contains(got, "hidden-backend") {
		t.Errorf("with traces:read: got %s; want the whole trace", got)
	}
}

func TestRefusedSenderIsAnEvent(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	proxy := otlp.Sender{Peer: netip.MustParseAddrPort("127.0.0.1:1"), Header: http.Header{"Via": {"1.1 proxy"}}.Get}
	if _, err := m.identifyUnmanaged(proxy, false); err == nil {
		t.Fatal("a proxy without a token was accepted")
	}
	h, token := m.handler, newAPIToken(t, m, "viewer")
	testkit.WaitFor(t, "an event with the reason", func() bool {
		return strings.Contains(bodyOf(h, http.MethodGet, "/v1/events", token.Secret, ""), "a proxy needs a token")
	})
}
