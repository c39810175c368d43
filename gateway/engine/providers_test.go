package engine

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// callEngine sends one request to e. header holds names and values in turn.
func callEngine(e *Engine, method, path, body string, header ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	if body == "" {
		r.Body = http.NoBody
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	e.Handler().ServeHTTP(w, r)
	return w
}

func swapTo(t *testing.T, e *Engine, raw []byte) {
	t.Helper()
	if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
		t.Fatal(err)
	}
}

func serverFor(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// neverRespond holds a request until its client gives up.
func neverRespond(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice that
	<-r.Context().Done()
}

// serveKeySet responds with one key, whose ID is 1 and whose secret is the request's path.
func serveKeySet(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "1", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(r.URL.Path)))
}

func wantTokenStatus(t *testing.T, e *Engine, path, kid, secret string, want int) {
	t.Helper()
	token := jwt.New(jwt.SigningMethodHS256)
	token.Header["kid"] = kid
	text, err := token.SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	if got := callEngine(e, "GET", path, "", "Authorization", "Bearer "+text).Code; got != want {
		t.Errorf("%s with key %s of %s: got %d; want %d", path, kid, secret, got, want)
	}
}

func validatedEndpoint(t *testing.T, path, timeout, jwkURL, settings string) string {
	return fmt.Sprintf(`{"endpoint": %q, "timeout": %q, "backend": [{"host": [%q], "url_pattern": "/"}],
		"extra_config": {"auth/validator": {"alg": "HS256", "jwk_url": %q, %s}}}`, path, timeout, serverFor(t, serveKeySet), jwkURL, settings)
}

func TestKeysBelongToTheirSource(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(serveKeySet))
	t.Cleanup(provider.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	trusting := fmt.Sprintf(`"cache": true, "jwk_local_ca": %q`, ca)
	e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "extra_config": {"auth/validator": {"shared_cache_duration": 900}}, "endpoints": [%s, %s, %s, %s]}`,
		validatedEndpoint(t, "/a", "1m", provider.URL+"/a", trusting),
		validatedEndpoint(t, "/b", "1m", provider.URL+"/b", trusting),
		validatedEndpoint(t, "/other-ca", "1m", provider.URL+"/a", `"cache": true`),
		validatedEndpoint(t, "/other-pin", "1m", provider.URL+"/a", trusting+`, "jwk_fingerprints": ["AAAA"]`)))
	wantTokenStatus(t, e, "/a", "1", "/a", 200)
	for _, path := range []string{"/b", "/other-ca", "/other-pin"} {
		wantTokenStatus(t, e, path, "1", "/a", 401)
	}
	wantTokenStatus(t, e, "/b", "1", "/b", 200)
}

func TestKnownKeysPassWhileTheProviderHangs(t *testing.T) {
	for _, cache := range []string{"true", "false"} {
		var hangs atomic.Bool
		provider := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
			if hangs.Load() {
				neverRespond(w, r)
			}
			serveKeySet(w, r)
		})
		settings := `"disable_jwk_security": true, "cache": ` + cache
		raw := conf(validatedEndpoint(t, "/a", "1m", provider+"/a", settings), validatedEndpoint(t, "/hasty", "20ms", provider+"/a", settings))
		e := newEngine(t, raw)
		wantTokenStatus(t, e, "/a", "1", "/a", 200)
		hangs.Store(true)
		wantTokenStatus(t, e, "/hasty", "unknown", "/a", 401)
		wantTokenStatus(t, e, "/a", "1", "/a", 200)
		swapTo(t, e, raw)
		wantTokenStatus(t, e, "/a", "1", "/a", 200)

		// A reload with TLS, or with other server settings, replaces the engine.
		next := New(Options{Previous: e})
		if err := errors.Join(next.Apply(t.Context(), raw, ref(1)), e.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		wantTokenStatus(t, next, "/a", "1", "/a", 200)
		if err := next.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// Fetches outlive requests, so a request that waited for the fetch would end after it.
func TestRequestsEndBeforeAHangingFetch(t *testing.T) {
	var ended atomic.Int32
	silent := serverFor(t, func(w http.ResponseWriter, r *http.Request) { neverRespond(w, r); ended.Add(1) })
	e := newEngine(t, conf(validatedEndpoint(t, "/validated", "20ms", silent, `"disable_jwk_security": true`),
		fmt.Sprintf(`{"endpoint": "/signed", "timeout": "20ms", "backend": [{"host": [%[1]q], "url_pattern": "/"}],
			"extra_config": {"auth/signer": {"alg": "HS256", "kid": "1", "jwk_url": %[1]q, "disable_jwk_security": true}}},
		{"endpoint": "/authorized", "timeout": "20ms", "backend": [{"host": [%[1]q], "url_pattern": "/",
			"extra_config": {"auth/client-credentials": {"token_url": %[1]q}}}]}`, silent)))
	for range 2 {
		wantTokenStatus(t, e, "/validated", "1", "/", 401)
		wantTokenStatus(t, e, "/signed", "1", "/", 503)
		wantTokenStatus(t, e, "/authorized", "1", "/", 500)
	}
	if n := ended.Load(); n > 0 {
		t.Errorf("%d fetches ended before the requests", n)
	}
}

func TestAccessTokens(t *testing.T) {
	for _, encoding := range []string{"json", "no-op"} {
		var issued, strays atomic.Int32
		show := func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"got":%q}`, r.Header.Get("Authorization"))
		}
		other := serverFor(t, func(w http.ResponseWriter, r *http.Request) { strays.Add(1); show(w, r) })
		backend := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/token":
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(w, `{"access_token": "%d", "expires_in": 3600}`, issued.Add(1))
			case "/near":
				http.Redirect(w, r, "/show", http.StatusFound)
			case "/far":
				http.Redirect(w, r, other, http.StatusTemporaryRedirect)
			case "/deny":
				w.WriteHeader(http.StatusUnauthorized)
			default:
				show(w, r)
			}
		})
		withTokenAt := func(path string) []byte {
			return conf(fmt.Sprintf(`{"endpoint": "/a/{what}", "output_encoding": %q, "backend": [{"host": [%q], "url_pattern": "/{what}",
				"extra_config": {"auth/client-credentials": {"client_id": "a", "client_secret": "b", "token_url": %q}}}]}`, encoding, backend, backend+path))
		}
		e := newEngine(t, withTokenAt("/far"))
		if w := callEngine(e, "GET", "/a/show", ""); w.Code != 500 || strays.Load() > 0 {
			t.Errorf("%s: a redirected token_url gave status %d, and %d calls of the other server", encoding, w.Code, strays.Load())
		}
		wantToken := func(path, want string) {
			t.Helper()
			sameJSON(t, callEngine(e, "GET", path, "").Body.String(), fmt.Sprintf(`{"got":%q}`, want))
		}
		for range 2 {
			swapTo(t, e, withTokenAt("/token"))
			wantToken("/a/near", "Bearer 1")
		}
		wantToken("/a/far", "")
		callEngine(e, "GET", "/a/deny", "")
		wantToken("/a/show", "Bearer 2")
	}
}
