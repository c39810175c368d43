package access

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestTokensAndSessionsOfAnotherManager(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			stores := statetest.Replicas(t, 2, time.Second)
			open := func(i int) *Access {
				a, err := Open(t.Context(), Options{Store: stores[i].Store, TokensDir: t.TempDir()})
				if err != nil {
					t.Fatal(err)
				}
				go a.Run(t.Context())
				return a
			}
			a, b := open(0), open(1)
			// apart makes a change at a while b is cut off.
			apart := func(change func() error) {
				stores[1].CutAfter(0, false)
				if err := change(); err != nil {
					t.Fatal(err)
				}
				stores[1].Heal(compacted)
				synctest.Wait()
			}
			w := httptest.NewRecorder()
			apart(func() error {
				made, err := a.Create(t.Context(), api.NewToken{Name: "ann", Role: "admin"})
				return errors.Join(err, a.LoginWithToken(w, httptest.NewRequest(http.MethodPost, "/login", nil), made.Secret, false))
			})
			p, ok := b.Opened(w.Header())
			if !ok || p.Role != Admin {
				t.Fatalf("compacted %t: the session of a is %+v at b", compacted, p)
			}
			call, cancel := p.While(t.Context())
			defer cancel()

			other := httptest.NewRecorder()
			apart(func() error { return a.OpenSession(other, httptest.NewRequest(http.MethodPost, "/login", nil), p) })
			second, _ := b.Opened(other.Header())
			stores[0].CutAfter(0, false)
			if err := a.EndSession(t.Context(), second.Session); !errors.Is(err, state.ErrNoQuorum) {
				t.Fatalf("a logout without quorum: got %v", err)
			}
			stores[0].Heal(compacted)
			testkit.Step(time.Minute)
			if _, ok := b.Opened(other.Header()); ok {
				t.Error("a logout that failed at first never reached the other manager")
			}

			apart(func() error { return a.Revoke(t.Context(), p.Token) })
			testkit.Step(time.Minute) // a sees its own writes late, and must not revive them
			for i, m := range []*Access{a, b} {
				if _, ok := m.Opened(w.Header()); ok || len(m.List()) != 3 || len(m.ended) > 0 || call.Err() == nil {
					t.Errorf("compacted %t, manager %d after the revocation: session %t, %d tokens, call under way: %v", compacted, i, ok, len(m.List()), call.Err())
				}
			}
		})
	}
}
