package credentiallists

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// maxText bounds a claim's name and its value, in bytes.
	maxText = 256
	// maxSeconds is a hundred years, which a time.Duration can hold.
	maxSeconds = 100 * 365 * 24 * 3600
)

func invalid(format string, args ...any) error {
	return httpkit.Fail(http.StatusBadRequest, format, args...)
}

// isText reports whether s is one printable line of at most limit bytes, without space around it.
func isText(s string, limit int) bool {
	return s != "" && len(s) <= limit && s == binnacle.Line(s) && s == strings.TrimSpace(s)
}

// unixAfter rounds t up to a Unix time.
func unixAfter(t time.Time) int64 { return t.Add(time.Second - 1).Unix() }

// checkRevocations validates a request, and returns when its entries expire.
func checkRevocations(r api.NewRevocations, now time.Time) (expires int64, err error) {
	switch {
	case !isText(r.Claim, maxText):
		return 0, invalid("claim: want the name of a claim, such as jti or sub")
	case len(r.Values) == 0:
		return 0, invalid("values: want at least one value of the claim")
	case r.Expires.IsZero() == (r.ExpiresIn == 0):
		return 0, invalid("give either expires or expires_in: a revocation must last until its tokens have expired")
	case r.ExpiresIn < 0 || r.ExpiresIn > maxSeconds:
		return 0, invalid("expires_in: want a positive number of seconds, at most 100 years")
	case r.Expires.IsZero():
		r.Expires = now.Add(time.Duration(r.ExpiresIn * float64(time.Second)))
	case r.Expires.Before(now.Add(-credentials.Retention)):
		return 0, invalid("expires: %s is in the past; an expired token needs no revocation", r.Expires.Format(time.RFC3339))
	}
	for i, value := range r.Values {
		if strings.HasPrefix(value, "eyJ") && strings.Count(value, ".") == 2 {
			return 0, invalid("value %d is a whole token: give the value of its claim %s", i+1, r.Claim)
		}
		if !isText(value, maxText) {
			return 0, invalid("value %d: want 1 to %d bytes of printable text, without leading or trailing spaces", i+1, maxText)
		}
	}
	return unixAfter(r.Expires), nil
}

// RevokeTokens revokes values of a claim. Repeating a revocation can extend it, but never
// shortens it.
func (s *Lists) RevokeTokens(ctx context.Context, g binnacle.Group, r api.NewRevocations) (Change, error) {
	expires, err := checkRevocations(r, time.Now())
	if err != nil {
		return Change{}, err
	}
	values := slices.Compact(slices.Sorted(slices.Values(r.Values)))
	return s.change(ctx, g, func(l *list) (entries []api.Credential, serial uint64, _ error) {
		for _, value := range values {
			c := api.Credential{Kind: api.CredentialToken, Field: r.Claim, Value: value, Revoked: true, Expires: expires}
			switch old := l.entries[keyOf(g, c)]; {
			case old == nil || !old.Revoked || old.Expires < expires:
				entries = append(entries, c)
			case s.predatesRestore(old):
				entries = append(entries, old.Credential)
			default:
				serial = max(serial, old.serial)
			}
		}
		return entries, serial, nil
	})
}

// Lift undoes a revocation. The entry stays until it expires, so that nodes that are away
// learn of it.
func (s *Lists) Lift(ctx context.Context, g binnacle.Group, claim, value string) (Change, error) {
	return s.change(ctx, g, func(l *list) ([]api.Credential, uint64, error) {
		switch old := l.entries[keyOf(g, api.Credential{Kind: api.CredentialToken, Field: claim, Value: value})]; {
		case old == nil:
			return nil, 0, httpkit.Fail(http.StatusNotFound, "group %s has no revocation of this value of the claim %.64q", g, claim)
		case !old.Revoked && !s.predatesRestore(old):
			return nil, old.serial, nil
		default:
			c := old.Credential
			c.Revoked = false
			return []api.Credential{c}, 0, nil
		}
	})
}

// Revocation is a revocation with the position from which nodes enforce it.
type Revocation struct {
	api.Revocation
	Position api.CredentialPosition
}

// Revocations returns the newest revocations in force, and the number of all. An empty claim or
// value matches every one.
func (s *Lists) Revocations(g binnacle.Group, claim, value string, limit int) (found []Revocation, total int) {
	now := time.Now()
	s.mu.RLock()
	defer s.mu.RUnlock()
	l := s.listLocked(g)
	for _, e := range slices.Backward(l.log) {
		if e.Kind != api.CredentialToken || !counts(e.Credential, now) || !l.has(e) {
			continue
		}
		total++
		if len(found) < limit && (claim == "" || claim == e.Field) && (value == "" || value == e.Value) {
			r := api.Revocation{Claim: e.Field, Value: e.Value, Revoked: time.UnixMilli(e.Changed).UTC(), Expires: time.Unix(e.Expires, 0).UTC()}
			found = append(found, Revocation{r, s.position(g, e.serial)})
		}
	}
	return found, total
}
