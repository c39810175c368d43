package main

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v3"
	"github.com/golang-jwt/jwt/v5"
)

// tokens signs access tokens as an identity provider does.
type tokens struct {
	key    *rsa.PrivateKey
	signed []string
}

// newTokens makes a key, and has the backend publish it.
func newTokens(backend string) (*tokens, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "1", Algorithm: "RS256"}}})
	if err != nil {
		return nil, err
	}
	addr, _, _ := strings.Cut(backend, ",")
	resp, err := http.Post("http://"+addr+"/keys", "application/json", bytes.NewReader(set))
	if err != nil {
		return nil, err
	}
	return &tokens{key: key}, resp.Body.Close()
}

// get returns the token of a client.
func (t *tokens) get(client int) (string, error) {
	for n := len(t.signed); n <= client; n++ {
		token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
			"iss": "https://login.example", "aud": "shop", "sub": fmt.Sprint("customer-", n), "jti": rand.Text(), "roles": []string{"customer"},
			"iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(), "scope": "openid orders:read", "email": fmt.Sprintf("customer%d@example.com", n),
		})
		token.Header["kid"] = "1"
		text, err := token.SignedString(t.key)
		if err != nil {
			return "", err
		}
		t.signed = append(t.signed, text)
	}
	return t.signed[client], nil
}
