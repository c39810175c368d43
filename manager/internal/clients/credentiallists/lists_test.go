package credentiallists

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newStore(t *testing.T) *state.Store {
	store := statetest.Memory(t)
	t.Cleanup(func() { store.Close() })
	return store
}

func open(t *testing.T, store *state.Store, dir string) *Lists {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	return must(Open(t.Context(), Options{
		Store: store, Cluster: "c", Key: func() ed25519.PrivateKey { return key }, Dir: dir,
		ValidKeys: func() []ed25519.PublicKey { return []ed25519.PublicKey{key.Public().(ed25519.PublicKey)} },
		Changed:   func(binnacle.Group) {}, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}))
}

func run(t *testing.T, s *Lists) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

func start(t *testing.T) *Lists {
	s := open(t, newStore(t), t.TempDir())
	run(t, s)
	return s
}

func jtis(seconds float64, values ...string) api.NewRevocations {
	return api.NewRevocations{Claim: "jti", Values: values, ExpiresIn: seconds}
}

// follower does what a node does.
type follower struct {
	credentials.List
	serial uint64
}

func (n *follower) fetch(s *Lists) (entries int) {
	for more := true; more; {
		page := s.Page("g", n.serial)
		n.Update(page.Items)
		n.serial, more, entries = page.Position.Serial, page.More, entries+len(page.Items)
	}
	return entries
}

func (n *follower) refuses(jti string) bool {
	return n.RevokedClaim(map[string]any{"jti": jti}, nil, time.Now()) != ""
}

func (n *follower) refusesKey(secret string) bool {
	_, _, revoked := n.FindKey(secret, time.Now())
	return revoked
}

func wantProblem(t *testing.T, err error, status int, words string) {
	t.Helper()
	if err == nil || httpkit.ProblemOf(err).Status != status || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v; want %d with %q", err, status, words)
	}
}

func TestNodesFetchOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore(t)
		s, other := open(t, store, t.TempDir()), open(t, store, t.TempDir())
		run(t, s)
		run(t, other)
		var values []string
		for i := range 2*credentials.PageSize + 1 {
			values = append(values, fmt.Sprint(i))
		}
		must(s.RevokeTokens(t.Context(), "g", jtis(3600, values...)))
		must(s.RevokeTokens(t.Context(), "elsewhere", jtis(3600, "x")))
		var n follower
		if got := n.fetch(s); got != len(values) || n.refuses("x") || n.serial != s.Position("g").Serial {
			t.Fatalf("fetched %d entries up to serial %d; want the %d of the group", got, n.serial, len(values))
		}
		if c := must(s.RevokeTokens(t.Context(), "g", jtis(60, "1"))); c.Changed != 0 || c.Position.Serial == 0 {
			t.Errorf("a shorter repetition gave %+v", c)
		}
		must(s.RevokeTokens(t.Context(), "g", jtis(7200, "2", "new", "new")))
		must(s.Lift(t.Context(), "g", "jti", "3"))
		synctest.Wait()
		if got := n.fetch(other); got != 3 || !n.refuses("new") || n.refuses("3") {
			t.Errorf("another manager sent %d changes; want 3 that apply", got)
		}

		testkit.Step(time.Hour + credentials.Retention + 2*time.Minute)
		if _, total := s.Revocations("g", "", "", 1); total != 2 || len(must(store.List(t.Context(), prefix))) != 2 {
			t.Errorf("%d revocations are in force after an hour, or expired ones are stored; want 2", total)
		}
	})
}

func TestBadRevocations(t *testing.T) {
	s := start(t)
	for words, r := range map[string]api.NewRevocations{
		"claim:": {Values: []string{"a"}, ExpiresIn: 1}, "values:": jtis(1), "either expires": jtis(0, "a"), "positive": jtis(-1, "a"),
		"in the past": {Claim: "jti", Values: []string{"a"}, Expires: time.Unix(1, 0)},
		"value 2":     jtis(1, "a", "b\r"), "whole token": jtis(1, "eyJh.eyJz.c2ln"), "256 bytes": jtis(1, strings.Repeat("a", 257)),
	} {
		_, err := s.RevokeTokens(t.Context(), "g", r)
		wantProblem(t, err, http.StatusBadRequest, words)
	}
	for i := 0; ; i++ {
		_, err := s.RevokeTokens(t.Context(), "g", api.NewRevocations{Claim: fmt.Sprint(i), Values: []string{"a"}, ExpiresIn: 3600})
		if err != nil || i == maxFields {
			wantProblem(t, err, http.StatusConflict, "32 different claims")
			break
		}
	}
}

func TestLimit(t *testing.T) {
	now, l := time.Now(), newList()
	revocation := func(i int, life time.Duration) api.Credential {
		return api.Credential{Kind: api.CredentialToken, Field: "jti", Value: fmt.Sprint(i), Revoked: true, Expires: now.Add(life).Unix()}
	}
	for i := range credentials.Limit - 1 {
		l.entries[keyOf("g", revocation(i, time.Hour))] = &entry{Credential: revocation(i, time.Hour)}
		l.counts[field{api.CredentialToken, "jti"}]++
	}
	two := []api.Credential{revocation(-1, 2*time.Hour), revocation(-2, 2*time.Hour)}
	wantProblem(t, l.checkRoom("g", two, now), http.StatusConflict, "has 99999 revocations, and 2 more would exceed the limit of 100000")
	if err := l.checkRoom("g", []api.Credential{two[0], revocation(0, 2*time.Hour)}, now); err != nil {
		t.Errorf("the last entry and an extension: %v", err)
	}
	if err := l.checkRoom("g", two, now.Add(time.Hour)); err != nil {
		t.Errorf("after the others have expired: %v", err)
	}
}

func TestKeys(t *testing.T) {
	s, ctx := start(t), t.Context()
	hashed := credentials.Scheme("sha1:salt").Digest
	file := FileKeys(credentials.KeysIn(fmt.Appendf(nil, `{"extra_config": {"auth/api-keys": {"hash": "sha1", "salt": "salt", "keys": [
		{"key": %q, "@name": "by-name"}, {"key": %q, "@name": "by-value"}, {"key": "${env:KEY}", "@name": "reference"}]}}}`, hashed("one"), hashed("two"))))
	created, _, err := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "issued"}, file)
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range must(s.o.Store.List(ctx, "")) {
		if strings.Contains(string(kv.Value), created.Secret) {
			t.Errorf("%s holds the key", kv.Key)
		}
	}
	for _, taken := range []string{"issued", "by-name"} {
		_, _, err = s.IssueKey(ctx, "g", api.NewAPIKey{Name: taken}, file)
		wantProblem(t, err, http.StatusConflict, "already has a valid key")
	}
	_, err = s.RevokeKeysNamed(ctx, "g", "reference", []FileKeys{file})
	wantProblem(t, err, http.StatusUnprocessableEntity, "by its value")
	_, err = s.RevokeKeysNamed(ctx, "g", "typo", nil)
	wantProblem(t, err, http.StatusNotFound, "no API key")

	must(s.RevokeKeysNamed(ctx, "g", "by-name", []FileKeys{file, file}))
	for secret, want := range map[string]bool{"two": true, created.Secret: true, "stranger": false} {
		if _, _, known, err := s.RevokeKey(ctx, "g", secret, file); err != nil || known != want {
			t.Errorf("RevokeKey(%s): known = %t, %v", secret, known, err)
		}
	}
	var n follower
	n.fetch(s)
	for _, secret := range []string{"one", "two", created.Secret, "stranger"} {
		if !n.refusesKey(secret) {
			t.Errorf("%s is not revoked", secret)
		}
	}
	keys, _ := s.Keys("g", file)
	for _, k := range keys {
		if k.Revoked == (k.Name == "reference") || k.Issued != (k.Name == "issued") || len(keys) != 5 {
			t.Errorf("%+v is one of %d keys", k, len(keys))
		}
	}
}

func TestRecoverRepeatsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, restored, dir, ctx := newStore(t), newStore(t), t.TempDir(), t.Context()
		s := open(t, store, dir)
		stop := run(t, s)
		created, _, _ := s.IssueKey(ctx, "g", api.NewAPIKey{Name: "k"}, FileKeys{})
		must(s.RevokeTokens(ctx, "g", jtis(3600, "before")))
		for _, kv := range must(store.List(ctx, prefix)) {
			must(restored.Put(ctx, kv.Key, kv.Value))
		}
		must(s.RevokeTokens(ctx, "g", jtis(3600, "after")))
		must(s.RevokeKeysNamed(ctx, "g", "k", nil))
		stop()

		s = open(t, restored, dir)
		recovered := must(s.Recover(ctx))
		var n follower
		n.fetch(s)
		if recovered != 2 || !n.refuses("before") || !n.refuses("after") || !n.refusesKey(created.Secret) {
			t.Errorf("recovered %d entries, and the list is %v", recovered, n.Entries())
		}
	})
}

func TestCoverage(t *testing.T) {
	at := api.CredentialPosition{List: "l", Serial: 5}
	node := func(name string, state api.NodeState, st *api.CredentialStatus) membership.NodeReport {
		return membership.NodeReport{Name: name, State: state, Status: &api.Status{Credentials: st}}
	}
	nodes := []membership.NodeReport{
		node("current", api.Alive, &api.CredentialStatus{Position: at}),
		node("left", api.Left, nil),
		node("mute", api.Alive, nil),
		node("supervised", api.Alive, &api.CredentialStatus{Position: at, Unsupported: "it supervises"}),
		node("away", api.Down, &api.CredentialStatus{Position: api.CredentialPosition{List: "before a restore", Serial: 9}}),
	}
	c, pending := CoverageOf(nodes, at)
	if got, want := fmt.Sprint(c, c.Missing, pending), "1 of 4 nodes [{ away it is down; forget it if it is gone for good} { mute it does not say which revocations and API keys it enforces} { supervised it supervises}] false"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	for _, n := range []membership.NodeReport{{State: api.Left, Stranded: "why"}, node("full", api.Alive, &api.CredentialStatus{Unsaved: "why"})} {
		if c, pending := CoverageOf([]membership.NodeReport{n}, at); len(c.Missing) != 1 || !strings.HasSuffix(c.Missing[0].Cause, "why") || pending {
			t.Errorf("%+v: got %+v, pending = %t; want it missing", n, c, pending)
		}
	}
	if c, pending := CoverageOf([]membership.NodeReport{{State: api.Alive}}, at); c.Confirmed != 0 || !pending {
		t.Errorf("a node that has not reported: %v, pending = %t", c, pending)
	}
}

func TestKeysAreSignedAgainAfterARotation(t *testing.T) {
	s, n := start(t), new(follower)
	if _, _, err := s.IssueKey(t.Context(), "g", api.NewAPIKey{Name: "shop"}, FileKeys{}); err != nil {
		t.Fatal(err)
	}
	n.fetch(s)
	pub, key, _ := ed25519.GenerateKey(nil)
	s.o.Key = func() ed25519.PrivateKey { return key }
	for _, want := range []int{1, 0} {
		if err := s.SignKeys(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := n.fetch(s); got != want || len(credentials.FromPeer(n.Entries(), pub, "g")) != 1 {
			t.Errorf("got %d changes and the entries %+v; want %d, and one key that a new node accepts", got, n.Entries(), want)
		}
	}
}
