package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// mockURL starts a server for the test.
func mockURL(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func TestPlaceholdersTakeOnlyTheirField(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, cmp.Or(map[string]string{
			"/order": `{"id": 1001, "customer": null, "tags": [7, 1234567890123456789], "shop": {"id": 5}, "more": "a?page=2", "odd": "{{.Resp0_id}}"}`,
			"/other": `{"id": 2, "late": 3}`,
		}[r.URL.Path], fmt.Sprintf(`{"call": %q}`, r.RequestURI)))
	})
	for pattern, want := range map[string]string{
		"/{resp0_id}/{resp1_id}/{resp0_shop.id}": "/1001/2/5", "/a/{resp0_tags}": "/a/7,1234567890123456789", "/a/{resp0_set}": "/a/123456789", "/a/{resp0_more}": "/a/a?page=2",
		"/a/{resp0_customer.id}": "", "/a?c={resp0_customer.id}": "", "/a/{resp0_none.id}": "", "/a/{resp0_tags.id}": "", "/a/{resp0_shop.owner.id}": "",
		"/a/{resp0_customer}": "", "/a/{resp0_late}": "", "/{resp0_odd}/{resp0_id}": "",
	} {
		e := newEngine(t, withService(host, "", `{"endpoint": "/a", "extra_config": {"proxy": {"sequential": true}, "@as_path": ["resp0_more"]}, "backend": [
			{"url_pattern": "/order", "extra_config": {"modifier/lua-backend": {"post": "response.load():data():set('set', 123456789)"}}},
			{"url_pattern": "/other"}, {"url_pattern": "`+pattern+`"}]}`))
		var got struct{ Call string }
		json.Unmarshal(expectStatus(t, e, 200, "/a").Body.Bytes(), &got)
		if got.Call != want {
			t.Errorf("%s: got the call %q; want %q", pattern, got.Call, want)
		}
	}
}

func TestAnswersOfProviders(t *testing.T) {
	s, _ := newAuthorizer(t)
	e := newEngine(t, withService(newLab(t)["$PROVIDER"], `"auth/introspection": {"url": "`+s.URL+`/introspect"}`,
		`{"endpoint": "/a", "output_encoding": "no-op", "extra_config": {"auth/introspection": {}, "@as_path": ["JWT.sub"]}, "backend": [{"url_pattern": "/u/{JWT.sub}"}]}`))
	for claims, want := range map[string]string{
		`42, "aud": null`: "/u/42", `42.0`: "/u/42", `1.5`: "/u/1.500000", `0.0000001`: "/u/0.0000001", `[1234567, 2]`: "/u/1234567,2", `"eu/acme"`: "/u/eu/acme",
		`123456789012345678901234567890`: "/u/123456789012345678901234567890", fmt.Sprintf(`1, "iat": %d, "nbf": %[1]d`, time.Now().Unix()+100): "/u/1",
		`"eu/../x"`: "400", `1, "nbf": 9999999999`: `401Bearer error="invalid_token"`, `1, "cnf": {"jkt": "a"}`: `401Bearer error="invalid_token"`,
	} {
		w := sendLine(t, e, "GET /a", `Authorization: {"active": true, "sub": `+claims+`}`)
		if got := cmp.Or(w.Header().Get("X-Call"), fmt.Sprint(w.Code, w.Header().Get("WWW-Authenticate"))); got != want {
			t.Errorf("sub %s: got %s; want %s", claims, got, want)
		}
	}
}

func TestLoginProxy(t *testing.T) {
	asked := make(chan http.Header, 10)
	proxy := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Header
		w.Header().Set("Set-Cookie", "sid=renewed")
		w.Header().Set("X-User", "ann")
	})
	for trusted, want := range map[string]string{`"192.0.2.1"`: "https shop.test", `"192.0.2.2"`: "http example.com", ``: "http example.com"} {
		e := newEngineWith(t, withService(newLab(t)["$PROVIDER"], `"router": {"trusted_proxies": [`+trusted+`]}`, `{"endpoint": "/a", "backend": [{"url_pattern": "/"}], "extra_config": {
			"auth/forward": {"url": "`+proxy+`", "cache_ttl": "1h", "consumer_header": "X-User"},
			"qos/ratelimit/router": {"client_max_rate": 2, "client_capacity": 2, "every": "24h", "strategy": "header", "key": "Cookie"}}}`), newTelemetry(t, newSink(t), 1))
		for _, cookie := range []string{"sid=renewed", ""} { // the second answer is cached
			if got := expectStatus(t, e, 200, "/%61?%62", "Cookie", "sid=1", "X-Forwarded-Proto", "https", "X-Forwarded-Host", "shop.test").Header().Get("Set-Cookie"); got != cookie {
				t.Errorf("got the cookie %q; want %q", got, cookie)
			}
		}
		h := testkit.Receive(t, asked)
		if h.Get("X-Forwarded-Proto")+" "+h.Get("X-Forwarded-Host") != want || h.Get("X-Forwarded-Uri") != "/a?%62" || h.Get("X-Forwarded-Raw-Uri") != "/%61?%62" || h.Get("Traceparent") == "" {
			t.Errorf("behind [%s], the authorizer got %v", trusted, h)
		}
		expectStatus(t, e, 429, "/a", "Cookie", "sid=1; other=2", "Authorization", "anything")
		testkit.Receive(t, asked)
	}
}

func TestHiddenWeightsAreCharged(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"text": "a", "usage": {"tokens": 60}}`)
	})
	service := processors(testkit.StartRedis(t).Addr, "")
	for i, c := range []struct{ key, backend, block string }{
		{"usage.tokens", `"allow": ["text"],`, ""}, {"usage.tokens", `"group": "g",`, ""}, {"tokens", `"target": "usage", "deny": ["tokens"],`, ""},
		{"g.u.tokens", `"group": "g", "mapping": {"usage": "u"}, "deny": ["usage"],`, ""},
		{"usage.tokens", "", `, "validation/cel": [{"check_expr": "resp_data.text == 'b'"}]`},
	} {
		blocks := charged("q", "small", `, "weight_key": "`+c.key+`"`) + c.block
		for j, at := range [][2]string{{blocks, ""}, {"", blocks}} {
			e := newEngine(t, withService(host, service, `{"endpoint": "/a", "extra_config": {`+at[0]+`}, "backend": [{`+c.backend+` "url_pattern": "/", "extra_config": {`+at[1]+`}}]}`))
			client := fmt.Sprint("case-", i, "-", j)
			sendLine(t, e, "GET /a", "X-Client: "+client)
			wantUsed(t, e, client, "q/*/year 60 of 3")
		}
	}
}

func TestValidatorsOfCompressedFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(text string) {
		if err := cmp.Or(os.WriteFile(dir+"/a.txt", bytes.Repeat([]byte(text), 2000), 0o600), os.Chtimes(dir+"/a.txt", time.Time{}, time.Unix(1, 0))); err != nil {
			t.Fatal(err)
		}
	}
	e := newEngine(t, withService("http://files", `"@compress": true, "server/static-filesystem": {"prefix": "/s/", "path": "`+dir+`"}`,
		`{"endpoint": "/e/*", "output_encoding": "no-op", "input_headers": ["range", "If-Modified-Since", "If-Match"], "backend": [{"url_pattern": "/", "extra_config": {"backend/static-filesystem": {"path": "`+dir+`"}}}]}`))
	for _, path := range []string{"/s/a.txt", "/e/a.txt"} {
		write("a")
		plain, zipped := expectStatus(t, e, 200, path).Header().Get("Etag"), expectStatus(t, e, 200, path, "Accept-Encoding", "gzip").Header().Get("Etag")
		if h := expectStatus(t, e, 304, path, "Accept-Encoding", "gzip", "If-None-Match", zipped).Header(); h.Get("Etag") != zipped || h.Get("Vary") == "" || plain == zipped {
			t.Errorf("%s: got a 304 with %v for the tag %s", path, h, zipped)
		}
		expectStatus(t, e, 200, path, "If-Match", zipped)
		expectStatus(t, e, 206, path, "Range", "bytes=9-", "If-Range", plain)
		expectStatus(t, e, 200, path, "Range", "bytes=9-", "If-Range", zipped)
		write("b")
		expectStatus(t, e, 412, path, "If-Match", zipped)
		expectStatus(t, e, 200, path, "Range", "bytes=9-", "If-Range", plain)
		expectStatus(t, e, 200, path, "If-None-Match", plain, "If-Modified-Since", "Thu, 01 Jan 1970 00:00:01 GMT")
		expectStatus(t, e, 200, path, "If-Modified-Since", "Fri, 02 Jan 1970 00:00:00 GMT")
	}
}

func TestOnlyAGuardedCallClosesASpelling(t *testing.T) {
	host := newLab(t)["$PROVIDER"]
	for guarded, status := range map[string]int{"/listing": 200, "/store/all": 200, "/store/index": 400, "/store/index.json": 400} {
		e := newEngine(t, withService(host, "", shopEndpoint("GET /files/{f} /store/{f}"), `{"endpoint": "/files/index", "backend": [{"url_pattern": "`+guarded+`", "deny": ["a"]}]}`))
		expectStatus(t, e, status, "/files/index.json")
	}
}

// Advice fails no `check --lint`.
func TestAdviceOnCallersAndPaths(t *testing.T) {
	const forward = `"auth/forward": {"url": "http://a", "input_headers": ["Cookie", "X-Plan"]}`
	with := func(route, blocks string) string { return shopEndpoint(route, `"extra_config": {`+blocks+`}`) }
	for want, c := range map[string][2]string{
		"consumer_header":  {"", with("GET /a", forward+`, "qos/ratelimit/router": {"client_max_rate": 1, "strategy": "consumer"}`)},
		"has a consumer":   {"", with("GET /a", `"qos/ratelimit/router": {"client_max_rate": 1, "strategy": "consumer"}`)},
		"its own tier":     {"", with("GET /a", forward+`, "qos/ratelimit/tiered": {"tier_key": "X-Plan", "tiers": [{"tier_value": "gold"}]}`)},
		"as public":        {"", `{"endpoint": "/a", "backend": [{"url_pattern": "/"}], "cache_ttl": "1m", "extra_config": {` + forward + `}}`},
		"trusted_proxies":  {processors("redis", ""), with("GET /a", strings.Replace(charged("q", "small", ""), `"key": "X-Client"`, `"strategy": "ip", "@ipv6_prefix": 64`, 1))},
		"skip_paths/1":     {processors("redis", "") + `, "telemetry/opentelemetry": {"skip_paths": ["/b", "/a/7"]}`, with("GET /a/{id}", strings.Replace(charged("q", "small", ""), `"key": "X-Client"`, `"strategy": "param", "key": "id"`, 1))},
		"@description":     {`"auth/api-keys": {"keys": [{"key": "k1", "@description": "trial"}, {"key": "k2", "@description": "trial"}]}`, ""},
		"GET /orders/{id}": {"", shopEndpoint("GET /__catchall /") + "," + with("GET /v2/{id} /orders/{id}", forward)},
		"GET /users/me":    {"", shopEndpoint("GET /users/{id}") + "," + with("GET /users/me", forward)},
		"@as_path":         {"", with("GET /a /t/{JWT.org}", someValidator)},
		"plain GET":        {"", with("GET /live/* /", `"websocket": {"enable_direct_communication": true}`)},
		"lacks PUT":        {`"security/cors": {}`, `{"endpoint": "/a", "method": "PUT", "backend": [{"url_pattern": "/", "method": "GET"}]}`},
		"trailing slash":   {`"security/cors": {"allow_origins": ["https://a.test/"]}`, ""},
	} {
		faults, said := check(t.Context(), withService("http://a", c[0], c[1]))
		if faults != nil || len(said) != 1 || said[0].Stage != krakendfile.StageAdvice || !strings.Contains(said[0].String(), want) {
			t.Errorf("got %v and %v; want only advice with %q", faults, said, want)
		}
	}
}

func TestTryNamesTheSetting(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		if r.URL.Path == "/login" {
			http.Redirect(w, r, "/", http.StatusFound)
		}
		io.WriteString(w, `{"active": true, "id": 1, "users": [{"password": "a"}], "realm": {"roles": ["admin"]}}`)
	})
	const origin, noop = "Origin: https://a.test", `"output_encoding": "no-op"`
	policy := func(keys string) string { return extra("security/cors", "{"+keys+"}") }
	login := func(keys string) string { return extra("auth/introspection", `{"url": "$HOST", `+keys+`}`) }
	for _, c := range []struct{ endpoint, backend, headers, want string }{
		{"", `"deny": ["id"], "mapping": {"users": "all"}`, "", ""},
		{noop + "," + policy(""), "", origin, ""},
		{"", `"deny": ["password"]`, "", "users.*.password"},
		{"", `"allow": ["roles"]`, "", "has realm.roles"},
		{"", `"allow": ["id"], "deny": ["id"]`, "", "allow replaces"},
		{"", `"target": "users"`, "", "no object"},
		{"", `"mapping": {"ID": "n"}`, "", "mapping renamed nothing"},
		{"", extra("proxy", `{"flatmap_filter": [{"type": "del", "args": ["id"]}, {"type": "del", "args": ["password"]}]}`), "", "Operation 2"},
		{noop, `"deny": ["id"]`, "", "deny has no effect"},
		{noop, `"url_pattern": "/login"`, "", "no_redirect"},
		{"", `"url_pattern": "/?_method=DELETE"`, "", "it is a write"},
		{"", extra("modifier/martian", `{"header.Modifier": {"scope": ["request"], "name": "X-Id", "value": "{resp0_id}"}}`), "", "only url_pattern"},
		{extra("@side_effects", "true"), "", "", "@side_effects"},
		{login(`"roles": ["admin"], "roles_key": "realm.roles"`), "", "Authorization: a", "roles_key_is_nested"},
		{login(`"propagate_claims": [["mail", "X-Mail"]]`), "", "Authorization: a", "X-Mail is empty"},
		{extra("governance/quota", `{"tier_key": "X-Plan", "tiers": [{"tier_value": "gold"}]}`), "", "", "no tier"},
		{policy(`"allow_origins": ["https://b.test"]`), "", origin, "allow_origins lacks https://a.test"},
		{policy(`"allow_headers": ["X-A"]`), "", origin + "\nX-A: 1\nX-B: 1", "allow_headers lacks X-B"},
		{policy(""), "", origin + "\nCookie: a=b", "allow_credentials"},
	} {
		r := api.TryRequest{Method: "GET", Path: "/a", Headers: map[string][]string{}}
		for line := range strings.Lines(c.headers) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			r.Headers[name] = []string{value}
		}
		got := mustTry(t, newTestTrial(t, host, fmt.Sprintf(`{"endpoint": "/a", %s, "backend": [{"url_pattern": "/", %s}]}`, cmp.Or(c.endpoint, `"method": "GET"`), cmp.Or(c.backend, `"method": "GET"`))), r)
		said := got.Unknown
		for _, n := range got.Notes {
			said += n.Text
		}
		for _, check := range got.Checks {
			said += check.Detail
		}
		if !strings.Contains(said, c.want) || c.want == "" && said != "" {
			t.Errorf("%s %s: got %q; want %q", c.endpoint, c.backend, said, c.want)
		}
	}
}

func TestPreviewStopsRepeatingAnEffect(t *testing.T) {
	var repeats atomic.Int64
	redeem := func(w http.ResponseWriter, r *http.Request) {
		if r.Header["Traceparent"] == nil { // only the engine has telemetry
			repeats.Add(1)
			w.WriteHeader(http.StatusGone)
		}
		io.WriteString(w, `{"redeemed": true}`)
	}
	const endpoint = `{"endpoint": "/a", "backend": [{"url_pattern": "/a"}]}`
	running := withService(mockURL(t, redeem), "", endpoint)
	result, _ := runPreview(t, newEngineWith(t, running, newTelemetry(t, newSink(t), 0)), string(running), string(withService(mockURL(t, redeem), "", endpoint)), "GET /a", true)
	if !strings.Contains(module.JSONText(result), "@side_effects") || repeats.Load() > 9 { // three for each sample that was under way
		t.Errorf("got %d repeats, and %s", repeats.Load(), module.JSONText(result))
	}
}

func TestPreviewNamesLostPaths(t *testing.T) {
	open := shopEndpoint("GET /p/{id}")
	for _, added := range []string{shopEndpoint("GET /p/new"), shopEndpoint("GET /top /p/7", extra("auth/api-keys", "{}"))} {
		was, _ := Parse(withService("http://a", "", open))
		is, _ := Parse(withService("http://a", "", open, added))
		if got, _ := isolateBoth(was, is); !slices.ContainsFunc(got, func(e api.PreviewEndpoint) bool { return e.Change == api.PreviewChanged && len(e.Untested) == 1 }) {
			t.Errorf("beside %s: got %+v; want the old endpoint changed", added, got)
		}
	}
}
