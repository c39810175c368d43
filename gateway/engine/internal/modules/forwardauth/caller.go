package forwardauth

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/authorizer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt"
)

// maxTokens bounds the JWTs that are decoded for one request.
const maxTokens = 8

// A caller is what the JWTs of a request claim. Only the authorizer verifies them, so they can
// end its consent but never give any.
type caller []token

type token struct {
	claims  map[string]any
	payload []byte
}

// callerOf finds the JWTs in headers, cookies and the query.
func callerOf(h http.Header) (who caller) {
	for _, header := range slices.Sorted(maps.Keys(h)) { // Authorization comes before Cookie
		for word := range strings.FieldsFuncSeq(strings.Join(h[header], " "), func(r rune) bool { return strings.ContainsRune(` ;,=&"`, r) }) {
			if len(who) == maxTokens || strings.Count(word, ".") != 2 {
				continue
			}
			payload, err := base64.RawURLEncoding.DecodeString(strings.Split(word, ".")[1])
			if t := (token{payload: payload}); err == nil && len(payload) <= authorizer.MaxBody && json.Unmarshal(payload, &t.claims) == nil {
				who = append(who, t)
			}
		}
	}
	return who
}

func (who caller) expired(now time.Time) bool {
	return slices.ContainsFunc(who, func(t token) bool {
		exp, ok := t.claims["exp"].(float64)
		return ok && exp <= float64(now.Unix())
	})
}

func revoked(env *module.Env) func(any, time.Time) bool {
	isRevoked := jwt.RevokedClaims(env)
	return func(credential any, at time.Time) bool {
		who, _ := credential.(caller)
		return slices.ContainsFunc(who, func(t token) bool { return isRevoked(t.claims, t.payload, at) })
	}
}
