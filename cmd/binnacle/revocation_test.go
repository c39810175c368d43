package main

import (
	"encoding/base64"
	"strings"
	"testing"
)

func tokenOf(payload string) string {
	return "eyJh." + base64.RawURLEncoding.EncodeToString([]byte(payload)) + ".c2ln"
}

func TestClaimOf(t *testing.T) {
	f := func(token, want string, wantExpiry int64) {
		t.Helper()
		got, expires, err := claimOf(token, "id")
		if got != want || (err != nil) != (want == "") || !expires.IsZero() != (wantExpiry != 0) || wantExpiry != 0 && expires.Unix() != wantExpiry {
			t.Errorf("claimOf(%s): got %q, %v, %v; want %q until %d", token, got, expires, err, want, wantExpiry)
		}
	}
	f(tokenOf(`{"id": "a", "exp": 100.5}`), "a", 101)
	f("Bearer "+tokenOf(`{"id": 9007199254740993}`), "9007199254740993", 0)
	f(tokenOf(`{"id": ["a"]}`), "", 0)
	f(tokenOf(`{}`), "", 0)
	f("not a token", "", 0)
}

func FuzzClaimOf(f *testing.F) {
	f.Add(`{"id": "a", "exp": 1e300}`)
	f.Fuzz(func(t *testing.T, payload string) {
		_, expires, err := claimOf(tokenOf(payload), "id")
		if _, encodeErr := expires.MarshalJSON(); encodeErr != nil || err != nil && strings.Contains(err.Error(), "eyJh") {
			t.Errorf("got %v, %v", expires, err)
		}
	})
}
