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

// consumers has each consumer as often as its share of the requests with a token.
var consumers = []string{"acme", "acme", "acme", "acme", "acme", "acme", "globex", "globex", "globex", "hooli", "hooli", "umbrella", lateConsumer}

// lateConsumer does not renew its token during the incident "expired".
const lateConsumer = "initech"

// wallet has the tokens of a consumer.
type wallet struct{ good, unpublished, expired string }

// wallets returns the tokens of all consumers. Those that are valid outlast the demo.
func wallets() map[string]wallet {
	all, later := map[string]wallet{}, time.Now().AddDate(1, 0, 0)
	for _, c := range consumers {
		all[c] = wallet{token(c, publishedKey, later), token(c, unpublishedKey, later), token(c, publishedKey, time.Now().Add(-time.Hour))}
	}
	return all
}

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

// token returns a JWT of a consumer that names keyID.
func token(consumer, keyID string, expires time.Time) string {
	t := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"sub": "demo", "azp": consumer, "exp": expires.Unix()})
	t.Header["kid"] = keyID
	signed, err := t.SignedString(signingKey())
	if err != nil {
		panic(fmt.Sprintf("BUG: sign the demo's token: %v", err))
	}
	return signed
}
