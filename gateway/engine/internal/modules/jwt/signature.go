package jwt

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	gojose "github.com/go-jose/go-jose/v3"
	"github.com/go-jose/go-jose/v3/jwt"
	"github.com/krakend/go-auth0/v2"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt/jwks"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/tokencache"
)

// tokenCacheBytes bounds the signed tokens that the validators of one build remember.
const tokenCacheBytes = 32 << 20

// signedToken is a token whose signature is right. It may still be expired or revoked.
// Requests share it, and must not change it.
type signedToken struct {
	keyID      jwks.ID
	key        *gojose.JSONWebKey
	payload    []byte
	registered jwt.Claims
	claims     map[string]any
	exact      map[string]any // see exactClaims
	// id is a hash of the payload, because the text around it can be written in many ways.
	id, consumer string
}

// TokenText returns the token of a request, from the header or else the cookie, as krakend-jose does.
func (v *Rules) TokenText(r *http.Request) (string, error) {
	const scheme = "Bearer "
	text := r.Header.Get(cmp.Or(v.conf.AuthHeaderName, "Authorization"))
	if len(text) > len(scheme) && strings.EqualFold(text[:len(scheme)], scheme) {
		return text[len(scheme):], nil
	}
	if text != "" {
		return text, nil
	}
	cookie, err := r.Cookie(cmp.Or(v.conf.CookieKey, "access_token"))
	if err != nil {
		return "", auth0.ErrTokenNotFound
	}
	return cookie.Value, nil
}

// tokenHeader returns the value of the header in which TokenText has found a token.
func (v *Rules) tokenHeader(r *http.Request) string {
	if value := r.Header.Get(cmp.Or(v.conf.AuthHeaderName, "Authorization")); value != "" {
		return value
	}
	return r.Header.Get("Cookie")
}

// parse returns an unverified token, if it names the endpoint's algorithm.
func (v *tokenValidator) parse(text string) (*jwt.JSONWebToken, error) {
	token, err := jwt.ParseSigned(text)
	if err == nil && (len(token.Headers) == 0 || token.Headers[0].Algorithm != v.conf.Alg) {
		return nil, auth0.ErrInvalidAlgorithm
	}
	return token, err
}

// checkSignature returns the content of a token that is signed with key.
func (v *tokenValidator) checkSignature(token *jwt.JSONWebToken, id jwks.ID, key *gojose.JSONWebKey) (*signedToken, error) {
	t := &signedToken{keyID: id, key: key, claims: map[string]any{}}
	registered := struct {
		*jwt.Claims
		Subject any `json:"sub"` // hides the field of jwt.Claims, which takes no number
	}{Claims: &t.registered}
	if err := token.Claims(*key, &registered, &t.claims, (*json.RawMessage)(&t.payload)); err != nil {
		return nil, err
	}
	switch registered.Subject.(type) {
	case nil, string, float64:
	default:
		return nil, errors.New("the claim sub is neither a text nor a number")
	}
	sum := sha256.Sum256(t.payload)
	t.id, t.consumer = string(sum[:]), v.namer.OfToken(t.claims, t.payload)
	t.exact = exactClaims(t.claims, t.payload)
	return t, nil
}

// size estimates the memory of t from above. Decoded JSON takes the most for its structure.
func (t *signedToken) size() int {
	size := 600 + len(t.keyID.Value) + 3*len(t.payload)
	for _, c := range t.payload {
		switch c {
		case '{':
			size += 400
		case ':', ',', '[':
			size += 56
		}
	}
	if losesDigits(t.claims, false) {
		return 2 * size
	}
	return size
}

func newTokenCache(*module.Env) *tokencache.Cache[*signedToken] {
	return tokencache.New[*signedToken](tokenCacheBytes)
}
