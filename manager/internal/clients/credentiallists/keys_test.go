package credentiallists

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestAnExpiredKeyIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		issue := func(name string, life time.Duration) {
			t.Helper()
			if _, _, err := s.IssueKey(t.Context(), "g", api.NewAPIKey{Name: name, ExpiresIn: life.Seconds()}, FileKeys{}); err != nil {
				t.Fatal(err)
			}
		}
		want := func(want string) {
			t.Helper()
			keys, _ := s.Keys("g", FileKeys{})
			var states []string
			for _, k := range keys {
				states = append(states, k.Name+" "+string(k.State))
			}
			if got := fmt.Sprint(states); got != want {
				t.Errorf("got %s; want %s", got, want)
			}
		}
		issue("acme", time.Hour)
		issue("bolt", 0)
		issue("cork", time.Hour)
		must(s.RevokeKeysNamed(t.Context(), "g", "cork", nil))
		want("[acme valid bolt valid cork revoked]")

		testkit.Step(24 * time.Hour)
		want("[acme expired bolt valid cork revoked]")
		issue("acme", 0)
		want("[acme valid acme expired bolt valid cork revoked]")

		testkit.Step(expiredKeysFor)
		want("[acme valid bolt valid]")
		if stored := must(s.o.Store.List(t.Context(), prefix)); len(stored) != 2 {
			t.Errorf("%d keys are stored; want 2", len(stored))
		}
	})
}

func TestOnlyTheNewestExpiredKeysAreKept(t *testing.T) {
	l, now := newList(), time.Now()
	for i := range int64(maxExpiredKeys + 5) {
		l.entries[fmt.Sprint(i)] = &entry{Credential: api.Credential{Kind: api.CredentialKey, Expires: now.Unix() - i}}
	}
	kept := l.expiredKeys(now)
	if len(kept) != maxExpiredKeys || kept[0].Expires != now.Unix() {
		t.Errorf("got %d keys; want the newest %d", len(kept), maxExpiredKeys)
	}
}
