package credentiallists

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func snapshotOf(t *testing.T, store *state.Store) *bytes.Buffer {
	var snapshot bytes.Buffer
	if err := store.Snapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	return &snapshot
}

func restoredStore(t *testing.T, snapshot *bytes.Buffer) *state.Store {
	store := statetest.NewKillable(t)
	must(store.LoadSnapshot(t.Context(), snapshot))
	return store.Reopen(t).Store
}

// backUp returns a function that restores the present state of s, without the copies.
func backUp(t *testing.T, s *Lists) (restore func() *Lists) {
	snapshot := snapshotOf(t, s.o.Store)
	return func() *Lists {
		time.Sleep(time.Minute)
		restored := open(t, restoredStore(t, snapshot), t.TempDir())
		must(restored.Recover(t.Context()))
		run(t, restored)
		time.Sleep(time.Minute)
		return restored
	}
}

func nodeOf(s *Lists) *follower {
	n := new(follower)
	n.fetch(s)
	return n
}

// meet does what a node does when it finds a restored manager.
func (n *follower) meet(t *testing.T, s *Lists) Returned {
	r := must(s.TakeBack(t.Context(), "g", n.Lost(nodeOf(s).Entries(), time.Now())))
	r.Position = api.CredentialPosition{}
	return r
}

func TestNodesReturnRevocations(t *testing.T) {
	for _, staleFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			early, _, _ := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "early"}, FileKeys{})
			must(s.RevokeTokens(ctx, "g", jtis(86400, "lifted later", "revoked again")))
			restore := backUp(t, s)
			late, _, _ := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "late"}, FileKeys{})
			must(s.RevokeTokens(ctx, "g", jtis(86400, "after", "lifted", "shortened")))
			must(s.RevokeTokens(ctx, "g", jtis(30, "expired")))
			stale := nodeOf(s)
			for _, value := range []string{"lifted later", "revoked again", "lifted", "shortened"} {
				must(s.Lift(ctx, "g", "jti", value))
			}
			must(s.RevokeTokens(ctx, "g", jtis(30, "shortened")))
			must(s.RevokeKeysNamed(ctx, "g", "early", nil))
			must(s.RevokeKeysNamed(ctx, "g", "late", nil))
			time.Sleep(time.Hour) // both have swept what they can
			current := nodeOf(s)

			s = restore()
			nodes := []*follower{current, stale}
			if staleFirst {
				slices.Reverse(nodes)
			}
			must(s.RevokeTokens(ctx, "g", jtis(60, "revoked again")))
			for _, n := range nodes {
				n.meet(t, s)
				time.Sleep(time.Hour)
			}
			fresh := nodeOf(s)
			for value, want := range map[string]bool{"after": true, "revoked again": true, "lifted later": false, "lifted": false, "shortened": false, "expired": false} {
				if fresh.refuses(value) != want {
					t.Errorf("stale node first: %t: a new node refuses %q: %t", staleFirst, value, !want)
				}
			}
			if !fresh.refusesKey(early.Secret) || !fresh.refusesKey(late.Secret) || len(s.Pending("g")) > 0 {
				t.Errorf("a key is not revoked in %+v, or %v are pending", fresh.Entries(), s.Pending("g"))
			}
			if r := stale.meet(t, s); r != (Returned{}) {
				t.Errorf("a second meeting: got %+v; want no change", r)
			}
		})
	}
}

// A rotation gives a valid key a new date, which may be later than its lost revocation.
func TestRevokedKeyOutranksItsNewSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		key, _, _ := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "k"}, FileKeys{})
		restore := backUp(t, s)
		must(s.RevokeKeysNamed(ctx, "g", "k", nil))
		n := nodeOf(s)
		s = restore()
		_, next, _ := ed25519.GenerateKey(nil)
		s.o.Key = func() ed25519.PrivateKey { return next }
		if err := s.SignKeys(ctx); err != nil {
			t.Fatal(err)
		}
		n.Update(nodeOf(s).Entries())
		if r := n.meet(t, s); r.Revocations != 1 || !n.refusesKey(key.Secret) || !nodeOf(s).refusesKey(key.Secret) {
			t.Errorf("got %+v, and the node has %+v", r, n.Entries())
		}
	})
}

func TestNodesCannotInventRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		must(s.RevokeTokens(ctx, "g", jtis(3600, "listed")))
		restore := backUp(t, s)
		must(s.RevokeTokens(ctx, "other", jtis(3600, "x")))
		s.IssueKey(ctx, "other", api.NewAPIKey{Name: "k"}, FileKeys{})
		page := s.Page("other", 0)
		proven, validKey, listed := page.Items[0], page.Items[1], s.Page("g", 0).Items[0]
		if r := must(s.TakeBack(ctx, "g", []api.Credential{{Kind: api.CredentialToken, Field: "jti", Value: "y", Revoked: true, Changed: 1, Expires: 1 << 32}})); r.Pending != 0 {
			t.Errorf("without a restore: got %+v", r)
		}
		s = restore()
		_, endedKey, _ := ed25519.GenerateKey(nil)
		f := func(g binnacle.Group, c api.Credential, change func(*api.Credential), want Returned) {
			t.Helper()
			change(&c)
			before := s.Position(g)
			want.Position = before
			if must(s.TakeBack(ctx, g, []api.Credential{c})) != want {
				t.Errorf("%+v for group %s: want %+v and an unchanged list", c, g, want)
			}
		}
		refused := Returned{Refused: 1}
		f("g", proven, func(*api.Credential) {}, refused)
		f("other", proven, func(c *api.Credential) { c.Value = "y" }, refused)
		f("other", proven, func(c *api.Credential) { c.Expires++ }, refused)
		f("other", proven, func(c *api.Credential) { c.Changed++ }, refused)
		f("other", validKey, func(*api.Credential) {}, refused)
		f("other", proven, func(c *api.Credential) { c.Kind, c.Proof = api.CredentialKey, "" }, refused)
		f("g", listed, func(c *api.Credential) { c.Revoked = false; c.Changed++ }, refused)
		f("g", listed, func(c *api.Credential) { c.Revoked, c.Proof = false, ""; c.Changed++ }, Returned{})
		f("other", validKey, func(c *api.Credential) { c.Revoked = true }, Returned{Pending: 1})
		f("other", proven, func(c *api.Credential) { c.Proof = credentials.Prove(endedKey, "other", *c) }, Returned{Pending: 1})
	})
}

func TestReviewOfUnsignedRevocations(t *testing.T) {
	for _, accept := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			key, _, _ := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "k", Roles: []string{"user"}}, FileKeys{})
			restore := backUp(t, s)
			must(s.RevokeTokens(ctx, "g", jtis(3600, "a", "by hand")))
			must(s.RevokeKeysNamed(ctx, "g", "k", nil))
			old := new(follower)
			for _, c := range nodeOf(s).Entries() {
				c.Proof = ""
				old.Update([]api.Credential{c})
			}
			s = restore()
			if r := old.meet(t, s); r != (Returned{Pending: 3}) || nodeOf(s).refuses("a") || !s.Unreviewed("g") || fmt.Sprint(s.Reviews()) != "[g]" {
				t.Fatalf("got %+v; want 3 pending revocations that do not apply", r)
			}
			must(s.RevokeTokens(ctx, "g", jtis(3600, "by hand")))
			if c := must(s.Review(ctx, "g", accept)); c.Changed != 2 {
				t.Errorf("the review covered %d revocations; want 2", c.Changed)
			}
			old.meet(t, s)
			keys, _ := s.Keys("g", FileKeys{})
			if n := nodeOf(s); n.refuses("a") != accept || n.refusesKey(key.Secret) != accept || !keys[0].Issued || len(s.Pending("g")) > 0 || s.Unreviewed("g") {
				t.Errorf("accept %t: the list is %+v, and %v are pending", accept, n.Entries(), s.Pending("g"))
			}
		})
	}
}

func FuzzReturnedCredentials(f *testing.F) {
	f.Add([]byte(`{"items": [{"kind": "key", "value": "ab", "revoked": true, "changed": 5, "key": {"name": "k"}, "proof": "AAAA"}]}`))
	f.Add([]byte(`{"items": [{"kind": "token", "field": "jti", "value": "a", "revoked": true, "changed": 5, "expires": 9999999999}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var in api.ReturnedCredentials
		if json.Unmarshal(body, &in) != nil {
			return
		}
		s := open(t, restoredStore(t, snapshotOf(t, newStore(t))), t.TempDir())
		run(t, s)
		must(s.TakeBack(t.Context(), "g", in.Items))
		if len(s.Page("g", 0).Items) > 0 {
			t.Fatal("an entry without a proof is on the list")
		}
		must(json.Marshal(s.Pending("g")))
	})
}
