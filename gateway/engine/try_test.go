package engine

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// trialConfig returns a configuration with one endpoint. $HOST stands for the backend.
func trialConfig(host, endpoint string) PreviewConfig {
	text := `{"version": 3, "host": ["$HOST"], "endpoints": [` + endpoint + `]}`
	return PreviewConfig{Raw: []byte(strings.ReplaceAll(text, "$HOST", host)), Allow: krakendfile.AllowList{Env: []string{"TRY_*"}}}
}

func newTestTrial(t *testing.T, host, endpoint string) *Trial {
	t.Helper()
	trial, err := NewTrial(t.Context(), trialConfig(host, endpoint), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(trial.Close)
	return trial
}

func mustTry(t *testing.T, trial *Trial, r api.TryRequest) api.TryResult {
	t.Helper()
	result, err := trial.Try(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// outline is a result without its wording.
func outline(r api.TryResult) string {
	var parts []string
	add := func(format string, args ...any) {
		parts = append(parts, strings.ReplaceAll(fmt.Sprintf(format, args...), "/endpoints/0", ""))
	}
	if r.Nearest != nil {
		add("near %s", r.Nearest.Name)
	}
	for _, c := range r.Checks {
		add("%s %s", c.Name, c.Outcome)
	}
	if r.Response == nil {
		add("unknown")
	} else {
		add("%s", strings.TrimSpace(fmt.Sprint(r.Response.Status, " ", r.Reason)))
	}
	for _, d := range r.Dropped {
		add("%s %s at %s", d.Kind, strings.Join(d.Names, ","), d.Path)
	}
	return strings.Join(parts, "; ")
}

func TestTryExplains(t *testing.T) {
	shop := newPreviewShop(t)
	const jwt = `"auth/validator": {"alg": "HS256", "jwk_url": "$HOST/keys", "disable_jwk_security": true, "audience": ["shop"]}`
	gone := httptest.NewServer(nil)
	gone.Close()
	token := "Authorization: Bearer " + previewToken()
	for name, c := range map[string]struct{ endpoint, backend, request, header, want string }{
		"nothing is dropped": {``, ``, "GET /users/1", "", "200"},
		"a typo":             {``, ``, "GET /usres/1", "", "near GET /users/{id}; 404 no_route"},
		"another method":     {``, ``, "PUT /users/1", "", "near GET /users/{id}; 405 no_route"},
		"the endpoint's lists": {`"input_headers": ["X-A"],`, ``, "GET /users/1?page=2", "x-b: 1",
			"200; header X-B at /input_headers; parameter page at /input_query_strings"},
		"the backend's lists": {`"input_headers": ["*"], "input_query_strings": ["*"],`, `, "input_headers": ["X-A"], "input_query_strings": ["a"]`, "GET /users/1?page=2&a=1", "X-B: 1",
			"200; header X-B at /backend/0/input_headers; parameter page at /backend/0/input_query_strings"},
		"a replaced header": {``, ``, "GET /users/1", "User-Agent: app", "200; header User-Agent at /input_headers"},
		"a modifier": {`"input_headers": ["X-B"],`, `, "extra_config": {"modifier/martian": {"header.Blacklist": {"scope": ["request"], "names": ["X-B"]}}}`, "GET /users/1", "X-B: 1",
			"200; header X-B at /backend/0/extra_config/modifier~1martian"},
		"allow":   {``, `, "allow": ["id", "customer.name"]`, "GET /users/1", "", "200; field at,customer.email,items at /backend/0/allow"},
		"target":  {``, `, "target": "customer", "deny": ["email"], "group": "g"`, "GET /users/1", "", "200; field at,id,items at /backend/0/target; field email at /backend/0/deny"},
		"mapping": {``, `, "mapping": {"at": "id"}`, "GET /users/1", "", "200; field at at /backend/0/mapping; field id at /backend/0/mapping"},
		"flatmap": {``, `, "extra_config": {"proxy": {"flatmap_filter": [{"type": "del", "args": ["items.*.price"]}]}}`, "GET /users/1", "",
			"200; field items.*.price at /backend/0/extra_config/proxy/flatmap_filter"},
		"a script's filter": {`"extra_config": {"modifier/lua-proxy": {"post": "response.load():data():del('at')"}},`, ``, "GET /users/1", "",
			"modifier/lua-proxy passed; 200; field at at /extra_config/modifier~1lua-proxy"},
		"no list":         {``, `, "is_collection": true`, "GET /users/1", "", "500 undecodable; body /u/1 at /backend/0/is_collection"},
		"a string":        {`"output_encoding": "string",`, `, "target": "customer"`, "GET /users/1", "", "200; field at,id,items at /backend/0/target; field email,name at /output_encoding"},
		"a prefix":        {``, ``, "GET /api/v1/users/1", "", "near GET /users/{id}; 404 no_route"},
		"a cookie":        {``, `, "url_pattern": "/cookies"`, "GET /users/1", "", "200; response_header Set-Cookie at /output_encoding"},
		"an error status": {``, `, "url_pattern": "/missing"`, "GET /users/1", "", "500 backend_status; status 404 at /output_encoding"},
		"no token":        {`"extra_config": {` + jwt + `, "validation/cel": [{"check_expr": "req_method == 'GET'"}]},`, ``, "GET /users/1", "", "auth/validator refused; 401 token_missing"},
		"a condition": {`"extra_config": {` + jwt + `, "validation/cel": [{"check_expr": "req_method == 'PUT'"}], "qos/ratelimit/router": {"max_rate": 1}},`, ``, "GET /users/1", token,
			"auth/validator passed; validation/cel refused; qos/ratelimit/router skipped; 500 denied; header Authorization at /input_headers"},
		"a condition misses a header": {`"extra_config": {"validation/cel": [{"check_expr": "'X-A' in req_headers"}]},`, ``, "GET /users/1?page=2", "X-A: 1",
			"validation/cel refused; 500 denied; header X-A at /input_headers; parameter page at /input_query_strings"},
		"a backend's condition misses a header": {`"input_headers": ["*"],`, `, "input_headers": ["X-B"], "extra_config": {"validation/cel": [{"check_expr": "'X-A' in req_headers"}]}`, "GET /users/1", "X-A: 1",
			"validation/cel refused; 500 denied; header X-A at /backend/0/input_headers"},
		"a backend fails behind a condition": {`"extra_config": {"validation/cel": [{"check_expr": "req_method == 'GET'"}]},`, `, "host": ["` + gone.URL + `"]`, "GET /users/1", "",
			"validation/cel passed; 500 connection_refused"},
		"a bot": {`"extra_config": {"security/bot-detector": {"deny": ["bad"]}},`, ``, "GET /users/1", "User-Agent: bad", "security/bot-detector refused; 403 denied"},
		"an origin": {`"input_headers": ["*"], "extra_config": {"security/cors": {"allow_origins": ["https://a.example"]}},`, ``, "GET /users/1", "Origin: https://b.example",
			"security/cors refused; 200"},
		"a function": {`"extra_config": {` + jwt + `},`, `, "extra_config": {"backend/lambda": {"function_name": "f", "region": "eu-west-1"}}`, "GET /users/1", token, "auth/validator passed; unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			trial := newTestTrial(t, shop.URL, `{"endpoint": "/users/{id}", `+c.endpoint+` "backend": [{"url_pattern": "/u/{id}"`+c.backend+`}]},
				{"endpoint": "/w/*", "backend": [{"url_pattern": "/"}]}`)
			r := api.TryRequest{}
			r.Method, r.Path, _ = strings.Cut(c.request, " ")
			if name, value, ok := strings.Cut(c.header, ":"); ok {
				r.Headers = map[string][]string{name: {value}}
			}
			if got := outline(mustTry(t, trial, r)); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestTrySendsWritesOnlyWhenAsked(t *testing.T) {
	for name, c := range map[string]struct{ method, backend string }{
		"a POST":              {"POST", `{"url_pattern": "/a"}`},
		"a GET that posts":    {"GET", `{"url_pattern": "/a", "method": "POST"}`},
		"a POST that gets":    {"POST", `{"url_pattern": "/a", "method": "GET"}`},
		"a marked GET":        {"GET", `{"url_pattern": "/a", "extra_config": {"@side_effects": true}}`},
		"a script that posts": {"GET", `{"url_pattern": "/a", "extra_config": {"modifier/lua-backend": {"allow_open_libs": true, "pre": "http_response.new('$HOST/a', 'POST', 'x')"}}}`},
	} {
		t.Run(name, func(t *testing.T) {
			shop := newPreviewShop(t)
			trial := newTestTrial(t, shop.URL, `{"endpoint": "/a", "method": "`+c.method+`", "backend": [`+c.backend+`], "extra_config": {"@examples": [{}]}}`)
			r := mustTry(t, trial, api.TryRequest{Method: c.method, Path: "/a"})
			example := trial.Examples(t.Context(), ExampleOptions{LiveCalls: true})[0]
			if n := shop.reads.Load() + shop.writes.Load(); n > 0 || r.Calls[0].Unsent == "" || r.Response != nil || example.Outcome != api.ExampleUntested {
				t.Fatalf("%d calls were sent, with the results %+v and %+v", n, r, example)
			}
			if r := mustTry(t, trial, api.TryRequest{Method: c.method, Path: "/a", SendWrites: true}); r.Response == nil || r.Response.Status != http.StatusOK {
				t.Errorf("with SendWrites: got %+v", r)
			}
		})
	}
}

func TestTryMasksCredentials(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": "hush-access", "headers": r.Header, "uri": r.RequestURI})
	}))
	t.Cleanup(echo.Close)
	t.Setenv("TRY_VALUE", "hush-request")
	t.Setenv("OTHER_VALUE", "hush-other")
	c := trialConfig(echo.URL, `{"endpoint": "/a", "input_headers": ["X-Mine"], "backend": [{"url_pattern": "/a?api_key=hush-query&v=hush-config", "extra_config": {
		"auth/client-credentials": {"client_id": "a", "client_secret": "hush-client", "token_url": "$HOST/token"},
		"modifier/martian": {"header.Modifier": {"scope": ["request"], "name": "X-Api-Key", "value": "hush-literal"}}}}]}`)
	c.Substitutions = map[string]string{"hush-config": "${env:CONFIG}"}
	trial, err := NewTrial(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(trial.Close)
	r := mustTry(t, trial, api.TryRequest{Method: "GET", Path: "/a", Headers: map[string][]string{"X-Mine": {"${env:TRY_VALUE}"}, "Cookie": {"hush-cookie"}}})
	text, _ := json.Marshal(r)
	if strings.Contains(string(text), "hush") || !strings.Contains(r.Response.Body, "${env:TRY_VALUE}") || !strings.Contains(r.Response.Body, "Bearer REDACTED") {
		t.Errorf("got %s; want each credential masked", text)
	}
	if _, err := trial.Try(t.Context(), api.TryRequest{Method: "GET", Path: "/${env:OTHER_VALUE}"}); err == nil {
		t.Error("a reference that the node does not permit was filled in")
	}
}

func TestExamples(t *testing.T) {
	shop := newPreviewShop(t)
	t.Setenv("TRY_ID", "7")
	const (
		request = `"request": {"path": "/users/1?page=2&sort=up", "headers": {"X-A": "1", "X-B": "2"}}`
		given   = `"backend": [{"response": {"body": {"id": 12345678901234567891, "list": [{"a": 1.0}, {"a": 1, "b": 2}]}}}]`
	)
	for example, want := range map[string]string{
		request + `, "expect": {"status": 200, "fields": {"id": "/u/1", "items.0.price": 1}, "present": ["customer.name"], "absent": ["at"]}`: api.ExamplePassed,
		request + `, "expect": {"status": 201}`:                                                                             api.ExampleFailed,
		request + `, "expect": {"present": ["at"]}`:                                                                         api.ExampleFailed,
		request + `, "expect": {"absent": ["items.*.price"]}`:                                                               api.ExampleFailed,
		request + `, "expect": {"fields": {"id": "/u/2"}}`:                                                                  api.ExampleFailed,
		request + `, "expect": {"headers": {"X-Missing": "*"}}`:                                                             api.ExampleFailed,
		request + `, "expects": {"status": 200}`:                                                                            api.ExampleFailed,
		request + `, "expect": {"status": "200"}`:                                                                           api.ExampleFailed,
		request + `, "backend": [{}, {}]`:                                                                                   api.ExampleFailed,
		request + `, "backend": [{"response": {"status": 503}}]`:                                                            api.ExampleFailed,
		request + `, "backend": [{"response": {"status": 503}}], "expect": {"status": 500}`:                                 api.ExamplePassed,
		request + `, "backend": [{"expect": {"method": "GET", "path": "/u/1?page=2", "headers": {"x-a": "1", "X-B": ""}}}]`: api.ExamplePassed,
		request + `, "backend": [{"expect": {"path": "/u/1?sort=*"}}]`:                                                      api.ExampleFailed,
		request + `, "backend": [{"expect": {"path": "/u/2"}}]`:                                                             api.ExampleFailed,
		request + `, "backend": [{"expect": {"host": "other:80"}}]`:                                                         api.ExampleFailed,
		request + `, "backend": [{"expect": {"headers": {"X-B": "*"}}}]`:                                                    api.ExampleFailed,
		request + `, ` + given + `, "expect": {"fields": {"id": 12345678901234567891, "list.*.a": 1}}`:                      api.ExamplePassed,
		request + `, ` + given + `, "expect": {"fields": {"id": 12345678901234567892}}`:                                     api.ExampleFailed,
		request + `, ` + given + `, "expect": {"present": ["list.*.b"]}`:                                                    api.ExampleFailed,
		`"request": {"path": "/users/$${env:TRY_ID}"}, "expect": {"fields": {"id": "/u/${env:TRY_ID}"}}`:                    api.ExamplePassed,
		`"request": {"path": "/users/${env:TRY_UNSET}"}`:                                                                    api.ExampleUntested,
		`"request": {"path": "/user/1"}`:                                                                                    api.ExampleFailed,
		`"name": "no path"`:                                                                                                 api.ExampleFailed,
	} {
		trial := newTestTrial(t, shop.URL, `{"endpoint": "/users/{id}", "input_headers": ["X-A"], "input_query_strings": ["page"],
			"backend": [{"url_pattern": "/u/{id}", "deny": ["at"]}], "extra_config": {"@examples": [{`+example+`}]}}`)
		if got := trial.Examples(t.Context(), ExampleOptions{LiveCalls: true})[0]; got.Outcome != want || strings.Contains(got.Detail, "secret") {
			t.Errorf("%s: got %+v; want %s, and no values", example, got, want)
		}
	}
}

func FuzzExample(f *testing.F) {
	f.Add(`{"request": {"path": "/a?b=c", "body": [1], "headers": {"A": "$${env:TRY_A}"}}, "expect": {"fields": {"a.*.0": 1e999}}}`)
	f.Add(`{"backend": [{"expect": {"path": "/a?b", "absent": [""]}, "response": {"status": 201, "headers": {"Content-Encoding": "gzip"}, "body": "x"}}]}`)
	f.Fuzz(func(t *testing.T, example string) {
		if !json.Valid([]byte(example)) {
			return
		}
		c := trialConfig("http://backend.invalid", `{"endpoint": "/a", "backend": [{"url_pattern": "/a"}], "extra_config": {"@examples": [`+example+`]}}`)
		if trial, err := NewTrial(t.Context(), c, nil); err == nil {
			defer trial.Close()
			if results := trial.Examples(t.Context(), ExampleOptions{}); len(results) > 0 && results[0].Live {
				t.Error("a backend was called")
			}
		}
	})
}

// A saved example passes, and notices what the try has shown.
func TestSavedExample(t *testing.T) {
	shop := newPreviewShop(t)
	t.Setenv("EXAMPLE_AUTHORIZATION", "abc")
	t.Setenv("EXAMPLE_PASSWORD", "abc")
	endpoint := func(headers, example string) PreviewConfig {
		c := trialConfig(shop.URL, `{"endpoint": "/a", "method": "POST", "input_headers": [`+headers+`], "backend": [{"url_pattern": "/a"}], "extra_config": {"@examples": [`+example+`]}}`)
		c.Allow.Env = []string{"*"}
		return c
	}
	run := func(c PreviewConfig) *Trial {
		trial, err := NewTrial(t.Context(), c, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(trial.Close)
		return trial
	}
	r := mustTry(t, run(endpoint(`"Authorization"`, "")), api.TryRequest{
		Method: "POST", Path: "/a", Headers: map[string][]string{"authorization": {"Bearer hush"}}, Body: `{"user": {"password": "hush"}}`, SendWrites: true,
	})
	if strings.Contains(r.Example, "hush") || len(r.Variables) != 2 {
		t.Errorf("got %s with %v; want references in place of both credentials", r.Example, r.Variables)
	}
	for headers, want := range map[string]string{`"Authorization"`: api.ExamplePassed, `"Accept"`: api.ExampleFailed} {
		if got := run(endpoint(headers, r.Example)).Examples(t.Context(), ExampleOptions{LiveCalls: true})[0]; got.Outcome != want {
			t.Errorf("%s with input_headers %s: got %+v; want %s", r.Example, headers, got, want)
		}
	}
	if n := shop.writes.Load(); n != 1 {
		t.Errorf("the backend got %d writes; want only that of the try", n)
	}
}

func TestAnExampleIsNoChange(t *testing.T) {
	const endpoint = `{"endpoint": "/a", "backend": [{"url_pattern": "/a"}]`
	host := newPreviewShop(t).URL
	p, err := NewPreview(t.Context(), trialConfig(host, endpoint+`}`), trialConfig(host, endpoint+`, "extra_config": {"@examples": [{}]}}`), nil)
	if err != nil || p.comparer.Endpoints[0].Change != "" {
		t.Fatalf("got %+v, %v; want an unchanged endpoint", p, err)
	}
	t.Cleanup(p.Close)
}

// Previews and the canary do not blame a candidate for an endpoint that was broken before, unless it touches it.
func TestExamplesAgainstWhatRan(t *testing.T) {
	shop := newPreviewShop(t)
	config := func(pattern, example string) PreviewConfig {
		return trialConfig(shop.URL, `{"endpoint": "/f", "backend": [{"url_pattern": "/f", "extra_config": {"backend/lambda": {"function_name": "f", "region": "eu-west-1"}}}]},
			{"endpoint": "/a", "backend": [{"url_pattern": "`+pattern+`"}], "extra_config": {"@examples": [`+example+`]}}`)
	}
	running := config("/missing", `{"expect": {"status": 200}}`)
	for name, c := range map[string]struct {
		candidate PreviewConfig
		want      string
	}{
		"untouched":        {config("/missing", `{ "expect": {"status":200} }`), api.ExampleUntested},
		"a failed repair":  {config("/missing?again", `{"expect": {"status": 200}}`), api.ExampleFailed},
		"a new example":    {config("/missing", `{}`), api.ExampleFailed},
		"a working repair": {config("/a", `{"backend": [{"expect": {"path": "/a"}}]}`), api.ExamplePassed},
	} {
		t.Run(name, func(t *testing.T) { wantOutcome(t, running, c.candidate, c.want, func() {}) })
	}
}

func TestGivenResponseProvesNoHostAndNoTimeout(t *testing.T) {
	const old, given = `{"endpoint": "/a", "backend": [{"url_pattern": "/a"}]}`, `{"backend": [{"response": {"body": {}}}]}`
	host, other := newPreviewShop(t).URL, newPreviewShop(t).URL
	for _, c := range []struct {
		host, timeout, example string
		untested               int
	}{{host, "1h", given, 0}, {other, "1h", given, 1}, {host, "900ms", given, 1}, {other, "1h", `{}`, 0}} {
		added := fmt.Sprintf(`, {"endpoint": "/b", "timeout": %q, "backend": [{"host": [%q], "url_pattern": "/a"}], "extra_config": {"@examples": [%s]}}`, c.timeout, c.host, c.example)
		p, err := NewPreview(t.Context(), trialConfig(host, old), trialConfig(host, old+added), nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Close)
		p.RunExamples(t.Context(), api.PreviewOrder{Seconds: 60, LiveCalls: true})
		if got := p.comparer.Endpoints[1].Untested; len(got) != c.untested {
			t.Errorf("%+v: got %q as untested", c, got)
		}
	}
}

// wantOutcome runs a candidate's only example in a preview and as on the canary, each time after reset.
func wantOutcome(t *testing.T, running, candidate PreviewConfig, want string, reset func()) {
	t.Helper()
	trial, err := NewTrial(t.Context(), candidate, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(trial.Close)
	p, err := NewPreview(t.Context(), running, candidate, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	reset()
	p.RunExamples(t.Context(), api.PreviewOrder{Seconds: 60, LiveCalls: true})
	reset()
	got := trial.Examples(t.Context(), ExampleOptions{LiveCalls: true, Baseline: &running})
	for _, e := range p.comparer.Endpoints {
		got = append(got, e.Examples...)
	}
	if len(got) != 2 || got[0].Outcome != want || got[1] != got[0] {
		t.Errorf("got %+v; want %s on the canary and in the preview", got, want)
	}
}

func TestExampleThatFailsAtTimes(t *testing.T) {
	var calls atomic.Int32
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch n := calls.Add(1); {
		case r.URL.Path == "/staging":
			fmt.Fprint(w, `{"key": 1}`)
		case r.URL.Path == "/shaky" && n == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case n == 1 || n == 4 && r.URL.Path == "/often":
			fmt.Fprint(w, `{"id": 1}`)
		default:
			fmt.Fprint(w, `{"id": 1, "badge": 1}`)
		}
	}))
	t.Cleanup(backend.Close)
	config := func(pattern, endpoint, remote string) PreviewConfig {
		return trialConfig(backend.URL, `{"endpoint": "/a", `+endpoint+` "backend": [{"url_pattern": "`+pattern+`"`+remote+`}],
			"extra_config": {"@examples": [{"expect": {"present": ["id", "badge"]}}]}}`)
	}
	for name, c := range map[string]struct{ was, is, endpoint, remote, want string }{
		"unchanged":                     {"/once", "/once", ``, ``, api.ExampleUntested},
		"unchanged, with an error":      {"/shaky", "/shaky", ``, ``, api.ExampleUntested},
		"the same calls":                {"/once", "/once", `"timeout": "9s",`, ``, api.ExampleUntested},
		"the same calls, with an error": {"/shaky", "/shaky", `"timeout": "9s",`, ``, api.ExampleUntested},
		"another field is lost":         {"/once", "/once", ``, `, "deny": ["id"]`, api.ExampleFailed},
		"the wrong encoding":            {"/once", "/once", ``, `, "is_collection": true`, api.ExampleFailed},
		"a replica":                     {"/often", "/replica", ``, ``, api.ExampleUntested},
		"a backend with other fields":   {"/often", "/staging", ``, ``, api.ExampleFailed},
	} {
		t.Run(name, func(t *testing.T) {
			wantOutcome(t, config(c.was, "", ""), config(c.is, c.endpoint, c.remote), c.want, func() { calls.Store(0) })
		})
	}
	const byID = `{"endpoint": "/a/{id}", "backend": [{"url_pattern": "/a"}], "extra_config": {"@examples": [{"request": {"path": "/a/me"}, "expect": {"present": ["id"]}}]}}`
	t.Run("a new endpoint takes the request", func(t *testing.T) {
		candidate := trialConfig(backend.URL, byID+`, {"endpoint": "/a/me", "backend": [{"url_pattern": "/staging"}]}`)
		wantOutcome(t, trialConfig(backend.URL, byID), candidate, api.ExampleFailed, func() {})
	})
}

func TestSavedExampleNoticesALostFilter(t *testing.T) {
	shop := newPreviewShop(t)
	for _, filter := range []string{`"deny": ["customer.email"],`, `"allow": ["id", "customer.name"],`} {
		trial := func(filter, example string) *Trial {
			return newTestTrial(t, shop.URL, `{"endpoint": "/a", "backend": [{`+filter+` "url_pattern": "/a", "group": "g", "mapping": {"customer": "c"}}],
				"extra_config": {"@examples": [`+example+`]}}`)
		}
		example := mustTry(t, trial(filter, ""), api.TryRequest{Method: "GET", Path: "/a", Body: "a=1&b=2"}).Example
		if !strings.Contains(example, `"g.c.email"`) || !strings.Contains(example, "a=1&b=2") {
			t.Errorf("got %s; want the field as the client would see it, and the body as it was written", example)
		}
		for filter, want := range map[string]string{filter: api.ExamplePassed, "": api.ExampleFailed} {
			if got := trial(filter, example).Examples(t.Context(), ExampleOptions{LiveCalls: true})[0]; got.Outcome != want {
				t.Errorf("%s with %q: got %+v; want %s", example, filter, got, want)
			}
		}
	}
}

func TestReferencesInPathsAreEscaped(t *testing.T) {
	const inPath, inQuery = `hush +"é1`, `hush/a+b c&d=%#"2`
	t.Setenv("TRY_PATH", inPath)
	t.Setenv("TRY_QUERY", inQuery)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/a/"+inPath || r.URL.Query().Get("s") != inQuery {
			t.Errorf("the backend got %s", r.RequestURI)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"uri": r.RequestURI, "query": r.URL.Query()})
	}))
	t.Cleanup(backend.Close)
	const path = "/a/${env:TRY_PATH}?s=${env:TRY_QUERY}"
	trial := newTestTrial(t, backend.URL, `{"endpoint": "/a/{id}", "input_query_strings": ["s"], "backend": [{"url_pattern": "/a/{id}"}],
		"extra_config": {"@examples": [{"request": {"path": "`+path+`"}, "backend": [{"expect": {"path": "`+path+`"}}]}]}}`)
	r := mustTry(t, trial, api.TryRequest{Method: "GET", Path: path})
	if text, _ := json.Marshal(r); r.Response.Status != http.StatusOK || strings.Contains(string(text), "hush") {
		t.Errorf("got %s; want status 200, and the values masked", text)
	}
	if got := trial.Examples(t.Context(), ExampleOptions{LiveCalls: true})[0]; got.Outcome != api.ExamplePassed {
		t.Errorf("got %+v; want it to pass", got)
	}
}

func TestUnknownKeyOfAnExampleIsNamed(t *testing.T) {
	trial := newTestTrial(t, "http://backend.invalid", `{"endpoint": "/a", "backend": [{"url_pattern": "/a"}], "extra_config": {"@examples": [{"expcet": {}}]}}`)
	if got := trial.Examples(t.Context(), ExampleOptions{})[0]; !strings.Contains(got.Detail, `"expcet"`) || strings.Contains(got.Detail, "ignored") {
		t.Errorf("got %+v; want a failure that names the key", got)
	}
}
