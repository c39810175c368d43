package engine

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// withService is conf with a host and the blocks of the service.
func withService(host, blocks string, endpoints ...string) []byte {
	return fmt.Appendf(nil, `{"version": 4, "timeout": "1m", "host": [%q], "extra_config": {%s}, "endpoints": [%s]}`, host, blocks, strings.Join(endpoints, ","))
}

// expectStatus sends a GET with pairs of a header and its value.
func expectStatus(t *testing.T, e *Engine, status int, target string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, target, nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	e.Handler().ServeHTTP(w, r)
	if w.Code != status {
		t.Errorf("GET %s with %q: got %d; want %d", target, headers, w.Code, status)
	}
	return w
}

// newAuthorizer serves both kinds of authorizer, and a backend that repeats who is calling.
func newAuthorizer(t *testing.T) (*httptest.Server, *atomic.Int64) {
	var calls atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch who := r.Header.Get("Authorization"); r.URL.Path {
		case "/introspect": // a token is its own answer
			calls.Add(1)
			fmt.Fprint(w, r.PostFormValue("token"))
		case "/check":
			calls.Add(1)
			if status, err := strconv.Atoi(who); err == nil {
				w.Header().Set("Location", "/login")
				w.WriteHeader(status)
			} else if r.Header.Get("X-Forwarded-Method")+r.Header.Get("X-Forwarded-Uri") == "GET/a?secret" {
				w.WriteHeader(http.StatusForbidden)
			} else if who != "" {
				w.Header().Set("X-User", who)
			}
		default:
			w.Header().Set("Cache-Control", "public, max-age=600")
			fmt.Fprintf(w, `{"user":%q}`, strings.Join(r.Header["X-User"], "")+r.Header.Get("X_User"))
		}
	}))
	t.Cleanup(s.Close)
	return s, &calls
}

func TestForwardAuthentication(t *testing.T) {
	s, calls := newAuthorizer(t)
	list := NewCredentials()
	e := New(Options{Credentials: list})
	defer e.Close(t.Context())
	if err := e.Apply(t.Context(), withService(s.URL, `"auth/forward": {"url": "`+s.URL+`/check", "cache_ttl": "1h", "propagate_headers": ["x-user"], "consumer_header": "X-User"}`,
		`{"endpoint": "/a", "extra_config": {"auth/forward": {}}, "backend": [{"url_pattern": "/a", "extra_config": {"qos/http-cache": {}}}]}`,
		`{"endpoint": "/all/*", "input_headers": ["*"], "extra_config": {"auth/forward": {}}, "backend": [{"url_pattern": "/"}]}`,
		`{"endpoint": "/open", "input_headers": ["*"], "backend": [{"url_pattern": "/open"}]}`), ref(1)); err != nil {
		t.Fatal(err)
	}
	f := func(status int, target, who string) *httptest.ResponseRecorder {
		t.Helper()
		w := expectStatus(t, e, status, target, "Authorization", who, "X-User", "root", "X_User", "root", "X-Forwarded-Uri", "/open")
		if want := fmt.Sprintf(`{"user":%q}`, who); status == 200 && strings.TrimSpace(w.Body.String()) != want {
			t.Errorf("GET %s: got %s; want %s", target, w.Body, want)
		}
		return w
	}
	var wg sync.WaitGroup
	for range 200 {
		wg.Go(func() { f(200, "/a", "ann") })
	}
	wg.Wait()
	if calls.Load() != 1 {
		t.Errorf("200 equal requests made %d calls; want 1", calls.Load())
	}
	expired := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp": 1}`)) + ".x"
	f(200, "/a", expired)
	f(200, "/a", expired)
	if calls.Load() != 3 {
		t.Errorf("got %d calls; want one more for each request with an expired token", calls.Load())
	}
	f(200, "/a", "bob")
	f(200, "/all/b", "")
	f(200, "/open", "")
	f(400, "/all/a", "ann")
	f(403, "/a?secret", "ann")
	f(401, "/a", "401")
	f(503, "/a", "404")
	f(503, "/a", "500")
	if got := f(302, "/a", "302").Header().Get("Location"); got != "/login" {
		t.Errorf("Location: got %q; want /login", got)
	}
	list.Update([]api.Credential{{Kind: api.CredentialToken, Field: "sub", Value: "ann", Revoked: true, Changed: 1}})
	f(401, "/a", "ann")
	s.Close()
	f(503, "/a", "eve")
}

func TestIntrospection(t *testing.T) {
	s, _ := newAuthorizer(t)
	e := newEngine(t, withService(s.URL, `"auth/introspection": {"url": "`+s.URL+`/introspect", "propagate_claims": [["sub", "X-User"]]}`,
		`{"endpoint": "/a", "extra_config": {"auth/introspection": {"roles": ["crew"], "scopes": ["read"]}}, "backend": [{"url_pattern": "/a"}]}`))
	const good = `{"active": true, "sub": "ann", "roles": ["crew"], "scope": "write read"`
	for token, status := range map[string]int{
		good + `}`: 200, good + `, "exp": 1}`: 401, good + `, "token_use": "refresh_token"}`: 401, good + `, "exp": "soon"}`: 503,
		`{"active": true, "roles": ["crew"]}`: 403, `{"active": true, "scope": "read"}`: 403,
		``: 401, `{"active": false}`: 401, `{"active": "true"}`: 503, `null`: 503, `<html>`: 503,
	} {
		for range 2 { // the second may come from the cache
			w := expectStatus(t, e, status, "/a", "Authorization", token, "X-User", "root")
			if status == 200 {
				sameJSON(t, w.Body.String(), `{"user": "ann"}`)
			}
		}
	}
}

func TestPreviewReusesAnswers(t *testing.T) {
	s, calls := newAuthorizer(t)
	running := string(withService(s.URL, "", `{"endpoint": "/a", "extra_config": {"auth/forward": {"url": "`+s.URL+`/check"}}, "backend": [{"url_pattern": "/a"}]}`))
	e := newEngine(t, []byte(running))
	result, sent := runPreview(t, e, running, strings.Replace(running, `"url_pattern"`, `"deny": ["user"], "url_pattern"`, 1), "GET /a", true)
	if !strings.Contains(module.JSONText(result), `"user"`) || calls.Load() != sent {
		t.Errorf("%d requests made %d calls; want as many, and the lost field in %s", sent, calls.Load(), module.JSONText(result))
	}
	if result, _ = runPreview(t, e, running, strings.Replace(running, s.URL+"/check", "http://127.0.0.1:10", 1), "GET /a", true); !strings.Contains(module.JSONText(result), string(reason.AuthorizerUnavailable)) {
		t.Errorf("a wrong url is not found: %s", module.JSONText(result))
	}
}

func TestFaultsOfReplacementsForPlugins(t *testing.T) {
	for _, block := range []string{
		`"auth/forward": {}`, `"auth/forward": null`, `"auth/forward": false`, `"auth/forward": {"url": "auth:80"}`,
		`"auth/forward": {"url": "http://a", "cache_ttl": "5"}`, `"auth/forward": {"url": "http://a", "input_headers": ["*"]}`,
		`"auth/introspection": {"url": "http://a", "propagate_claims": [["sub"]]}`, `"auth/introspection": {"url": "http://a", "scopes_matcher": "ALL"}`,
		`"auth/introspection": {"url": "http://a", "scope": ["orders"]}`,
		`"modifier/response-headers": {"add": {"A": ["b\nc"]}}`, `"modifier/response-headers": {"delete": ["content-length"]}`,
	} {
		if Check(t.Context(), conf(`{"endpoint": "/a", "extra_config": {`+block+`}, `+okBackend+`}`)) == nil {
			t.Errorf("%s: no fault", block)
		}
	}
	const forward = `"auth/forward": {"url": "http://a"}`
	for _, open := range [][]byte{withService("http://a", forward), withService("http://a", "", `{"endpoint": "/a", "backend": [{"url_pattern": "/", "extra_config": {`+forward+`}}]}`)} {
		if Check(t.Context(), open) == nil {
			t.Errorf("%s protects nothing, and has no fault", open)
		}
	}
	if got := ExclusiveCheck(conf(`{"extra_config": {"auth/basic": {}, ` + forward + `}}`)); got != "auth/forward" {
		t.Errorf("ExclusiveCheck: got %q; want auth/forward", got)
	}
}
