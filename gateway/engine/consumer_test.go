package engine

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/crypto/bcrypt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/logs"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// withCallers is a configuration with an endpoint for each authenticator. service is added to the
// extra_config of the service, and each to that of every endpoint. Both end with a comma.
func withCallers(t *testing.T, service, each string) []byte {
	hash, err := bcrypt.GenerateFromPassword([]byte("pw"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	token := fmt.Sprintf(`"auth/validator": {"alg": "HS256", "jwk_url": %q, "disable_jwk_security": true, "cache": true, "issuer": "us", "audience": ["api"]}`, serverFor(t, serveKeySet)+"/secret")
	var endpoints []string
	for path, auth := range map[string]string{
		"/open": `"@comment": ""`, "/key": `"auth/api-keys": {}`, "/admin": `"auth/api-keys": {"roles": ["admin"]}`, "/basic": `"auth/basic": {}`,
		"/token": token, "/both": `"auth/api-keys": {"identifier": "X-Key"},` + token,
	} {
		endpoints = append(endpoints, fmt.Sprintf(`{"endpoint": %q, "backend": [{"url_pattern": "/a"}], "extra_config": {%s %s}}`, path, each, auth))
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "host": [%q], "endpoints": [%s], "extra_config": {%s
		"telemetry/logging": {"level": "ERROR", "access_log_format": "json"}, "auth/basic": {"users": {"ada": %q}},
		"auth/api-keys": {"keys": [{"key": "k1", "@name": "acme", "roles": ["gold"]}, {"key": "k2", "@name": "acme", "roles": ["gold"]}, {"key": "k3", "@name": "globex", "roles": ["free"]}]}}}`,
		newBackend(t, map[string]string{"/a": `{"a": 1}`}).URL, strings.Join(endpoints, ","), service, hash)
}

// bearer returns the Authorization of a token for withCallers, with further names and values of claims.
func bearer(t *testing.T, more ...any) string {
	claims := jwt.MapClaims{"iss": "us", "aud": "api"}
	for i := 0; i < len(more); i += 2 {
		claims[more[i].(string)] = more[i+1]
	}
	return "Bearer " + signWithSecret(t, "/secret", claims)
}

func basic(text string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(text)) }

func TestConsumer(t *testing.T) {
	var out testkit.Buffer
	e := New(Options{AccessLog: &out})
	t.Cleanup(func() { e.Close(t.Context()) })
	e.shared.credentials.Update([]api.Credential{
		{Kind: api.CredentialKey, Value: credentials.Digest("k3"), Revoked: true}, {Kind: api.CredentialToken, Field: "jti", Value: "lost", Revoked: true},
	})
	const auth = "Authorization"
	f := func(want, path string, headers ...string) {
		t.Helper()
		for range 2 { // the second time, the token is cached
			out.Reset()
			callEngine(e, "GET", path, "", headers...)
			var line logs.AccessLine
			if err := json.Unmarshal([]byte(out.String()), &line); err != nil || fmt.Sprint(line.Status, " ", line.Consumer) != want {
				t.Errorf("%s with %q: got %s; want %q", path, headers, &out, want)
			}
		}
	}
	for _, service := range []string{"", `"router": {"@fast_path": false},`} {
		swapTo(t, e, withCallers(t, service, ""))
		f("200 ", "/open", auth, "k1")
		f("200 acme", "/key", auth, "k1")
		f("401 acme", "/admin", auth, "k1")
		f("401 globex", "/key", auth, "k3")
		f("401 ", "/key", auth, "acme")
		f("200 ada", "/basic", auth, basic("ada:pw"))
		f("401 ", "/basic", auth, basic("ada:wrong"))
		f("200 app", "/token", auth, bearer(t, "azp", "app", "client_id", "other"))
		f("200 app", "/token", auth, bearer(t, "client_id", "app"))
		f("200 ", "/token", auth, bearer(t, "sub", "ada"))
		f("401 app", "/token", auth, bearer(t, "azp", "app", "exp", 1))
		f("401 app", "/token", auth, bearer(t, "azp", "app", "jti", "lost"))
		f("401 ", "/token", auth, bearer(t, "azp", "app", "exp", 1, "iss", "them"))
		f("401 ", "/token", auth, bearer(t, "azp", "app", "exp", 1, "aud", "other"))
		f("401 ", "/token", auth, "Bearer "+signWithSecret(t, "forged", jwt.MapClaims{"iss": "us", "aud": "api", "azp": "app"}))
		f("200 acme", "/both", "X-Key", "k1", auth, bearer(t, "azp", "app"))
	}

	swapTo(t, e, []byte(strings.NewReplacer(`"k1"`, `"k4"`, `"k2"`, `"k5"`).Replace(string(withCallers(t, "", "")))))
	f("401 acme", "/key", auth, "k1") // it was valid before
	f("401 ", "/key", auth, "k2")     // it was never used

	swapTo(t, e, withCallers(t, `"@consumer": {"claim": "org.id"},`, ""))
	f("200 9007199254740993", "/both", "X-Key", "k1", auth, bearer(t, "org", map[string]any{"id": 1<<53 + 1}))
	f("200 ", "/token", auth, bearer(t, "azp", "app"))

	swapTo(t, e, withCallers(t, `"@consumer": {"header": "x-customer"}, "router": {"trusted_proxies": ["192.0.2.0/24"]},`, ""))
	f("200 initech", "/key", auth, "k1", "X-Customer", "initech")
	f("404 initech", "/none", "X-Customer", "initech")
	swapTo(t, e, withCallers(t, `"@consumer": {"header": "x-customer"}, "router": {"trusted_proxies": ["10.0.0.1"]},`, ""))
	f("200 acme", "/key", auth, "k1", "X-Customer", "initech", "X-Forwarded-For", "10.0.0.1")

	swapTo(t, e, withCallers(t, `"@consumer": {"pseudonym_key": "0123456789abcdef"},`, ""))
	const pseudonym = "200 p-42dd7a21e34198f4" // printf acme | openssl dgst -sha256 -hmac 0123456789abcdef
	f(pseudonym, "/key", auth, "k1")
	f(pseudonym, "/token", auth, bearer(t, "azp", "acme"))

	// A stored revision runs with a mistake, and then names nobody.
	for _, block := range []string{`false`, `"off"`, `{"pseudonyms": true}`, `{"pseudonym_key": "short"}`, `{"header": "X-Customer"}`} {
		swapTo(t, e, withCallers(t, `"@consumer": `+block+`,`, ""))
		f("200 ", "/key", auth, "k1", "X-Customer", "initech")
	}
}

func TestLimitsCountTheCredential(t *testing.T) {
	const twice = `"client_max_rate": 2, "client_capacity": 2, "every": "24h", "strategy": "header", "key": "authorization"`
	redis := testkit.StartRedis(t).Addr
	token := strings.TrimPrefix(bearer(t, "azp", "app", "sub", "ann"), "Bearer ")
	part := strings.Split(token, ".")
	asJSON := fmt.Sprintf(`{"protected": %q, "payload": %q, "signature": %q}`, part[0], part[1], part[2])
	for _, limit := range []string{`"qos/ratelimit/router": {` + twice + `},`, `"qos/ratelimit/router/redis": {"connection_name": "r", ` + twice + `},`} {
		e := newEngine(t, withCallers(t, redisAt(redis, patient)+",", limit))
		// Two requests pass, and the last is of another credential of the same consumer.
		f := func(path string, values ...string) {
			t.Helper()
			for i, value := range values {
				want := map[bool]int{true: 200, false: 429}[i < 2 || i == len(values)-1 && path != "/basic"]
				if got := callEngine(e, "GET", path, "", "Authorization", value).Code; got != want {
					t.Errorf("%s %q: got %d; want %d", limit, value, got, want)
				}
			}
		}
		f("/key", "Bearer k1", "bearer k1", "Bearer  k1", "k1", basic("k1:"), basic("k1:x"), "k2")
		f("/basic", basic("ada:pw"), "bAsIc"+basic("ada:pw")[5:], "BASIC"+basic("ada:pw")[5:])
		f("/token", "Bearer "+token, token, "bearer  "+token, token+"=", asJSON, bearer(t, "azp", "app", "sub", "bob"))
	}
}
