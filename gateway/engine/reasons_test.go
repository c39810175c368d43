package engine

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// neverSampled is a sample ratio that leaves tracing on, and samples nothing.
const neverSampled = 1e-300

// reasonCase is a request to the endpoint /e. In its texts, $name is a server of reasonServers.
type reasonCase struct {
	name string
	// service, router and endpoint are members of the service's extra_config, of its router
	// block and of the endpoint. backends are the endpoint's.
	service, router, endpoint, backends string
	request                             string // the default is GET /e
	body, token                         string
	// before runs once the engine is built.
	before func(*testing.T, *Engine)
	// twice sends the request twice. The first one gets the reason first.
	twice bool
	first reason.Reason
	// leaves makes the client give up once a backend has the request.
	leaves bool

	status int
	reason reason.Reason
	text   string   // a part of binnacle.error
	blames string   // binnacle.backend
	calls  []string // the series of failed calls, as "backend reason count"
}

func at(host, path string, more ...string) string {
	return fmt.Sprintf(`{"host": [%q], "url_pattern": %q%s}`, host, path, strings.Join(append([]string{""}, more...), ", "))
}

func extra(namespace, block string) string {
	return fmt.Sprintf(`"extra_config": {%q: %s}`, namespace, block)
}

func tokenWith(t *testing.T, kid, secret string, claims jwt.MapClaims) string {
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, claims)
	token.Header["kid"] = kid
	text, err := token.SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func reasonCases(t *testing.T) []reasonCase {
	const noop, short = `"output_encoding": "no-op"`, `"timeout": "500ms"` // a busy machine must get as far as the call
	const share = `{"max_rate": 1, "every": "24h", "@scope": "group"}`
	ok, dead := at("$api", "/ok"), at("$dead", "/ok?key=s3cret")
	validator := func(keys, more string) string {
		return extra("auth/validator", `{"alg": "HS256", "cache": true, "disable_jwk_security": true, "jwk_url": "`+keys+`/keys"`+more+`}`)
	}
	jwts := validator("$api", "")
	valid := tokenWith(t, "1", "/keys", jwt.MapClaims{"iss": "us", "aud": "shop"})
	lambda := func(function string) string {
		return at("$api", "/", extra("backend/lambda", `{"function_name": "`+function+`", "region": "eu-west-1", "endpoint": "$api", "max_retries": 0}`))
	}
	post := func(members string) string { return `"method": "POST", ` + members }
	schema := post(extra("validation/json-schema", `{"required": ["id"], "properties": {"password": {"pattern": "^[0-9]+\\z"}}}`))
	unless := extra("validation/cel", `[{"check_expr": "req_method == 'PUT'"}]`)
	return []reasonCase{
		{name: "success", backends: ok, status: 200},
		{name: "empty document", backends: at("$api", "/empty"), status: 200},
		{name: "no-op redirect", endpoint: noop, backends: at("$api", "/status/304"), status: 304},
		{name: "backend left out by a rule", backends: ok + "," + at("$api", "/ok", unless), status: 200},
		{name: "static data without a host", endpoint: extra("proxy", `{"static": {"data": {"a": 1}}}`), backends: `{"url_pattern": "/"}`, status: 200},
		{name: "script redirects", endpoint: extra("modifier/lua-endpoint", `{"pre": "custom_error('moved', 302)"}`), backends: ok, status: 302},
		{name: "concurrent calls", endpoint: `"concurrent_calls": 3`, backends: ok, status: 200},

		{name: "refused", backends: dead, status: 500, reason: reason.ConnectionRefused, text: "key=REDACTED", blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "refused no-op", endpoint: noop, backends: dead, status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "refused concurrent", endpoint: `"concurrent_calls": 2`, backends: dead, status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 2"}},
		{name: "refused merged", backends: dead + "," + dead, status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 2"}},
		{name: "refused behind a cache", backends: at("$dead", "/", extra("qos/http-cache", `{}`)), status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "refused behind a script", endpoint: extra("modifier/lua-proxy", `{"post": "local a = 1"}`), backends: dead, status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "lost", backends: at("$api", "/drop"), status: 500, reason: reason.ConnectionLost, blames: "$api", calls: []string{"$api connection_lost 1"}},
		// The resolver rejects this name without asking a server.
		{name: "dns", backends: at("http://no..name:81", "/"), status: 500, reason: reason.DNS, blames: "no..name:81", calls: []string{"no..name:81 dns 1"}},
		{name: "expired certificate", backends: at("$expired", "/"), status: 500, reason: reason.CertificateExpired, text: "has expired", blames: "$expired", calls: []string{"$expired certificate_expired 1"}},
		{name: "unknown authority", backends: at("$untrusted", "/"), status: 500, reason: reason.TLS, blames: "$untrusted", calls: []string{"$untrusted tls 1"}},
		{name: "timeout", endpoint: short, backends: at("$api", "/hang"), status: 500, reason: reason.BackendTimeout, blames: "$api", calls: []string{"$api backend_timeout 1"}},
		{name: "status", backends: at("$api", "/status/503"), status: 500, reason: reason.BackendStatus, text: "status 503", blames: "$api", calls: []string{"$api backend_status 1"}},
		{name: "status 204", backends: at("$api", "/status/204"), status: 500, reason: reason.BackendStatus, text: "no-op", blames: "$api", calls: []string{"$api backend_status 1"}},
		{name: "status no-op", endpoint: noop, backends: at("$api", "/status/404"), status: 404, reason: reason.BackendStatus, text: "status 404", blames: "$api", calls: []string{"$api backend_status 1"}},
		{name: "return_error_code", backends: at("$api", "/status/401", extra("backend/http", `{"return_error_code": true}`)), status: 401, reason: reason.BackendStatus, blames: "$api", calls: []string{"$api backend_status 1"}},
		{name: "undecodable", backends: at("$api", "/html"), status: 500, reason: reason.Undecodable, text: "invalid character", blames: "$api", calls: []string{"$api undecodable 1"}},
		{name: "half a document", backends: at("$api", "/half"), status: 500, reason: reason.Undecodable, blames: "$api", calls: []string{"$api undecodable 1"}},
		{name: "truncated", backends: at("$api", "/cut"), status: 500, reason: reason.Truncated, blames: "$api", calls: []string{"$api truncated 1"}},
		{name: "truncated no-op", endpoint: noop, backends: at("$api", "/cut"), status: 502, reason: reason.Truncated, blames: "$api", calls: []string{"$api truncated 1"}},
		{name: "response too large", router: `"@memory_limits": {"max_response_body": 4}`, backends: ok, status: 502, reason: reason.ResponseTooLarge, blames: "$api", calls: []string{"$api response_too_large 1"}},
		{name: "no memory", backends: ok, status: 503, reason: reason.Overloaded, before: func(t *testing.T, e *Engine) {
			hog := &budget.Account{Pool: &e.memory.Bodies}
			e.memory.Bodies.Resize(1 << 20)
			for hog.Take(1 << 10) {
			}
			t.Cleanup(hog.Close)
		}},
		{name: "breaker", backends: at("$dead", "/", extra("qos/circuit-breaker", `{"interval": 600, "timeout": 600, "max_errors": 0}`)), twice: true, first: reason.ConnectionRefused,
			status: 500, reason: reason.BreakerOpen, blames: "$dead", calls: []string{"$dead breaker_open 1", "$dead connection_refused 1"}},
		{name: "client credentials", backends: at("$api", "/ok", extra("auth/client-credentials", `{"client_id": "a", "client_secret": "s3cret", "token_url": "$dead/token"}`)), status: 500, reason: reason.CredentialsUnavailable},
		{name: "lambda throws", backends: lambda("throws"), status: 500, reason: reason.BackendStatus, blames: "lambda", calls: []string{"lambda backend_status 1"}},
		{name: "lambda undecodable", backends: lambda("html"), status: 500, reason: reason.Undecodable, blames: "lambda", calls: []string{"lambda undecodable 1"}},
		{name: "broker away", endpoint: post(short), request: "POST /e", body: "{}", status: 500, reason: reason.ConnectionRefused, blames: "$dead", calls: []string{"$dead connection_refused 1"},
			backends: at("amqp://guest:s3cret@$deadAddr", "/", `"disable_host_sanitize": true`, extra("backend/amqp/producer", `{"name": "q", "exchange": "x"}`))},

		{name: "merged part missing", backends: ok + "," + dead, status: 200, reason: reason.Incomplete, text: "connection refused", blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "part missing beside a rule", backends: at("$api", "/ok", unless) + "," + ok + "," + dead, status: 200, reason: reason.Incomplete, blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "fallback serves", endpoint: extra("proxy", `{"strategy": "fallback"}`), backends: dead + "," + ok, status: 200, calls: []string{"$dead connection_refused 1"}},
		{name: "fallback fails too", endpoint: extra("proxy", `{"strategy": "fallback"}`), backends: at("$api", "/status/503") + "," + at("$api", "/html"), status: 500, reason: reason.Undecodable, blames: "$api", calls: []string{"$api backend_status 1", "$api undecodable 1"}},
		{name: "sequence broken", endpoint: extra("proxy", `{"sequential": true}`), backends: ok + "," + at("$api", "/html"), status: 200, reason: reason.Incomplete, text: "undecodable", blames: "$api", calls: []string{"$api undecodable 1"}},
		{name: "return_error_details", backends: at("$api", "/status/500", extra("backend/http", `{"return_error_details": "a"}`)), status: 200, reason: reason.Incomplete, text: "status 500", blames: "$api", calls: []string{"$api backend_status 1"}},
		{name: "static data instead", endpoint: extra("proxy", `{"static": {"strategy": "errored", "data": {"a": 1}}}`), backends: dead, status: 200, reason: reason.Incomplete, blames: "$dead", calls: []string{"$dead connection_refused 1"}},
		{name: "wrong target", backends: at("$api", "/ok", `"target": "none"`), status: 200, reason: reason.Incomplete, text: "target"},
		{name: "wrong allow", backends: at("$api", "/ok", `"allow": ["none"]`), status: 200, reason: reason.Incomplete, text: "allow"},

		{name: "client leaves", leaves: true, backends: at("$api", "/hang"), status: 499, reason: reason.ClientGaveUp, blames: "$api", calls: []string{"$api client_gave_up 1"}},
		{name: "client leaves no-op", leaves: true, endpoint: noop, backends: at("$api", "/hang"), status: 499, reason: reason.ClientGaveUp, blames: "$api", calls: []string{"$api client_gave_up 1"}},
		{name: "client leaves a sequence", leaves: true, endpoint: extra("proxy", `{"sequential": true}`), backends: ok + "," + at("$api", "/hang"), status: 200, reason: reason.ClientGaveUp, blames: "$api", calls: []string{"$api client_gave_up 1"}},

		{name: "no token", endpoint: jwts, backends: ok, status: 401, reason: reason.TokenMissing},
		{name: "expired token", endpoint: jwts, backends: ok, token: tokenWith(t, "1", "/keys", jwt.MapClaims{"exp": 1}), status: 401, reason: reason.TokenExpired},
		{name: "unknown key", endpoint: jwts, backends: ok, token: tokenWith(t, "2", "/keys", nil), status: 401, reason: reason.UnknownKey, text: `"2"`},
		{name: "keys unavailable", endpoint: validator("$dead", ""), backends: ok, token: valid, status: 401, reason: reason.KeysUnavailable, text: "refused"},
		{name: "revoked token", endpoint: jwts, backends: ok, token: valid, status: 401, reason: reason.TokenRevoked, text: "claim aud", before: func(_ *testing.T, e *Engine) {
			e.shared.credentials.Update([]api.Credential{{Kind: api.CredentialToken, Field: "aud", Value: "shop", Revoked: true}})
		}},
		{name: "authorizer away", endpoint: extra("auth/introspection", `{"url": "$dead/?key=s3cret"}`), backends: ok, token: "s3cret", status: 503, reason: reason.AuthorizerUnavailable, text: "refused"},
		{name: "authorizer denies", endpoint: extra("auth/forward", `{"url": "$api/status/403"}`), backends: ok, status: 403, reason: reason.AuthorizerDenied},
		{name: "no API key", endpoint: extra("auth/api-keys", `{}`), backends: ok, status: 401, reason: reason.APIKeyMissing},
		{name: "unknown API key", endpoint: extra("auth/api-keys", `{}`), backends: ok, token: "s3cret", status: 401, reason: reason.APIKeyInvalid},
		{name: "no JWT", endpoint: jwts, backends: ok, token: "s3cret", status: 401, reason: reason.TokenInvalid},
		{name: "signature", endpoint: jwts, backends: ok, token: tokenWith(t, "1", "other", nil), status: 401, reason: reason.TokenInvalid},
		{name: "issuer", endpoint: validator("$api", `, "issuer": "them"`), backends: ok, token: valid, status: 401, reason: reason.TokenInvalid, text: "issuer"},
		{name: "audience", endpoint: validator("$api", `, "audience": ["bank"]`), backends: ok, token: valid, status: 401, reason: reason.TokenInvalid, text: "audience"},
		{name: "token fails a condition", endpoint: strings.Replace(jwts, "{", `{"validation/cel": [{"check_expr": "JWT.iss == 'them'"}], `, 1), backends: ok, token: valid, status: 401, reason: reason.TokenInvalid, text: "revoked"},
		{name: "role", endpoint: validator("$api", `, "roles_key": "roles", "roles": ["admin"]`), backends: ok, token: valid, status: 403, reason: reason.Role},
		{name: "signer without keys", endpoint: extra("auth/signer", `{"alg": "HS256", "kid": "1", "disable_jwk_security": true, "jwk_url": "$dead/keys", "keys_to_sign": ["a"]}`), backends: ok, status: 503, reason: reason.KeysUnavailable},

		{name: "endpoint rate", endpoint: extra("qos/ratelimit/router", `{"max_rate": 1, "capacity": 1, "every": "24h"}`), backends: ok, twice: true, status: 503, reason: reason.RateLimit},
		{name: "client rate", endpoint: extra("qos/ratelimit/router", `{"client_max_rate": 1, "client_capacity": 1, "every": "24h", "strategy": "ip"}`), backends: ok, twice: true, status: 429, reason: reason.RateLimit},
		{name: "backend rate", backends: at("$api", "/ok", extra("qos/ratelimit/proxy", `{"max_rate": 1, "capacity": 1, "every": "24h"}`)), twice: true, status: 500, reason: reason.RateLimit},
		{name: "endpoint share", endpoint: extra("qos/ratelimit/router", share), backends: ok, twice: true, status: 503, reason: reason.RateLimitShare},
		{name: "backend share", backends: at("$api", "/ok", extra("qos/ratelimit/proxy", share)), twice: true, status: 500, reason: reason.RateLimitShare},
		{name: "share of a part", backends: ok + "," + at("$api", "/ok", extra("qos/ratelimit/proxy", share)), twice: true, status: 200, reason: reason.RateLimitShare},
		{name: "no Redis", service: redisAt("$deadAddr", `, "password": "s3cret"`), endpoint: extra("qos/ratelimit/router/redis", `{"connection_name": "r", "max_rate": 1}`),
			backends: ok, status: 503, reason: reason.RedisUnavailable, text: "could not use Redis"},
		{name: "fallback rate", backends: ok, twice: true, status: 429, reason: reason.RateLimit, text: "lease", before: func(_ *testing.T, e *Engine) { e.SetLimit(new(1e-6)) }},

		{name: "service script", service: `"modifier/lua-endpoint": {"pre": "none.call()"}`, backends: ok, status: 500, reason: reason.ScriptError, text: "attempt to index"},
		{name: "endpoint script", endpoint: extra("modifier/lua-endpoint", `{"pre": "none.call()"}`), backends: ok, status: 500, reason: reason.ScriptError, text: "attempt to index"},
		{name: "proxy script", endpoint: extra("modifier/lua-proxy", `{"post": "none.call()"}`), backends: ok, status: 500, reason: reason.ScriptError, text: "attempt to index"},
		{name: "backend script", backends: at("$api", "/ok", extra("modifier/lua-backend", `{"pre": "custom_error('password=s3cret is wrong')"}`)), status: 500, reason: reason.ScriptError, text: "is wrong"},
		{name: "endless script", endpoint: short + "," + extra("modifier/lua-proxy", `{"pre": "while true do end"}`), backends: ok, status: 500, reason: reason.ScriptError},
		{name: "script rejects", endpoint: extra("modifier/lua-proxy", `{"pre": "custom_error('not you', 403)"}`), backends: ok, status: 403, reason: reason.Denied, text: "not you"},
		{name: "script sets a status", endpoint: noop + "," + extra("modifier/lua-proxy", `{"post": "response.load():statusCode(500)"}`), backends: ok, status: 500, reason: reason.ScriptError},
		{name: "condition", endpoint: unless, backends: ok, status: 500, reason: reason.Denied},
		{name: "bot", endpoint: extra("security/bot-detector", `{"patterns": ["^Go"]}`), backends: ok, status: 403, reason: reason.Denied, text: "bot"},
		{name: "host", service: `"security/http": {"allowed_hosts": ["shop.example"]}`, backends: ok, status: 500, reason: reason.Denied, text: "allowed_hosts"},
		{name: "schema", endpoint: schema, backends: ok, request: "POST /e", body: `{"id": 1, "password": "s3cret"}`, status: 400, reason: reason.Schema, text: "pattern at /password"},
		{name: "schema lacks a member", endpoint: schema, backends: ok, request: "POST /e", body: `{}`, status: 400, reason: reason.Schema, text: "lacks id"},
		{name: "schema without a body", endpoint: schema, backends: ok, request: "POST /e", status: 400, reason: reason.Schema},
		{name: "payload", router: `"max_payload": 4`, endpoint: `"method": "POST"`, backends: ok, request: "POST /e", body: "12345", status: 413, reason: reason.RequestTooLarge},
		{name: "held body", router: `"@memory_limits": {"max_request_body": 4}`, endpoint: schema, backends: ok, request: "POST /e", body: `{"id": 1}`, status: 413, reason: reason.RequestTooLarge},
		{name: "broken upload", endpoint: schema, backends: ok, request: "POST /e", body: brokenBody, status: 500, reason: reason.BadRequest, text: "request's body"},
		{name: "encoded parameter", backends: ok, request: "GET /p/a%252Fb", status: 400, reason: reason.BadRequest, text: "parameter id"},
		{name: "no path", backends: ok, request: "GET /none", status: 404, reason: reason.NoRoute},
		{name: "no method", backends: ok, request: "DELETE /e", status: 405, reason: reason.NoRoute, text: "method"},
		{name: "panic", endpoint: schema, backends: ok, request: "POST /e", body: panickingBody, status: 500, reason: reason.Internal, text: "panic: broken"},
	}
}

// These ask for a request body whose reader panics or fails in the gateway.
const (
	panickingBody = "panic"
	brokenBody    = "broken"
)

type panickingReader struct{}

func (panickingReader) Read([]byte) (int, error) { panic("broken") }

// reasonServers starts the backends of reasonCases. It returns replacers that turn $name
// into a URL and into host:port. hanging gets a value for each request to /hang.
func reasonServers(t *testing.T, hanging chan<- struct{}) (urls, hosts *strings.Replacer) {
	mux := http.NewServeMux()
	for path, body := range map[string]string{"/ok": `{"a": 1}`, "/empty": `{}`, "/html": "<html>", "/half": `{"a": `, "/2015-03-31/functions/html/": "<html>"} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
	}
	mux.HandleFunc("/keys", serveKeySet)
	mux.HandleFunc("/2015-03-31/functions/throws/", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Amz-Function-Error", "Unhandled") })
	mux.HandleFunc("/drop", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	mux.HandleFunc("/status/{code}", func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.PathValue("code"))
		http.Error(w, "s3cret", code)
	})
	mux.HandleFunc("/cut", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		io.WriteString(w, `{"a": `)
	})
	mux.HandleFunc("/hang", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Leaves") != "" {
			hanging <- struct{}{}
		}
		neverRespond(w, r)
	})
	var toURL, toHost []string
	dead := testkit.FreeAddr(t)
	for _, s := range [][2]string{
		{"$deadAddr", dead}, {"$dead", "http://" + dead}, {"$api", serverFor(t, mux.ServeHTTP)},
		{"$expired", tlsServer(t, time.Now().Add(-time.Hour))}, {"$untrusted", tlsServer(t, time.Now().Add(time.Hour))},
	} {
		toURL = append(toURL, s[0], s[1])
		if u, err := url.Parse(s[1]); err == nil {
			toHost = append(toHost, s[0], u.Host)
		}
	}
	return strings.NewReplacer(toURL...), strings.NewReplacer(toHost...)
}

// tlsServer returns the URL of a server with a self-signed certificate.
func tlsServer(t *testing.T, notAfter time.Time) string {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: notAfter}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

func (c reasonCase) config(fast bool) string {
	members := func(all ...string) string {
		return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), ", ")
	}
	router := `"router": {` + members(fmt.Sprintf(`"@fast_path": %t`, fast), c.router) + `}`
	return `{"version": 3, "timeout": "1m", "extra_config": {` + members(router, c.service) + `}, "endpoints": [
		{` + members(`"endpoint": "/e", "input_headers": ["X-Leaves"]`, c.endpoint) + `, "backend": [` + c.backends + `]},
		{"endpoint": "/p/{id}", "backend": [` + at("$api", "/ok") + `]}]}`
}

// send makes one request, and returns when the gateway has finished it.
func (c reasonCase) send(t *testing.T, e *Engine, id string, hanging <-chan struct{}) (traceID string) {
	method, target, _ := strings.Cut(cmp.Or(c.request, "GET /e"), " ")
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	body, special := map[string]io.Reader{"": http.NoBody, panickingBody: panickingReader{}, brokenBody: iotest.ErrReader(io.ErrUnexpectedEOF)}[c.body]
	if !special {
		body = strings.NewReader(c.body)
	}
	r := httptest.NewRequestWithContext(ctx, method, target, body)
	r.Header.Set("User-Agent", "Go")
	r.Header.Set("X-Request-Id", id)
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.leaves {
		r.Header.Set("X-Leaves", "yes")
		go func() {
			select {
			case <-hanging:
				leave()
			case <-ctx.Done():
			}
		}()
	}
	w := httptest.NewRecorder()
	e.Handler().ServeHTTP(w, r)
	return strings.Split(w.Header().Get("Traceresponse"), "-")[1]
}

// counted returns the series of a counter in the newest export, sorted.
func (s *sink) counted(name string, render func(attrs map[string]string) string) (series []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sm := range s.metrics[len(s.metrics)-1].ResourceMetrics().At(0).ScopeMetrics().All() {
		for _, m := range sm.Metrics().All() {
			if m.Name() != name {
				continue
			}
			for _, p := range m.Sum().DataPoints().All() {
				series = append(series, fmt.Sprint(render(attrs(p.Attributes())), " ", p.IntValue()+int64(p.DoubleValue())))
			}
		}
	}
	slices.Sort(series)
	return series
}

func byStatusAndReason(a map[string]string) string {
	return a["http.response.status_code"] + " " + a[reason.Attribute]
}

func byBackendAndReason(a map[string]string) string {
	return strings.TrimSuffix(a["server.address"]+":"+a["server.port"], ":") + " " + a[reason.Attribute]
}

// TestReasons makes each kind of failure happen, on both paths and without sampling.
func TestReasons(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	hanging := make(chan struct{})
	urls, hosts := reasonServers(t, hanging)
	cases := reasonCases(t)
	for _, d := range reason.All {
		derived := d.Reason == reason.NoResponse || d.Reason == reason.Unknown // by the manager
		// Any authenticator may use these, and tests them itself.
		generic := d.Reason == reason.CredentialsMissing || d.Reason == reason.CredentialsInvalid
		if !derived && !generic && d.Reason != reason.QuotaExceeded && // TestReasonsOfQuotas needs Redis
			!slices.ContainsFunc(cases, func(c reasonCase) bool { return c.reason == d.Reason }) {
			t.Errorf("no case has the reason %s", d.Reason)
		}
	}
	for _, c := range cases {
		for path, fast := range map[string]bool{"fast": true, "plain": false} {
			t.Run(c.name+"/"+path, func(t *testing.T) {
				s := newSink(t)
				tel := newTelemetry(t, s, neverSampled)
				e := newEngineWith(t, []byte(urls.Replace(c.config(fast))), tel)
				if c.before != nil {
					c.before(t, e)
				}
				if c.twice {
					c.send(t, e, "first", hanging)
				}
				traceID := c.send(t, e, "r-1", hanging)
				flush(t, tel)
				c.checkCounters(t, s, hosts)
				c.checkTrace(t, slices.DeleteFunc(s.spans(), func(sp ptrace.Span) bool { return sp.TraceID().String() != traceID }), hosts)
			})
		}
	}
}

func (c reasonCase) checkCounters(t *testing.T, s *sink, hosts *strings.Replacer) {
	var requests, calls []string
	for _, r := range []reason.Reason{c.first, c.reason} {
		if r != "" {
			requests = append(requests, fmt.Sprint(c.status, " ", r, " 1"))
		}
	}
	slices.Sort(requests)
	if got := s.counted(reason.MetricRequests, byStatusAndReason); !slices.Equal(got, requests) {
		t.Errorf("failed requests: got %q; want %q", got, requests)
	}
	for _, call := range c.calls {
		calls = append(calls, hosts.Replace(call))
	}
	if got := s.counted(reason.MetricCalls, byBackendAndReason); !slices.Equal(got, calls) {
		t.Errorf("failed calls: got %q; want %q", got, calls)
	}
}

func (c reasonCase) checkTrace(t *testing.T, spans []ptrace.Span, hosts *strings.Replacer) {
	if c.reason == "" {
		if len(spans) > 0 {
			t.Errorf("got %d spans; want none", len(spans))
		}
		return
	}
	i := slices.IndexFunc(spans, func(sp ptrace.Span) bool { return sp.Kind() == ptrace.SpanKindServer })
	if i < 0 {
		t.Fatal("the request was not kept")
	}
	server := attrs(spans[i].Attributes())
	want(t, "server span", server, map[string]string{
		reason.Attribute: string(c.reason), "binnacle.error": "*", "binnacle.backend": hosts.Replace(c.blames),
		"http.request.header.x-request-id": `["r-1"]`, "http.response.status_code": strconv.Itoa(c.status),
	})
	if !strings.Contains(server["binnacle.error"], c.text) {
		t.Errorf("binnacle.error: got %q; want %q in it", server["binnacle.error"], c.text)
	}
	showsCall := false
	for _, sp := range spans {
		a := attrs(sp.Attributes())
		if text := fmt.Sprint(a, sp.Name(), sp.Status().Message()); strings.Contains(text, "s3cret") || c.token != "" && strings.Contains(text, c.token) {
			t.Errorf("a span has a secret: %s", text)
		}
		showsCall = showsCall || sp.ParentSpanID() == spans[i].SpanID() && a["server.address"]+":"+a["server.port"] == server["binnacle.backend"]
	}
	if overHTTP := c.blames != "" && c.reason != reason.BreakerOpen && !strings.Contains(c.backends, `"backend/lambda"`) && !strings.Contains(c.backends, "amqp"); overHTTP && !showsCall {
		t.Errorf("none of %d spans is the call of %s", len(spans), server["binnacle.backend"])
	}
}
