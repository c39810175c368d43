package credentials

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// RevokedClaim returns the name of a claim by which a token is revoked, or "". claims are as
// encoding/json decodes them. payload returns their JSON, and is called only for a number that
// a float64 cannot hold.
func (l *List) RevokedClaim(claims map[string]any, payload func() []byte, now time.Time) string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for name, values := range l.kinds[api.CredentialToken] {
		claim := claimAt(claims, name)
		if isRounded(claim) {
			claim = claimAt(exactClaims(payload()), name)
		}
		if anyValue(claim, func(value string) bool {
			s := values[value]
			return s.revoked && (!Expired(s.expires, now) || expiresBy(claims, s.expires))
		}) {
			return name
		}
	}
	return ""
}

// Claim returns the text of a claim that is a string or a number, or else "". claims are those of payload.
func Claim(claims map[string]any, payload []byte, name string) string {
	switch claim := claimAt(claims, name).(type) {
	case string:
		return claim
	case float64:
		if !isRounded(claim) {
			return strconv.FormatFloat(claim, 'f', -1, 64)
		}
		exact, _ := claimAt(exactClaims(payload), name).(json.Number)
		return exact.String()
	}
	return ""
}

// isRounded reports whether decoding may have changed a number, such as a 64-bit user id.
func isRounded(claim any) bool {
	if list, ok := claim.([]any); ok {
		return slices.ContainsFunc(list, isRounded)
	}
	n, _ := claim.(float64)
	return math.Abs(n) >= 1<<53
}

func exactClaims(payload []byte) (claims map[string]any) {
	_ = exactjson.Unmarshal(payload, &claims) // it has been decoded before
	return claims
}

// expiresBy reports whether the token expires no later than the Unix time at. Such a token
// must not pass by the validator's leeway once its revocation has expired.
func expiresBy(claims map[string]any, at int64) bool {
	exp, ok := claims["exp"].(float64)
	return ok && exp <= float64(at)
}

// claimAt returns the claim with this name. If there is none, dots lead into nested objects.
func claimAt(claims map[string]any, name string) any {
	if v, ok := claims[name]; ok {
		return v
	}
	first, rest, _ := strings.Cut(name, ".")
	if inner, ok := claims[first].(map[string]any); ok {
		return claimAt(inner, rest)
	}
	return nil
}

// anyValue reports whether match accepts the text of a claim, or of one of its elements.
func anyValue(claim any, match func(string) bool) bool {
	switch v := claim.(type) {
	case string:
		return match(v)
	case json.Number:
		return match(v.String())
	case float64:
		return match(strconv.FormatFloat(v, 'f', -1, 64))
	case bool:
		return match(strconv.FormatBool(v))
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return anyValue(element, match) })
	}
	return false
}

// Local returns the entry for an element that arrived at the RPC port. It holds a hash, because
// the caller chooses the element's length.
func Local(element []byte, now time.Time, life time.Duration) api.Credential {
	return api.Credential{Kind: api.CredentialLocal, Value: Digest(string(element)), Revoked: true, Changed: now.UnixMilli(), Expires: now.Add(life).Unix()}
}

// RevokedLocally reports whether the list holds an unexpired entry that Local made of element.
func (l *List) RevokedLocally(element []byte, now time.Time) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	values := l.kinds[api.CredentialLocal][""]
	if len(values) == 0 {
		return false
	}
	s := values[Digest(string(element))]
	return s.revoked && !Expired(s.expires, now)
}
