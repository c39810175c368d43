package demo

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// keysPath is where the billing backend publishes the key set.
const keysPath = "/.well-known/jwks.json"

// The IDs of the key in the key set, and of the one that is missing from it.
const (
	publishedKey   = "demo-1"
	unpublishedKey = "demo-2"
)

// signingKey is fixed, because it protects nothing but the demo's made-up data.
func signingKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

// serveKeys responds with the key set of the demo's identity provider.
func serveKeys(w http.ResponseWriter, _ *http.Request) {
	public := signingKey().Public().(ed25519.PublicKey)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"keys": []any{map[string]string{
		"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "kid": publishedKey, "x": base64.RawURLEncoding.EncodeToString(public),
	}}})
}

// token returns a JWT that names keyID and outlasts the demo.
func token(keyID string) string {
	t := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"sub": "demo", "exp": time.Now().AddDate(1, 0, 0).Unix()})
	t.Header["kid"] = keyID
	signed, err := t.SignedString(signingKey())
	if err != nil {
		panic(fmt.Sprintf("BUG: sign the demo's token: %v", err))
	}
	return signed
}
