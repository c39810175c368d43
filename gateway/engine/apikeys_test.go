package engine

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func apiKeysConfig(backend string, fast bool) []byte {
	endpoint := func(path, block string) string {
		if block != "" {
			block = extra("auth/api-keys", block) + ","
		}
		return fmt.Sprintf(`{"endpoint": %q, %s "input_headers": ["X-Role", "X-Client"], "input_query_strings": ["*"], "backend": [%s]}`, path, block, at(backend, "/"))
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {"router": {"@fast_path": %t},
		"telemetry/opentelemetry": {"layers": {"global": {"report_headers": true}, "proxy": {"report_headers": true}, "backend": {"traces": {"report_headers": true}}}},
		"auth/api-keys": {"propagate_role": "X-Role", "keys": [{"key": "hush", "roles": ["guest", "user"]}, {"key": "other"}]}}, "endpoints": [%s]}`, fast, strings.Join([]string{
		endpoint("/open", ""), endpoint("/any", `{}`), endpoint("/user", `{"roles": ["admin", "user"]}`), endpoint("/slow", `{"client_max_rate": 0.00001}`),
		endpoint("/query", `{"strategy": "query_string", "identifier": "k"}`), endpoint("/header", `{"identifier": "x-client"}`),
	}, ","))
}

func echoRoleAndQuery(t *testing.T) string {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"seen": "%s %s"}`, r.Header.Get("X-Role"), r.URL.RawQuery)
	}))
	t.Cleanup(backend.Close)
	return backend.URL
}

// callWith returns the status and the body of a request with a forged role and one more header.
func callWith(e *Engine, target, header string) string {
	r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	r.Header.Set("X-Role", "forged")
	if name, value, ok := strings.Cut(header, ": "); ok {
		r.Header.Set(name, value)
	}
	e.Handler().ServeHTTP(w, r)
	return strings.TrimSpace(fmt.Sprint(w.Code, " ", w.Body))
}

func TestAPIKeys(t *testing.T) {
	backend := echoRoleAndQuery(t)
	for _, fast := range []bool{true, false} {
		e := newEngine(t, apiKeysConfig(backend, fast))
		f := func(target, header, want string) {
			t.Helper()
			if got := callWith(e, target, header); got != want {
				t.Errorf("fast path %t, %s with %q: got %s; want %s", fast, target, header, got, want)
			}
		}
		const user, anyRole = `200 {"seen":"user "}`, `200 {"seen":"ANY "}`
		f("/open", "", `200 {"seen":" "}`)
		f("/open?k=hush&page=2", "", `200 {"seen":" page=2"}`)
		f("/open?k=colour", "", `200 {"seen":" k=colour"}`)
		f("/any", "", "401")
		f("/any", "Authorization: Bearer wrong", "401")
		f("/any?key=hush", "", "401")
		f("/any", "Authorization: other", anyRole)
		f("/user", "Authorization: Bearer hush", user)
		f("/user", "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte("hush:")), user)
		f("/user", "Authorization: Bearer other", "401")
		f("/header", "X-Client: hush", anyRole)
		f("/query?%6b=hush&page=2", "", `200 {"seen":"ANY page=2"}`)
		f("/query", "Authorization: hush", "401")
		f("/slow", "Authorization: hush", anyRole)

		e.shared.credentials.Update([]api.Credential{
			{Kind: api.CredentialKey, Value: credentials.Digest("issued"), Key: &api.KeyDetails{Name: "n", Roles: []string{"user"}}},
			{Kind: api.CredentialKey, Field: "sha1:salt", Value: credentials.Scheme("sha1:salt").Digest("other"), Revoked: true},
		})
		if err := e.Apply(t.Context(), apiKeysConfig(backend, fast), ref(2)); err != nil {
			t.Fatal(err)
		}
		f("/user", "Authorization: issued", user)
		f("/any", "Authorization: other", "401")
		f("/slow", "Authorization: hush", "429")
		f("/slow", "Authorization: issued", anyRole)
	}
}

func TestSpansHoldNoAPIKey(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	e := newEngineWith(t, apiKeysConfig(echoRoleAndQuery(t), false), tel)
	for _, target := range []string{"/query?k=hush", "/query/?a=1&k=hush", "/nowhere?%6b=hush", "/any?k=hush", "/open?k=hush"} {
		callWith(e, target, "Referer: http://shop/query?k=hush")
	}
	callWith(e, "/header", "X-Client: hush")
	flush(t, tel)
	if len(s.spans()) < 9 {
		t.Errorf("got %d spans; want those of 6 requests and 3 calls", len(s.spans()))
	}
	for _, span := range s.spans() {
		if text := fmt.Sprint(span.Attributes().AsRaw()); strings.Contains(text, "hush") {
			t.Errorf("%s has the key: %s", span.Name(), text)
		}
	}
}

// TestSpansHoldNoHashedKey has a key that only the list knows, and one that only its request reveals.
func TestSpansHoldNoHashedKey(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	e := newEngineWith(t, fmt.Appendf(nil, `{"version": 3, "extra_config": {"auth/api-keys": {"hash": "sha256", "keys": [{"key": %q}]}},
		"endpoints": [{"endpoint": "/u/{id}", "extra_config": {"auth/api-keys": {}}, "backend": [%s]}]}`, credentials.Digest("hushhush"), at(echoRoleAndQuery(t), "/{id}")), tel)
	e.shared.credentials.Update([]api.Credential{{Kind: api.CredentialKey, Value: credentials.Digest("hush-gone"), Revoked: true}})
	callWith(e, "/u/hush-gone", "")
	callWith(e, "/u/bothushhush", "Authorization: hushhush")
	callWith(e, "/u/not-a-key", "Authorization: not-a-key")
	flush(t, tel)
	var all string
	for _, span := range s.spans() {
		all += fmt.Sprintln(span.Attributes().AsRaw())
	}
	if strings.Contains(all, "hush") || strings.Count(all, "/botREDACTED") != 2 || !strings.Contains(all, "/u/not-a-key") {
		t.Errorf("got %s; want both keys masked, also in the call, and the unknown one shown", all)
	}
}

func TestAPIKeyFaults(t *testing.T) {
	f := func(service, endpoint, want string) {
		t.Helper()
		raw := fmt.Appendf(nil, `{"version": 3, %s, "endpoints": [{"endpoint": "/a", %s, "backend": [%s]}]}`, extra("auth/api-keys", service), extra("auth/api-keys", endpoint), at("http://backend:8080", "/"))
		refused, _ := errors.AsType[*BuildError](New(Options{}).Apply(t.Context(), raw, ref(1)))
		if refused == nil || !strings.HasSuffix(refused.Faults[0].Path, want) || strings.Contains(fmt.Sprintf("%#v", refused.Faults), "hush") {
			t.Errorf("%s and %s: got %#v; want a fault at %s that does not quote the key", service, endpoint, refused, want)
		}
	}
	f(`{"keys": ["hush"]}`, `{}`, "/keys/0")
	f(`{"hash": "sha256", "keys": [{"key": "hush"}]}`, `{}`, "/keys/0/key")
	f(`{"roles": ["admin"]}`, `{}`, "/roles")
	f(`{}`, `{"keys": [{"key": "hush"}]}`, "/keys")
	f(`{}`, `{"strategy": "cookie"}`, "/strategy")
	f(`{}`, `{"roles": "admin"}`, "/roles")
}

// The agent carries what TakeLocal returns to the next worker.
func TestRPCRevocationsReachAnotherEngine(t *testing.T) {
	backend, port := newCorpusBackend(t).URL, testkit.FreePort(t)
	first := newEngine(t, []byte(strings.Replace(string(withModules(t, backend, port)), "{", `{"listen_ip": "127.0.0.1",`, 1)))
	revoke(t, port, "jti-one")
	if ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.2:", port)); err != nil {
		t.Errorf("the port is taken beyond listen_ip: %v", err)
	} else {
		ln.Close()
	}
	taken, err := first.shared.credentials.TakeLocal(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	second := newEngine(t, withModules(t, backend, 0))
	second.shared.credentials.Update(taken)
	_, base := serve(t, second, ServerSettings{})
	for jti, want := range map[string]int{"one": http.StatusUnauthorized, "two": http.StatusOK} {
		if status, _ := ask(t, base+"/a", map[string]any{"jti": jti}); status != want {
			t.Errorf("token %s: got %d; want %d", jti, status, want)
		}
	}
}
