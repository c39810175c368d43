package engine

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// mirror responds with the request line, a header and the body that it got.
func mirror(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/old/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/login", "/old/login":
			http.Redirect(w, r, "/landed", http.StatusFound)
		default:
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %s %s%s", r.Method, r.RequestURI, r.Header.Get("X-Tenant")+r.Header.Get("X-User"), body)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func routesConfig(backend string, fast bool) []byte {
	noop := func(path, pattern string, more ...string) string {
		return fmt.Sprintf(`{"endpoint": %q, "output_encoding": "no-op", "backend": [%s]%s}`, path, at(backend, pattern), strings.Join(append([]string{""}, more...), ", "))
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {"router": {"@fast_path": %t, "health_path": "/up"}}, "endpoints": [%s]}`, fast, strings.Join([]string{
		noop("/v1/*", "/", `"input_query_strings": ["q"]`),
		noop("/v1/*", "/write", `"method": "POST"`),
		noop("/t/{id}/*", "/tenants/{id}/?of={id}"),
		noop("/once/*", "/", extra("qos/ratelimit/router", `{"max_rate": 1, "every": "24h"}`)),
		noop("/private/*", "/", extra("auth/validator", `{"alg": "HS256", "disable_jwk_security": true, "jwk_url": "`+backend+`", "propagate_claims": [["sub", "x-user"]]}`)),
		noop("/users/{id}", "/u/{id}"),
		noop("/follow", "/login"),
		`{"endpoint": "/keep", "output_encoding": "no-op", "backend": [` + at(backend, "/login", extra("backend/http/client", `{"no_redirect": true}`)) + `]}`,
		`{"endpoint": "/__catchall", "backend": [` + at(backend, "/old") + `]}`,
	}, ","))
}

func TestWildcardsCatchAllAndRedirects(t *testing.T) {
	backend := mirror(t)
	for _, fast := range []bool{true, false} {
		e := newEngine(t, routesConfig(backend, fast))
		for _, c := range []struct{ request, want string }{
			{"GET /v1/a/b?q=1&other=2", "200 GET /a/b?q=1 "},
			{"GET /v1/", "200 GET / "},
			{"GET /v1/a%2Fb/100%25/c%3Fd", "200 GET /a%2Fb/100%25/c%3Fd "},
			{"POST /v1/a body", "200 POST /write/a body"},
			{"GET /t/7/a/b", "200 GET /tenants/7/a/b?of=7 "},
			{"GET /t/7/../8/a", "400 error: the path has a .. segment"},
			{"GET /t/7/%252e%252e/8", "400 error: the path has a .. segment"},
			{"GET /t/%2e%2e/a", "400 error: encoded url params"},
			{"GET /t/..;/admin", "400 error: encoded url params"},
			{"GET /users/..%5Cadmin", "400 error: encoded url params"},
			{"GET /once/a", "200 GET /a "},
			{"GET /once/b", "503 "},
			{"GET /private/a", "401 "},
			{"GET /follow", "200 GET /landed "},
			{"GET /keep", "302 /landed"},
			{"GET /legacy/report?a=1&b=2", "200 GET /old/legacy/report?a=1&b=2 acme"},
			{"GET /", "200 GET /old/ acme"},
			{"PUT /users/7 body", "200 PUT /old/users/7 acmebody"},
			{"PROPFIND /users/100%25/x", "200 PROPFIND /old/users/100%25/x acme"},
			{"GET /x?b=2&a=1;c&flag&d=%zz&e=a,b", "200 GET /old/x?b=2&a=1;c&flag&d=%zz&e=a,b acme"},
			{"POST /login body", "302 /landed"},
			{"GET /missing", "404 "},
			{"GET /x/..;/y", "400 error: the path has a .. segment"},
		} {
			fields := append(strings.Fields(c.request), "")
			r, w := httptest.NewRequest(fields[0], fields[1], http.NoBody), httptest.NewRecorder()
			if fields[2] != "" {
				r = httptest.NewRequest(fields[0], fields[1], strings.NewReader(fields[2]))
			}
			r.Header.Set("X-Tenant", "acme")
			r.Header.Set("X-User", "forged")
			e.Handler().ServeHTTP(w, r)
			got := fmt.Sprint(w.Code, " ", w.Body)
			if to := w.Header().Get("Location"); to != "" {
				got = fmt.Sprint(w.Code, " ", to)
			}
			if got != c.want {
				t.Errorf("fast path %t: %s: got %q; want %q", fast, c.request, got, c.want)
			}
		}

		r, w := httptest.NewRequest("GET", "/__health", nil), httptest.NewRecorder()
		r.RemoteAddr = ProbeAddr
		e.Handler().ServeHTTP(w, r)
		if w.Code != http.StatusNotFound {
			t.Errorf("the node's probe got %d %s; want 404 without a backend call", w.Code, w.Body)
		}
	}
}

func TestWildcardsCountUnderTheirTemplate(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 0)
	e := newEngineWith(t, routesConfig(mirror(t), true), tel)
	for _, request := range []string{"GET /v1/a", "GET /v1/b/c", "GET /v1/../x", "GET /legacy", "DELETE /legacy"} {
		method, target, _ := strings.Cut(request, " ")
		e.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, target, nil))
	}
	flush(t, tel)
	if got, want := s.requests(t), []string{"DELETE /__catchall 200: 1", "GET /__catchall 200: 1", "GET /v1/* 200: 2", "GET /v1/* 400: 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

// requests returns the counts of the request durations, sorted.
func (s *sink) requests(t *testing.T) (counts []string) {
	for _, p := range s.points(t, "http.server.request.duration") {
		a := attrs(p.Attributes())
		counts = append(counts, fmt.Sprintf("%s %s %s: %d", a["http.request.method"], a["http.route"], a["http.response.status_code"], p.Count()))
	}
	slices.Sort(counts)
	return counts
}
