package peering

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// sharing returns a manager with a copy of g's cluster key and the same control state.
func sharing(t *testing.T, g *Group, name string) *Group {
	t.Helper()
	dir := filepath.Join(t.TempDir(), caFolder)
	keyring, err := g.o.Authority.Keyring()
	if err = errors.Join(err, pki.ImportKeyring(dir, keyring)); err != nil {
		t.Fatal(err)
	}
	a, err := pki.OpenAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	other := listening(t, name, a)
	other.store = g.store
	return other
}

func asMember(g *Group) member {
	_, recipient := g.recipient()
	return member{Peer: g.Self(), Recipient: recipient, ClusterKey: g.o.Authority.Newest().Fingerprint()}
}

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyMembersGetTheNewKey(t *testing.T) {
	ctx, a := t.Context(), listening(t, "a", newAuthority(t))
	b, upgraded, removed := sharing(t, a, "b"), sharing(t, a, "upgraded"), sharing(t, a, "removed")
	a.members = []member{asMember(a), asMember(b), {Peer: upgraded.Self()}}
	invitation, err := a.Invite(ctx, api.NewInvitation{}, "")
	noError(t, err, a.StartRotation(ctx, false))
	has := func(g *Group) bool {
		noError(t, g.keys.followRotation(ctx, nil))
		return g.o.Authority.Knows(a.ClusterKey().Fingerprint)
	}
	if !has(b) || has(upgraded) || has(removed) {
		t.Fatalf("b, a manager without a recipient and a removed one have the key: %t, %t, %t", has(b), has(upgraded), has(removed))
	}
	a.members[2] = asMember(upgraded)
	noError(t, a.keys.tendRotation(ctx))
	if !has(upgraded) {
		t.Error("a member that was upgraded during the rotation does not get the key")
	}

	record, _, err := state.GetJSON[rotation](ctx, a.store, keyRotation)
	noError(t, err)
	for _, sealed := range record.Keyrings {
		if bytes.Contains(sealed, []byte("PRIVATE KEY")) {
			t.Error("the control state has the key in plain text")
		}
	}
	if err := a.invitations.redeem(ctx, invitation.Token); err == nil {
		t.Error("an invitation that names the old key still works")
	}
	a.Handle("POST "+pathMembers, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.keys.newKeyOnly(func(http.ResponseWriter, *http.Request) error { return nil })(w, r) == nil {
			_, _ = io.WriteString(w, "{}")
		}
	}))
	for g, want := range map[*Group]bool{b: true, removed: false} {
		if err := call(ctx, g.client, http.MethodPost, a.o.Addr, pathMembers, nil, new(admission)); (err == nil) != want {
			t.Errorf("%s applies for membership: got %v", g.o.Name, err)
		}
	}
}

func TestEndClosesConnectionsOfTheOldKey(t *testing.T) {
	ctx, a := t.Context(), listening(t, "a", newAuthority(t))
	old := sharing(t, a, "old")
	var streams []io.ReadCloser
	for from, to := range map[*Group]*Group{a: old, old: a} {
		to.Handle("GET /stream", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}))
		resp, err := from.client.Get("https://" + to.o.Addr + "/stream")
		noError(t, err)
		streams = append(streams, resp.Body)
	}
	noError(t, a.StartRotation(ctx, false))
	if _, err := old.fetchHeartbeat(ctx, a.o.Addr); err != nil {
		t.Errorf("the old key during the rotation: %v", err)
	}
	noError(t, a.EndRotation(ctx))
	for _, stream := range streams {
		if _, err := io.ReadAll(stream); err == nil {
			t.Error("a stream ended regularly")
		}
	}
	for from, to := range map[*Group]*Group{a: old, old: a} {
		if _, err := from.fetchHeartbeat(ctx, to.o.Addr); !errors.Is(err, pki.ErrOtherKey) {
			t.Errorf("%s asks %s after the end: got %v; want ErrOtherKey", from.o.Name, to.o.Name, err)
		}
	}
}

func TestRotationIsRefused(t *testing.T) {
	ctx, a := t.Context(), listening(t, "a", newAuthority(t))
	refused := func(words string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v; want %q", err, words)
		}
	}
	refused("no rotation is open", a.EndRotation(ctx))

	a.o.Join.SecretFile = filepath.Join(t.TempDir(), "secret")
	useSecret := func(secret string) (err error) {
		noError(t, os.WriteFile(a.o.Join.SecretFile, []byte(strings.Repeat(secret, minSecretLength)), 0o600))
		a.secretTLS, err = a.o.Join.secretTLS()
		return err
	}
	noError(t, useSecret("1"), a.keys.noteSecretExposed(ctx))
	refused("a removed manager knows the secret", a.StartRotation(ctx, false))
	noError(t, useSecret("2"), a.StartRotation(ctx, false))
	refused("already open", a.StartRotation(ctx, true))
}

// A restore brings back the record of an earlier moment, and damage may bring back earlier keys.
func TestRecordAndKeysDiffer(t *testing.T) {
	ctx, a := t.Context(), listening(t, "a", newAuthority(t))
	earlierKeys := sharing(t, a, "earlier")
	noError(t, a.StartRotation(ctx, false))
	open := a.keys.lastRotation()
	noError(t, a.EndRotation(ctx))
	if err := earlierKeys.keys.openRotation(ctx); err == nil || !strings.Contains(err.Error(), "rotation retired at") {
		t.Errorf("a start with an ended key: got %v", err)
	}

	open.version = a.keys.lastRotation().version
	noError(t, a.keys.storeRotation(ctx, open), a.keys.tendRotation(ctx))
	if k := a.ClusterKey(); k.Old != "" || k.Ended.IsZero() || k.Fingerprint != open.New {
		t.Errorf("after a restore of the open rotation: got %+v; want it ended", k)
	}
	noError(t, a.StartRotation(ctx, false))
}

// A follower that has just returned learns of a rotation later than it can reach the leader.
func TestForwardedEndGetsItsResponse(t *testing.T) {
	ctx, leader := t.Context(), listening(t, "leader", newAuthority(t))
	follower := sharing(t, leader, "follower")
	leader.members = []member{asMember(leader), asMember(follower)}
	noError(t, leader.StartRotation(ctx, false))
	leader.HandleForwarded("/forwarded", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := leader.EndRotation(r.Context()); err != nil {
			t.Error(err)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	follower.hear(ctx, leader.Self()) // leaves a connection that shows only the old key
	w := httptest.NewRecorder()
	err := follower.election.forward(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/end-old", nil), leader.Self(), "/forwarded")
	if err != nil || w.Code != http.StatusNoContent {
		t.Errorf("got status %d, %v; want 204", w.Code, err)
	}
	if _, err := follower.fetchHeartbeat(ctx, leader.o.Addr); !errors.Is(err, pki.ErrOtherKey) {
		t.Errorf("the next request with the old key: got %v; want ErrOtherKey", err)
	}
}
