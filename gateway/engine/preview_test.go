package engine

import (
	"compress/gzip"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func init() { InterceptScriptCalls(false) }

// previewShop is a backend that counts its calls. Each response has the time in it.
type previewShop struct {
	*httptest.Server
	reads, writes atomic.Int64
}

const previewSecret = "0123456789abcdef0123456789abcdef"

func newPreviewShop(t *testing.T) *previewShop {
	s := &previewShop{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "k", "alg": "HS256", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(previewSecret)))
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		if r.Method == http.MethodGet {
			s.reads.Add(1)
		} else {
			s.writes.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/slow":
			time.Sleep(300 * time.Millisecond) // Real time: a slow backend.
		case "/large":
			fmt.Fprintf(w, `{"a": %q}`, strings.Repeat("x", 2<<20))
			return
		case "/events":
			w.Header().Set("Content-Type", "text/event-stream")
		case "/table":
			fmt.Fprint(w, `{"ann@secret.example": 1, "secretuser": {"secretone": {"n": 1}, "secrettwo": {"n": 2}}}`)
			return
		case "/per/secretalice":
			fmt.Fprint(w, `{"per": {"secretalice": {"n": 1}}}`)
			return
		case "/cookies":
			w.Header()["Set-Cookie"] = []string{"sid=secret; HttpOnly", "lang=secret"}
		case "/v1", "/v2":
			fmt.Fprintf(w, `{"ref": %q, "took_ms": %d}`, rand.Text(), r.URL.Path[2])
			return
		case "/gzip":
			if r.Header.Get("Accept-Encoding") == "gzip, br" {
				w.Header().Set("Content-Encoding", "gzip")
				compressed := gzip.NewWriter(w)
				defer compressed.Close()
				fmt.Fprint(compressed, `{"id": 1}`)
			} else {
				fmt.Fprint(w, `{"id": 1}`)
			}
			return
		case "/lively", "/lively/v2":
			jobs := []string{`[]`, `[{"n": 1}]`, `[{"n": 2, "due": true}, {"n": 3}]`}[mathrand.IntN(3)]
			if mathrand.IntN(2) == 0 {
				jobs += `, "discount": 5`
			}
			fmt.Fprintf(w, `{"ref": %q, "jobs": %s}`, rand.Text(), jobs)
			return
		case "/stock":
			fmt.Fprintf(w, `{"ref": %q, "depot": %q}`, rand.Text(), s.URL)
			return
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprintf(w, `{"id": %q, "at": %q, "customer": {"name": "secret", "email": "secret"}, "items": [{"price": 1}]}`, r.URL.Path, time.Now().Format(time.RFC3339Nano))
	}))
	t.Cleanup(s.Close)
	return s
}

func previewToken() string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256","kid":"k"}`)) + "." + encode([]byte(`{"aud":"shop","iss":"us","roles":["user"]}`))
	mac := hmac.New(sha256.New, []byte(previewSecret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

type unlimitedBudget struct{}

func (unlimitedBudget) Begin(context.Context, int) (func(), bool) { return func() {}, true }

// runPreview sends a request until the candidate has had three samples. It returns the result and
// the number of requests.
func runPreview(t *testing.T, e *Engine, running, candidate, request string, live bool) (result api.Preview, sent int64) {
	t.Helper()
	p, err := NewPreview(t.Context(), PreviewConfig{Raw: []byte(running)}, PreviewConfig{Raw: []byte(candidate)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	ours, theirs := net.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	var last atomic.Pointer[api.PreviewFindings]
	var wg sync.WaitGroup
	var errSample, errRun error
	wg.Go(func() { errSample = e.Sample(ours) })
	wg.Go(func() {
		errRun = p.Run(ctx, theirs, api.PreviewOrder{Seconds: 600, Samples: 3, LiveCalls: live}, unlimitedBudget{}, func(f api.PreviewFindings) { last.Store(&f) })
	})
	method, target, _ := strings.Cut(request, " ")
	testkit.WaitFor(t, "three samples", func() bool {
		r := httptest.NewRequest(method, target, nil)
		if method == http.MethodPost {
			r = httptest.NewRequest(method, target, strings.NewReader(`{"card": "secret"}`))
		}
		maps.Copy(r.Header, http.Header{
			"Authorization": {"Bearer " + previewToken()}, "X-Tenant": {"secret"}, "Origin": {"https://shop.example"}, "Access-Control-Request-Method": {"GET"},
			"Content-Type": {"application/json"}, "Accept-Encoding": {"gzip, br"}, "X-Key": {"secret-key-of-the-shop"},
		})
		e.Handler().ServeHTTP(httptest.NewRecorder(), r)
		sent++
		f := last.Load()
		return f != nil && slices.ContainsFunc(f.Endpoints, func(e api.PreviewEndpoint) bool {
			return e.Compared >= 3 || e.Compared == 0 && slices.Max(append(slices.Collect(maps.Values(e.Skipped)), 0)) >= 3 || e.NotPreviewed != ""
		})
	})
	cancel()
	wg.Wait()
	if err := errors.Join(errSample, errRun); err != nil {
		t.Fatal(err)
	}
	if g := e.current.Load(); g.sampler != nil || g.observed.Load() {
		t.Error("the engine still samples after the preview")
	}
	result = api.Preview{PreviewFindings: *last.Load(), Nodes: []api.PreviewNode{{State: api.PreviewNodeDone}}}
	findings.Judge(&result)
	return result, sent
}

func TestPreview(t *testing.T) { previewChanges(t, "true", isQuickChange) }

// isQuickChange chooses the changes of the quick suite. The slow one has all.
func isQuickChange(index int) bool { return index%6 == 0 }

// previewChanges changes one thing at a time in a configuration whose @fast_path is fast.
func previewChanges(t *testing.T, fast string, chosen func(index int) bool) {
	t.Parallel()
	const base = `{"version": 3, "timeout": "60s", "host": ["SHOP"], "extra_config": {"router": {"@fast_path": FAST}, "security/cors": {"allow_origins": ["https://shop.example"]},
		"auth/api-keys": {"identifier": "X-Key", "keys": [{"key": "secret-key-of-the-shop", "roles": ["buyer"]}]}},
	"endpoints": [
		{"endpoint": "/orders/{id}", "input_headers": ["X-Tenant"], "input_query_strings": ["page"], "backend": [{"url_pattern": "/o/{id}"}]},
		{"endpoint": "/orders", "method": "POST", "backend": [{"url_pattern": "/place"}]},
		{"endpoint": "/cart", "backend": [{"url_pattern": "/cart"}], "extra_config": {"auth/validator":
			{"alg": "HS256", "jwk_url": "SHOP/keys", "disable_jwk_security": true, "cache": true, "audience": ["shop"], "issuer": "us", "roles_key": "roles", "roles": ["user"]}}},
		{"endpoint": "/admin", "backend": [{"url_pattern": "/admin"}], "extra_config": {"auth/validator":
			{"alg": "HS256", "jwk_url": "SHOP/keys", "disable_jwk_security": true, "cache": true, "roles_key": "roles", "roles": ["admin"]}}},
		{"endpoint": "/merged", "backend": [{"url_pattern": "/a", "group": "a"}, {"url_pattern": "/b", "allow": ["id"]}]},
		{"endpoint": "/files/*", "backend": [{"url_pattern": "/files"}]},
		{"endpoint": "/redeem", "backend": [{"url_pattern": "/voucher", "extra_config": {"@side_effects": true}}]},
		{"endpoint": "/lively", "backend": [{"url_pattern": "/lively"}]},
		{"endpoint": "/stock", "backend": [{"url_pattern": "/stock"}]},
		{"endpoint": "/broken", "backend": [{"url_pattern": "/missing"}]},
		{"endpoint": "/hasty", "timeout": "30ms", "backend": [{"url_pattern": "/slow"}]},
		{"endpoint": "/slow", "backend": [{"url_pattern": "/slow"}]},
		{"endpoint": "/large", "backend": [{"url_pattern": "/large"}]},
		{"endpoint": "/table", "backend": [{"url_pattern": "/table"}]},
		{"endpoint": "/xml", "output_encoding": "xml", "backend": [{"url_pattern": "/xml"}]},
		{"endpoint": "/events", "output_encoding": "no-op", "backend": [{"url_pattern": "/events"}]},
		{"endpoint": "/balanced", "backend": [{"url_pattern": "/balanced", "host": ["SHOP", "TWIN"]}]},
		{"endpoint": "/hedged", "concurrent_calls": 3, "backend": [{"url_pattern": "/hedged"}]},
		{"endpoint": "/limited", "backend": [{"url_pattern": "/limited"}], "extra_config": {"qos/ratelimit/router": {"max_rate": 1000, "capacity": 1000}}},
		{"endpoint": "/noisy", "backend": [{"url_pattern": "/noisy", "extra_config": {"modifier/martian": {"header.Id": {"scope": ["request"]}}}}],
			"extra_config": {"modifier/lua-proxy": {"allow_open_libs": true, "post": "response.load():data():set('n', math.random())"}}},
		{"endpoint": "/pay", "method": "POST", "extra_config": {"proxy": {"sequential": true}},
			"backend": [{"url_pattern": "/auth", "method": "GET", "group": "a"}, {"url_pattern": "/charge", "group": "c"}, {"url_pattern": "/ship", "group": "s"}]},
		{"endpoint": "/keyed", "backend": [{"url_pattern": "/keyed"}], "extra_config": {"auth/api-keys": {"roles": ["buyer"]}}},
		{"endpoint": "/search", "input_query_strings": ["*"], "backend": [{"url_pattern": "/search"}]},
		{"endpoint": "/per/{user}", "backend": [{"url_pattern": "/per/{user}"}]},
		{"endpoint": "/cookies", "output_encoding": "no-op", "backend": [{"url_pattern": "/cookies"}]},
		{"endpoint": "/gzip", "output_encoding": "no-op", "input_headers": ["X-Tenant"], "backend": [{"url_pattern": "/gzip"}]},
		{"endpoint": "/yaml", "output_encoding": "yaml", "backend": [{"url_pattern": "/yaml", "deny": ["items"]}]},
		{"endpoint": "/versioned", "backend": [{"url_pattern": "/v1"}]},
		{"endpoint": "/script", "backend": [{"url_pattern": "/script"}],
			"extra_config": {"modifier/lua-proxy": {"allow_open_libs": true, "pre": "http_response.new('SHOP/audit', 'POST', 'one'):body()"}}}
	]}`
	const order = "GET /orders/7?page=2"
	const breaking, compatible, identical, partial, inconclusive = api.PreviewBreaking, api.PreviewCompatible, api.PreviewIdentical, api.PreviewPartial, api.PreviewInconclusive
	const auth, charge, ship = `{"url_pattern": "/auth", "method": "GET", "group": "a"}`, `{"url_pattern": "/charge", "group": "c"}`, `{"url_pattern": "/ship", "group": "s"}`
	setHeader := func(scope, name, value string) string {
		return fmt.Sprintf(`, "extra_config": {"modifier/martian": {"header.Modifier": {"scope": [%q], "name": %q, "value": %q}}}`, scope, name, value)
	}
	written := filepath.Join(t.TempDir(), "written")
	for i, c := range []struct {
		name, request, old, new string
		verdict                 api.PreviewVerdict
		want                    string
		// sends says that the candidate calls a backend, and offline that it may not.
		sends, offline bool
	}{
		{name: "reformatted", request: order, old: `"version": 3,`, new: `"version":3,"name":"shop",`, verdict: identical},
		{name: "longer timeout", request: order, old: `"/orders/{id}",`, new: `"/orders/{id}", "timeout": "90s",`, verdict: identical},
		{name: "renamed parameter", request: order, old: `{id}`, new: `{n}`, verdict: identical},
		{name: "balanced hosts", request: "GET /balanced", old: `["SHOP", "TWIN"]`, new: `["TWIN", "SHOP"]`, verdict: identical},
		{name: "concurrent calls", request: "GET /hedged", old: `"concurrent_calls": 3`, new: `"concurrent_calls": 2`, verdict: identical},
		{name: "noise", request: "GET /noisy", old: `"endpoint": "/noisy",`, new: `"endpoint": "/noisy", "timeout": "90s",`, verdict: identical},
		{name: "the same write", request: "POST /orders", old: `"/orders", "method": "POST",`, new: `"/orders", "method": "POST", "timeout": "90s",`, verdict: identical},
		{name: "the same write by a script", request: "GET /script", old: `:body()`, new: `:body() `, verdict: identical},
		{name: "another host", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "host": ["TWIN"]`, verdict: compatible, want: "go to a different host", sends: true},
		{name: "added field", request: "GET /merged", old: `["id"]`, new: `["id", "items"]`, verdict: compatible, want: "gain `items`"},
		{name: "added header", request: "POST /orders", old: `"/orders", "method": "POST",`, new: `"/orders", "method": "POST", "input_headers": ["X-Tenant", "Content-Type"],`, verdict: compatible, want: "gain the header `X-Tenant` (not sent)"},
		{name: "read with side effects", request: "GET /redeem", old: `"/redeem", "backend"`, new: `"/redeem", "input_headers": ["X-Tenant", "Content-Type"], "backend"`, verdict: compatible, want: "gain the header `X-Tenant` (not sent)"},
		{name: "lost mark", request: "GET /redeem", old: `"/voucher", "extra_config": {"@side_effects": true}`, new: `"/vouchers"`, verdict: breaking, want: "have a different path (not sent)"},
		{name: "added endpoint", request: "GET /new", old: `"endpoints": [`, new: `"endpoints": [{"endpoint": "/new", "backend": [{"url_pattern": "/new"}]},`, verdict: compatible, want: "404 becomes 200", sends: true},
		{name: "limit", request: "GET /limited", old: `"max_rate": 1000, "capacity": 1000`, new: `"max_rate": 1, "capacity": 1`, verdict: partial, want: "cannot test the change to qos/ratelimit/router"},

		{name: "deny", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "deny": ["customer.email"]`, verdict: breaking, want: "GET /orders/{id}: 3 of 3 responses lose `customer.email`"},
		{name: "mapping", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "mapping": {"items": "lines"}`, verdict: breaking, want: "lose `items`"},
		{name: "target", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "target": "data"`, verdict: breaking, want: "matches nothing"},
		{name: "xml", request: "GET /xml", old: `"url_pattern": "/xml"`, new: `"url_pattern": "/xml", "deny": ["customer.email"]`, verdict: breaking, want: "lose `doc.customer.email`"},
		{name: "keys that are data", request: "GET /table", old: `"url_pattern": "/table"`, new: `"url_pattern": "/table", "group": "g"`, verdict: breaking, want: "lose `*`"},
		{name: "encoding", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "encoding": "string"`, verdict: breaking, want: "lose `customer`"},
		{name: "wildcard", request: "GET /files/a/b", old: `"url_pattern": "/files"`, new: `"url_pattern": "/filez"`, verdict: breaking, want: "GET /files/*: 3 of 3 calls", sends: true},
		{name: "catch-all", request: "GET /new", old: `"endpoints": [`, new: `"endpoints": [{"endpoint": "/__catchall", "backend": [{"url_pattern": "/"}]},`, verdict: compatible, want: "other requests: 404 becomes 200", sends: true},
		{name: "port", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "host": ["DEAD"]`, verdict: breaking, want: "200 becomes 500 (connection", sends: true},
		{name: "path", request: order, old: `"/o/{id}"`, new: `"/missing"`, verdict: breaking, want: "status 404", sends: true},
		{name: "path with other data", request: order, old: `"/o/{id}"`, new: `"/o/1"`, verdict: breaking, want: "have a different path", sends: true},
		{name: "path without live calls", request: order, old: `"/o/{id}"`, new: `"/o/1"`, verdict: breaking, want: "have a different path (not sent)", offline: true},
		{name: "part of a merge", request: "GET /merged", old: `"/a"`, new: `"/missing"`, verdict: breaking, want: "3 of 3 responses keep the status 200 but fail (incomplete response: a backend responded with status 404)", sends: true},
		{name: "timeout", request: "GET /slow", old: `"endpoint": "/slow",`, new: `"endpoint": "/slow", "timeout": "20ms",`, verdict: breaking, want: "200 becomes 500 (backend timeout)"},
		{name: "header timeout", request: "GET /slow", old: `"version": 3,`, new: `"version": 3, "response_header_timeout": "20ms",`, verdict: breaking, want: "backend timeout"},
		{name: "dropped header", request: order, old: `["X-Tenant"]`, new: `["X-Other"]`, verdict: breaking, want: "calls to /o/{id} lose the header `X-Tenant`", sends: true},
		{name: "dropped query", request: order, old: `["page"]`, new: `[]`, verdict: breaking, want: "lose the query parameter `page`", sends: true},
		{name: "audience", request: "GET /cart", old: `["shop"]`, new: `["shops"]`, verdict: breaking, want: "200 becomes 401 (invalid token: audience)"},
		{name: "roles", request: "GET /cart", old: `["user"]`, new: `["users"]`, verdict: breaking, want: "200 becomes 403"},
		{name: "opened", request: "GET /admin", old: `["admin"]`, new: `["user"]`, verdict: breaking, want: "403 becomes 200", sends: true},
		{name: "opened without live calls", request: "GET /admin", old: `["admin"]`, new: `["user"]`, verdict: breaking, want: "these requests get 403 today", offline: true},
		{name: "renamed endpoint", request: order, old: `"/orders/{id}"`, new: `"/order/{id}"`, verdict: breaking, want: "200 becomes 404"},
		{name: "cors", request: order, old: `https://shop.example`, new: `https://shops.example`, verdict: breaking, want: "lose the header `Access-Control-Allow-Origin`"},
		{name: "preflight", request: "OPTIONS /cart", old: `https://shop.example`, new: `https://shops.example`, verdict: breaking, want: "OPTIONS /cart: 3 of 3 responses lose the header"},
		{name: "path of a write", request: "POST /orders", old: `"/place"`, new: `"/plaice"`, verdict: breaking, want: "calls to /place have a different path (not sent)"},
		{name: "host of a write", request: "POST /orders", old: `"/place"`, new: `"/place", "host": ["TWIN"]`, verdict: breaking, want: "go to a different host (not sent)"},
		{name: "a read becomes a write", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "method": "DELETE"`, verdict: breaking, want: "change their method to `DELETE` (not sent)"},
		{name: "a write becomes a read", request: "POST /orders", old: `"/place"`, new: `"/place", "method": "GET"`, verdict: breaking, want: "change their method to `GET` (not sent)"},
		{name: "another write by a script", request: "GET /script", old: `'one'`, new: `'two'`, verdict: breaking, want: "calls to a script's URL have a different body (not sent)"},
		{name: "credentials", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "extra_config": {"auth/client-credentials": {"client_id": "a", "client_secret": "b", "token_url": "SHOP/token"}}`, verdict: compatible, want: "gain the header `Authorization` (not sent)"},
		{name: "shadow", request: order, old: `"/o/{id}"}`, new: `"/o/{id}"}, {"url_pattern": "/copy", "extra_config": {"proxy": {"shadow": true}}}`, verdict: partial, want: "cannot test the change to shadow backends"},

		{name: "a write before its read", request: "POST /pay", old: auth + ", " + charge, new: charge + ", " + auth, verdict: breaking, want: "3 of 3 calls to /charge no longer wait for the call to `/auth`"},
		{name: "swapped writes", request: "POST /pay", old: charge + ", " + ship, new: ship + ", " + charge, verdict: breaking, want: "3 of 3 calls to /ship no longer wait for the call to `/charge`"},
		{name: "parallel writes", request: "POST /pay", old: `"sequential": true`, new: `"sequential": false`, verdict: breaking, want: "3 of 3 calls to /ship no longer wait for the call to `/charge`"},
		{name: "parallel by strategy", request: "POST /pay", old: `"sequential": true`, new: `"strategy": "parallel"`, verdict: breaking, want: "no longer wait"},
		{name: "sequential by strategy", request: "POST /pay", old: `"sequential": true`, new: `"strategy": "sequential"`, verdict: identical},
		{name: "fallback", request: "POST /pay", old: `"sequential": true`, new: `"strategy": "fallback"`, verdict: breaking, want: "/charge"},
		{name: "the same sequence", request: "POST /pay", old: `"/pay",`, new: `"/pay", "timeout": "90s",`, verdict: identical},
		{name: "the same merge", request: "GET /merged", old: `"/merged",`, new: `"/merged", "timeout": "90s",`, verdict: identical},
		{name: "sequential reads", request: "GET /merged", old: `"/merged",`, new: `"/merged", "extra_config": {"proxy": {"sequential": true}},`, verdict: compatible, want: "3 of 3 calls to /b now wait for the call to `/a`"},

		{name: "no validator", request: "GET /cart", old: `"/cart"}], "extra_config": {"auth/validator"`, new: `"/cart"}], "extra_config": {"@comment"`, verdict: breaking, want: "GET /cart: the endpoint no longer checks `auth/validator`"},
		{name: "no roles", request: "GET /cart", old: `["user"]`, new: `[]`, verdict: breaking, want: "no longer checks `roles` in `auth/validator`"},
		{name: "more roles", request: "GET /cart", old: `["user"]`, new: `["user", "guest"]`, verdict: partial, want: "auth/validator for clients that were not sampled"},
		{name: "no API key", request: "GET /keyed", old: `"auth/api-keys": {"roles": ["buyer"]}`, new: ``, verdict: breaking, want: "no longer checks `auth/api-keys`"},
		{name: "one more key", request: "GET /keyed", old: `"keys": [`, new: `"keys": [{"key": "another", "roles": ["buyer"]}, `, verdict: partial, want: "auth/api-keys for clients that were not sampled"},
		{name: "limit of a key", request: "GET /keyed", old: `{"roles": ["buyer"]}`, new: `{"roles": ["buyer"], "client_max_rate": 0.01}`, verdict: partial, want: "cannot test the change to client_max_rate"},
		{name: "unsampled preflight", request: order, old: `"allow_origins"`, new: `"allow_headers": ["X-Typo"], "allow_origins"`, verdict: partial, want: "security/cors for preflights"},

		{name: "bare token", request: "GET /search?secretInvite", old: `["*"]`, new: `["q"]`, verdict: breaking, want: "lose the query parameter `*`", sends: true},
		{name: "method from a header", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "extra_config": {"modifier/lua-backend": {"pre": "local r = request.load() r:method(r:headers('X-Tenant'))"}}`, verdict: breaking, want: "change their method to `*`"},
		{name: "key from the path", request: "GET /per/secretalice", old: `"url_pattern": "/per/{user}"`, new: `"url_pattern": "/per/{user}", "extra_config": {"proxy": {"flatmap_filter": [{"type": "del", "args": ["per.*.n"]}]}}`, verdict: breaking, want: "lose `per"},
		{name: "cookie", request: "GET /cookies", old: `"url_pattern": "/cookies"`, new: `"url_pattern": "/cookies"` + setHeader("response", "Set-Cookie", "lang=en"), verdict: breaking, want: "no longer set the cookie `sid`"},
		{name: "Host of a write", request: "POST /orders", old: `"/place"`, new: `"/place"` + setHeader("request", "Host", "other.example"), verdict: breaking, want: "the header `Host` (not sent)"},
		{name: "type of a write", request: "POST /orders", old: `"/orders",`, new: `"/orders", "input_headers": ["X-Tenant"],`, verdict: breaking, want: "lose the header `Content-Type`"},

		{name: "type of a read", request: "GET /xml", old: `"output_encoding": "xml",`, new: `"output_encoding": "xml", "input_headers": ["X-Tenant"],`, verdict: compatible, want: "lose the header `Content-Type`", sends: true},
		{name: "yaml gains", request: "GET /yaml", old: `"deny": ["items"]`, new: `"deny": []`, verdict: breaking, want: "`deny` no longer removes `items` from the response of /yaml"},
		{name: "yaml loses", request: "GET /yaml", old: `"deny": ["items"]`, new: `"deny": ["items", "id"]`, verdict: breaking, want: "lose `id`"},
		{name: "gzip", request: "GET /gzip", old: `"no-op", "input_headers": [`, new: `"no-op", "input_headers": ["Accept-Encoding", `, verdict: compatible, want: "gain the header `Content-Encoding`", sends: true},
		{name: "values of each call", request: "GET /versioned", old: `"/v1"`, new: `"/v2"`, verdict: compatible, want: "have a different path", sends: true},

		{name: "deny becomes allow", request: "GET /yaml", old: `"deny": ["items"]`, new: `"allow": ["id", "at", "customer"]`, verdict: partial, want: "allow (`*` no longer returned)"},
		{name: "lost allow", request: order, old: `, "allow": ["id"]`, new: ``, verdict: breaking, want: "GET /merged: `allow` no longer limits the fields of /b"},
		{name: "rare field", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "deny": ["discount"]`, verdict: partial, want: "deny (`discount` no longer returned)"},
		{name: "rare parameter", request: "GET /orders/7", old: `["page"]`, new: `["pages"]`, verdict: partial, want: "input_query_strings (`page` no longer forwarded)"},
		{name: "shorter timeout", request: order, old: `"/orders/{id}",`, new: `"/orders/{id}", "timeout": "50s",`, verdict: partial, want: "timeout for slower requests"},
		{name: "public cache", request: "GET /cart", old: `"endpoint": "/cart",`, new: `"endpoint": "/cart", "cache_ttl": "60s",`, verdict: breaking, want: "shared caches"},
		{name: "only refusals", request: "GET /admin", old: `"url_pattern": "/admin"`, new: `"url_pattern": "/admim"`, verdict: inconclusive, want: "serves none of 3"},
		{name: "repair", request: "GET /broken", old: `"/missing"`, new: `"/found"`, verdict: compatible, want: "500 becomes 200", sends: true},
		{name: "repair that fails", request: "GET /broken", old: `"/missing"`, new: `"/missing?v=2"`, verdict: inconclusive, want: "serves none of 3", sends: true},
		{name: "repair that is not sent", request: "GET /broken", old: `"/missing"`, new: `"/found"`, verdict: partial, want: "calls that cannot be sent", offline: true},
		{name: "repair of a timeout", request: "GET /hasty", old: `"timeout": "30ms"`, new: `"timeout": "30s"`, verdict: partial, want: "time out today"},
		{name: "new write", request: "POST /new", old: `"endpoints": [`, new: `"endpoints": [{"endpoint": "/new", "method": "POST", "backend": [{"url_pattern": "/new"}]},`, verdict: partial, want: "calls that cannot be sent"},
		{name: "new and untried", request: order, old: `"endpoints": [`, new: `"endpoints": [{"endpoint": "/new", "backend": [{"url_pattern": "/new"}]},`, verdict: partial, want: "added and untested"},
		{name: "new and dead", request: order, old: `"endpoints": [`, new: `"endpoints": [{"endpoint": "/new", "method": "POST", "backend": [{"host": ["DEAD"], "url_pattern": "/new"}]},`, verdict: breaking, want: "POST /new: the host of /new cannot be reached (connection refused)"},
		{name: "new without TLS", request: order, old: `"url_pattern": "/large"`, new: `"url_pattern": "/large", "host": ["TLSSHOP"]`, verdict: breaking, want: "cannot be reached (TLS"},
		{name: "new key set", request: order, old: `SHOP/keys`, new: `DEAD/keys`, verdict: breaking, want: "GET /cart: the key set at jwk_url cannot be reached"},
		{name: "wrong value", request: order, old: `"/o/{id}"`, new: `"/o/{id}", "extra_config": {"modifier/lua-backend": {"post": "response.load():data():set('id', '12')"}}`, verdict: breaking, want: "have a different value in `id`"},
		{name: "host with other data", request: "GET /stock", old: `"url_pattern": "/stock"`, new: `"url_pattern": "/stock", "host": ["TWIN"]`, verdict: breaking, want: "have a different value in `depot`", sends: true},
		{name: "varying data", request: "GET /lively", old: `"endpoint": "/lively",`, new: `"endpoint": "/lively", "input_headers": ["X-Tenant"],`, verdict: compatible, want: "gain the header `X-Tenant`", sends: true},
		{name: "varying data elsewhere", request: "GET /lively", old: `"url_pattern": "/lively"`, new: `"url_pattern": "/lively/v2", "host": ["TWIN"]`, verdict: compatible, want: "go to a different host", sends: true},
		{name: "wrong value that varies", request: "GET /lively", old: `"backend": [{"url_pattern": "/lively"`, new: `"input_headers": ["X-Tenant"], "backend": [{"url_pattern": "/lively", "extra_config": {"modifier/lua-backend": {"post": "response.load():data():set('ref', 'x')"}}`, verdict: breaking, want: "have a different value in `ref`", sends: true},

		{name: "large", request: "GET /large", old: `"url_pattern": "/large"`, new: `"url_pattern": "/large", "group": "g"`, verdict: inconclusive, want: "larger than 1 MiB"},
		{name: "stream", request: "GET /events", old: `"url_pattern": "/events"`, new: `"url_pattern": "/other"`, verdict: inconclusive, want: "streams are not copied"},
		{name: "file", request: "GET /script", old: `http_response.new(`, new: `io.open('` + written + `', 'w') http_response.new(`, verdict: inconclusive, want: "a script accesses files"},
		{name: "broker", request: "POST /orders", old: `"/place"`, new: `"/place", "host": ["amqp://127.0.0.1:1"], "disable_host_sanitize": true, "extra_config": {"backend/amqp/producer": {"exchange": "x"}}`, verdict: inconclusive, want: "backend/amqp/producer cannot be isolated"},
	} {
		if !chosen(i) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			shop, twin := newPreviewShop(t), newPreviewShop(t)
			dead := fmt.Sprintf("http://127.0.0.1:%d", testkit.FreePorts(t, 1)[0])
			fill := strings.NewReplacer("TLSSHOP", strings.Replace(shop.URL, "http", "https", 1), "SHOP", shop.URL, "TWIN", twin.URL, "DEAD", dead, "FAST", fast).Replace
			if !strings.Contains(base, c.old) {
				t.Fatalf("the configuration has no %s", c.old)
			}
			p, sent := runPreview(t, newEngine(t, []byte(fill(base))), fill(base), fill(strings.ReplaceAll(base, c.old, c.new)), c.request, !c.offline)
			text := p.Summary + "\n"
			for _, e := range p.Endpoints {
				for _, d := range e.Differences {
					text += e.Endpoint + ": " + d.Text + "\n"
				}
				text += strings.Join(e.Notes, "\n")
			}
			if p.Verdict != c.verdict || !strings.Contains(text, c.want) {
				t.Errorf("got %s:\n%s\nwant %s with %q", p.Verdict, text, c.verdict, c.want)
			}
			if all, _ := json.Marshal(p); strings.Contains(string(all), "secret") || strings.Contains(string(all), "127.0.0.1") {
				t.Errorf("a value leaves the node: %s", all)
			}
			reads, writes := shop.reads.Load()+twin.reads.Load(), shop.writes.Load()+twin.writes.Load()
			calls := map[string][2]int64{"POST /orders": {0, 1}, "POST /pay": {1, 2}, "GET /script": {1, 1}, "GET /merged": {2, 0}, "GET /hedged": {3, 0}, "GET /new": {}, "POST /new": {}, "GET /admin": {}, "OPTIONS /cart": {}}
			each, listed := calls[c.request]
			if !listed {
				each = [2]int64{1, 0}
			}
			if writes != each[1]*sent || reads > each[0]*sent != c.sends {
				t.Errorf("%d requests caused %d reads and %d writes; want %v each, and more reads: %v", sent, reads, writes, each, c.sends)
			}
			if _, err := os.Stat(written); err == nil {
				t.Error("the candidate wrote a file")
			}
		})
	}
}

// TestPreviewSkipsRefusals checks that requests which a limit refused are no evidence.
func TestPreviewSkipsRefusals(t *testing.T) {
	t.Parallel()
	shop := newPreviewShop(t)
	text := `{"version": 3, "timeout": "60s", "endpoints": [{"endpoint": "/a", "backend": [{"host": ["` + shop.URL + `"], "url_pattern": "/missing",
		"extra_config": {"qos/circuit-breaker": {"interval": 600, "timeout": 600, "max_errors": 1}}}]}]}`
	e := newEngine(t, []byte(text))
	for range 3 {
		e.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/a", nil))
	}
	p, _ := runPreview(t, e, text, text, "GET /a", true)
	if p.Verdict != api.PreviewInconclusive || !strings.Contains(module.JSONText(p), "circuit breaker open") {
		t.Errorf("got %s; want no evidence, because the breaker is open", module.JSONText(p))
	}
}

func TestPreviewAppliesTheAllowBlock(t *testing.T) {
	t.Parallel()
	candidate := `{"version": 3, "endpoints": [{"endpoint": "/a", "backend": [{"host": ["http://backend.invalid"], "url_pattern": "/"}],
		"extra_config": {"modifier/lua-proxy": {"pre": "io.open('x')"}}}]}`
	_, err := NewPreview(t.Context(), PreviewConfig{Raw: conf()}, PreviewConfig{Raw: []byte(candidate), Ref: ref(1), Leave: &Leave{}}, nil)
	if _, refused := errors.AsType[*BuildError](err); !refused || !strings.Contains(err.Error(), "lua_libs") || strings.Contains(err.Error(), "…") {
		t.Errorf("got %v; want the refusal that a revision gets", err)
	}
}
