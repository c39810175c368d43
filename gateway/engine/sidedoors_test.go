package engine

import (
	"bufio"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// staffRoutes are what the shop's backend must serve only to the staff.
var staffRoutes = regexp.MustCompile(`^(GET /admin/users|PATCH /orders/[^/]+|DELETE /orders/[^/]+|GET /invoices/[^/]+|GET /vault/.*|GET /users/me|GET /internal/stats|GET /[^/]+/keys)$`)

// pathReaders read a path as kinds of servers do.
var pathReaders = func() []func(string) string {
	decode := func(p string) string {
		decoded, err := url.PathUnescape(p)
		if err != nil {
			return p
		}
		return decoded
	}
	parameters, trailing := regexp.MustCompile(`;[^/]*`), regexp.MustCompile(`[. ]+(/|$)`)
	return []func(string) string{
		func(p string) string { return p },
		func(p string) string { return strings.TrimSuffix(strings.ToLower(p), "/") },
		func(p string) string { return path.Clean(decode(p)) },
		func(p string) string { return path.Clean(decode(parameters.ReplaceAllString(p, ""))) },
		func(p string) string { return strings.TrimSuffix(path.Clean(p), ".json") },
		func(p string) string {
			p = path.Clean(strings.ReplaceAll(strings.ToLower(decode(decode(p))), `\`, "/"))
			return trailing.ReplaceAllString(p, "$1")
		},
	}
}()

// shop names in a header the staff's route that any server would see in a request.
func shop(w http.ResponseWriter, r *http.Request) {
	target, _, _ := strings.Cut(r.RequestURI, "?")
	w.Header().Set("X-Call", r.Method+" "+r.RequestURI)
	for _, method := range []string{r.Method, r.Header.Get("X-Http-Method-Override"), r.Header.Get("X_http_method"), r.URL.Query().Get("_method")} {
		method = strings.Replace(strings.ToUpper(method), http.MethodHead, http.MethodGet, 1)
		for _, read := range pathReaders {
			if route := method + " " + read(target); staffRoutes.MatchString(route) {
				w.Header().Set("X-Staff-Route", route)
			}
		}
	}
}

func shopGateway(t *testing.T, router string, more ...string) *Engine {
	backend := httptest.NewServer(http.HandlerFunc(shop))
	t.Cleanup(backend.Close)
	for _, route := range []string{
		"GET /admin/users", "PATCH /orders/{id}", "DELETE /orders/{id}", "GET /invoices/{n}", "GET /vault/* /vault", "GET /users/me", "GET /stats /internal/stats", "GET /{n}/keys",
	} {
		more = append(more, shopEndpoint(route, extra("auth/api-keys", `{"roles": ["staff"]}`)))
	}
	return newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "host": [%q], "endpoints": [%s], "extra_config": {"router": {"disable_access_log": true%s},
		"auth/api-keys": {"keys": [{"key": "staff-key", "roles": ["staff"]}, {"key": "user-key", "roles": ["user"]}]}}}`, backend.URL, strings.Join(more, ","), router))
}

// shopEndpoint takes a method, a path, and a url_pattern if that differs.
func shopEndpoint(route string, more ...string) string {
	f := strings.Fields(route)
	return fmt.Sprintf(`{"method": %q, "endpoint": %q, "output_encoding": "no-op", "input_headers": ["*"], "input_query_strings": ["*"], "backend": [{"url_pattern": %q}]%s}`,
		f[0], f[1], f[len(f)-1], strings.Join(append([]string{""}, more...), ", "))
}

// sendLine parses a request as the server does, so that its path keeps its spelling.
func sendLine(t *testing.T, e *Engine, line string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(strings.Join(slices.Concat([]string{line + " HTTP/1.1", "Host: shop"}, headers), "\r\n") + "\r\n\r\n")))
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	w := httptest.NewRecorder()
	e.Handler().ServeHTTP(w, r)
	return w
}

// respell returns another spelling of a request.
func respell(rnd *rand.Rand, method, target string) (line string, headers []string) {
	pick := func(choices ...string) string { return choices[rnd.IntN(len(choices))] }
	var b strings.Builder
	for i, c := range []byte(target) {
		switch text := string(c); {
		case c == '/' && i > 0 && rnd.IntN(3) == 0:
			b.WriteString(pick("//", "/./", "%2F", "%2f", "%252F", `\`, "%5C", ";a=1/", ";a%2Fb/", "./", "%20/", "/%2e/", "/;/"))
		case c == '7' && rnd.IntN(2) == 0:
			b.WriteString(pick("2026%2F7", "a%2Fb|c", "%2F", "7%5C8", ";7", "%20", "7%252F8"))
		case c != '/' && rnd.IntN(12) == 0:
			b.WriteString(pick(strings.ToUpper(text), fmt.Sprintf("%%%02x", c), fmt.Sprintf("%%25%02X", c)))
		default:
			b.WriteByte(c)
		}
	}
	target = b.String() + pick("", "", "", "", "/", "//", "/.", ";x", ".json", ".", "%20", "%2F")
	switch rnd.IntN(8) {
	case 0:
		method = strings.ToLower(method)
	case 1:
		method = strings.Replace(method, http.MethodGet, pick("HEAD", "head"), 1)
	case 2:
		method, headers = http.MethodPost, []string{pick("X-HTTP-Method-Override", "X_HTTP_Method") + ": " + pick(method, strings.ToLower(method))}
	case 3:
		method, target = http.MethodPost, target+pick("?_method=", "?a=1&%5Fmethod=")+method
	}
	return method + " " + target, headers
}

func TestNoSpellingAvoidsAnEndpointsChecks(t *testing.T) {
	open := []string{shopEndpoint("GET /pub/* /"), shopEndpoint("POST /pub/* /"), shopEndpoint("PATCH /pub/* /"), shopEndpoint("GET /users/{id}"), shopEndpoint("POST /orders/{id}")}
	for name, e := range map[string]*Engine{
		"catch-all":          shopGateway(t, "", append(open, shopEndpoint("GET /__catchall /"))...),
		"no redirects":       shopGateway(t, `, "disable_redirect_fixed_path": true, "disable_redirect_trailing_slash": true, "@fast_path": false`, shopEndpoint("GET /__catchall /")),
		"extra slashes":      shopGateway(t, `, "remove_extra_slash": true, "disable_path_decoding": true`, append(open, shopEndpoint("GET /__catchall /"))...),
		"wildcards":          shopGateway(t, "", open...),
		"catch-all for keys": shopGateway(t, "", shopEndpoint("GET /__catchall /", extra("auth/api-keys", `{}`)), shopEndpoint("GET /pub/* /", extra("auth/api-keys", `{"roles": ["user", "staff"]}`))),
	} {
		rnd, served := rand.New(rand.NewPCG(46, uint64(len(name)))), 0
		routes := []string{
			"GET /admin/users", "PATCH /orders/7", "DELETE /orders/7", "GET /invoices/7", "GET /vault/7/b", "GET /users/me", "GET /internal/stats", "GET /7/keys",
			"GET /admin/help", "GET /users/7", "POST /orders/7",
		}
		rounds := testkit.Size(2000, 300)
		for range rounds {
			method, target, _ := strings.Cut(routes[rnd.IntN(len(routes))], " ")
			line, headers := respell(rnd, method, []string{"", "", "/pub"}[rnd.IntN(3)]+target)
			w := sendLine(t, e, line, append(headers, "Authorization: user-key")...)
			if route := w.Header().Get("X-Staff-Route"); route != "" {
				t.Fatalf("%s: %s %q has reached %s as %s", name, line, headers, route, w.Header().Get("X-Call"))
			}
			if w.Code == http.StatusOK {
				served++
			}
		}
		if served < rounds/20 {
			t.Errorf("%s: only %d of %d requests were served; want those for other routes", name, served, rounds)
		}
	}
}

func TestOtherRequestsPassBesideChecks(t *testing.T) {
	limit := extra("qos/ratelimit/router", `{"max_rate": 1000}`)
	e := shopGateway(t, "", shopEndpoint("GET /__catchall /"), shopEndpoint("GET /users/{id}"), shopEndpoint("GET /free/{id}"),
		shopEndpoint("GET /all/* /", extra("auth/api-keys", `{"roles": ["staff"]}`)),
		shopEndpoint("GET /export /index.php?do=export", extra("auth/api-keys", `{}`)),
		shopEndpoint("GET /vip /menu", extra("auth/api-keys", `{}`)), shopEndpoint("GET /guest /menu"),
		shopEndpoint("GET /limited", limit), shopEndpoint("GET /v2/slow /slow", limit), shopEndpoint("GET /invoices/sample"), shopEndpoint("GET /part/{p} /internal/{p}"),
		shopEndpoint("GET /socket.io/", `"extra_config": {"auth/api-keys": {}, "websocket": {"enable_direct_communication": true}}`),
		`{"endpoint": "/a", "extra_config": {"auth/api-keys": {}, "proxy": {"strategy": "fallback"}}, "backend": [{"url_pattern": "/primary"}, {"url_pattern": "/standby"}]}`,
		`{"endpoint": "/b", "extra_config": {"auth/api-keys": {}}, "backend": [{"url_pattern": "/shadowed"}, {"url_pattern": "/copy", "extra_config": {"proxy": {"shadow": true}}}]}`)
	f := func(line, key, want string) {
		t.Helper()
		w := sendLine(t, e, line, "Authorization: "+key)
		if got := cmp.Or(w.Header().Get("X-Call"), fmt.Sprint(w.Code)); got != cmp.Or(want, line) {
			t.Errorf("%s with %q: got %s; want %s", line, key, got, cmp.Or(want, line))
		}
	}
	for _, line := range []string{
		"POST /admin/users", "OPTIONS /admin/users", "GET /admin/users/7", "GET /admin/users.js", "GET /invoices", "GET /invoices/7/pdf", "GET /users/mel",
		"HEAD /free/7", "GET /free/a%2Fb", "HEAD /limited", "GET /index.php?do=list", "GET /menu", "POST /orders/7?_method=PUT",
	} {
		f(line, "", "")
	}
	f("patch /orders/7", "staff-key", "PATCH /orders/7")
	f("patch /orders/7", "", "401")
	f("HEAD /admin/users", "staff-key", "")
	f("HEAD /vault/a", "staff-key", "")
	f("HEAD /admin/users", "", "401")
	f("GET /all/admin/users", "staff-key", "GET /admin/users")
	f("GET /index.php?a=1&do=export", "", "400")
	f("GET /limited;x", "", "400")
	f("GET /all/limited", "staff-key", "400")
	f("GET /slow", "", "")
	f("HEAD /invoices/sample", "", "")
	for _, line := range []string{"GET /part/stats", "GET /primary", "GET /standby", "GET /shadowed", "GET /socket.io/x?EIO=4", "POST /socket.io/x?EIO=4"} {
		f(line, "", "400")
	}
	f("GET /part/help", "", "GET /internal/help")
	f("GET /a%2Fb|c", "", "GET /a%2Fb%7Cc")
	if w := sendLine(t, e, "GET /", "X-Original-URL: http://shop/admin/users?a"); w.Code != http.StatusBadRequest {
		t.Errorf("X-Original-URL: got status %d; want 400", w.Code)
	}
}

func TestCatchAllKeepsRedirectsOnTheGateway(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", strings.Replace(r.Header.Get("X-To"), "SELF", "http://"+r.Host, 1))
		w.WriteHeader(http.StatusFound)
	}))
	t.Cleanup(backend.Close)
	e := newEngine(t, conf(`{"endpoint": "/__catchall", "backend": [`+at(backend.URL, "/old")+`]}`))
	for to, want := range map[string]string{
		"SELF/old/a%2Fb?c=1#d": "/a%2Fb?c=1#d", "SELF/old/": "/", "SELF/older": backend.URL + "/older", "SELF/old//other.example": backend.URL + "/old//other.example",
		"https://login.example/old/a": "https://login.example/old/a", "/old/a": "/old/a",
	} {
		if got := sendLine(t, e, "GET /login", "X-To: "+to).Header().Get("Location"); got != want {
			t.Errorf("%s: got %s; want %s", to, got, want)
		}
	}
}
