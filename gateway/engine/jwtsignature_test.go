package engine

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func signWithSecret(t testing.TB, secret string, claims jwt.MapClaims) string {
	t.Helper()
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, claims)
	token.Header["kid"] = "1"
	text, err := token.SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func keySetOf(secret string) string {
	return fmt.Sprintf(`{"keys": [{"kty": "oct", "kid": "1", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(secret)))
}

// staticEndpoint responds without a backend to tokens that the key in a file has signed.
func staticEndpoint(t *testing.T, path, secret, settings string) string {
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, []byte(keySetOf(secret)), 0o600); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf(`{"endpoint": %q, "backend": [{"url_pattern": "/"}], "extra_config": {"proxy": {"static": {"strategy": "always", "data": {"a": 1}}},
		"auth/validator": {"jwk_local_path": %q, "disable_jwk_security": true, %s}}}`, path, file, settings)
}

func TestReturningTokensAreCheckedAgain(t *testing.T) {
	raw := conf(strings.Join([]string{
		staticEndpoint(t, "/a", "secret", `"alg": "HS256"`),
		staticEndpoint(t, "/other-key", "other", `"alg": "HS256"`),
		staticEndpoint(t, "/other-algorithm", "secret", `"alg": "HS512"`),
		staticEndpoint(t, "/other-audience", "secret", `"alg": "HS256", "audience": ["staff"]`),
		staticEndpoint(t, "/other-role", "secret", `"alg": "HS256", "roles_key": "roles", "roles": ["admin"]`),
	}, ","))
	synctest.Test(t, func(t *testing.T) {
		credentials := NewCredentials()
		e := New(Options{Credentials: credentials})
		defer e.Close(t.Context())
		swapTo(t, e, raw)
		want := func(when, path, token string, status int) {
			t.Helper()
			for range 2 {
				if got := callEngine(e, "GET", path, "", "Authorization", "Bearer "+token).Code; got != status {
					t.Errorf("%s, %s: got %d; want %d", when, path, got, status)
				}
			}
		}
		token := func(subject string) string {
			return signWithSecret(t, "secret", jwt.MapClaims{"sub": subject, "nbf": time.Now().Unix() + 10, "exp": time.Now().Unix() + 60})
		}
		kept, revoked := token("kept"), token("revoked")
		want("before its time", "/a", kept, 401)
		testkit.Step(10 * time.Second)
		want("valid", "/a", kept, 200)
		want("valid", "/a", revoked, 200)
		want("forged", "/a", kept[:len(kept)-4]+"AAAA", 401)
		for path, status := range map[string]int{"/other-key": 401, "/other-algorithm": 401, "/other-audience": 401, "/other-role": 403} {
			want("valid elsewhere", path, kept, status)
		}
		credentials.Update([]api.Credential{{Kind: api.CredentialToken, Field: "sub", Value: "revoked", Revoked: true, Changed: 1}})
		want("revoked", "/a", revoked, 401)
		want("another is revoked", "/a", kept, 200)
		testkit.Step(52 * time.Second)
		want("expired", "/a", kept, 401)
	})
}

func TestReturningTokenEndsWithItsKey(t *testing.T) {
	for name, next := range map[string]string{"removed": `{"keys": []}`, "replaced": keySetOf("new")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var keys atomic.Value
			keys.Store(keySetOf("old"))
			provider := serverFor(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, keys.Load()) })
			e := newEngine(t, conf(validatedEndpoint(t, "/a", "1m", provider, `"disable_jwk_security": true`)))
			token := "Bearer " + signWithSecret(t, "old", nil)
			wantTokenStatus(t, e, "/a", "1", "old", 200)
			if got := callEngine(e, "GET", "/a", "", "Authorization", token).Code; got != http.StatusOK {
				t.Fatalf("got %d; want 200", got)
			}
			keys.Store(next)
			testkit.WaitFor(t, "the token is refused", func() bool {
				return callEngine(e, "GET", "/a", "", "Authorization", token).Code == http.StatusUnauthorized
			})
		})
	}
}
