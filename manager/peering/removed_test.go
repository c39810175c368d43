package peering

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func TestRemovedManagerIsRefused(t *testing.T) {
	authority := newAuthority(t)
	a, b := listening(t, "a", authority), listening(t, "b", authority)
	b.members = []member{{Peer: a.Self()}, {Peer: b.Self()}}
	testkit.WaitFor(t, "a heartbeat", func() bool { return b.hear(t.Context(), a.Self()).answers })
	if err := errors.Join(b.checkMembership(), expel(t.Context(), a.store, b.id.ID), a.loadRemoved(t.Context())); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{pathHeartbeat, pathMembers, "/raft"} {
		if err := b.Get(t.Context(), a.o.Addr, path, new(any)); err == nil || httpkit.ProblemOf(err).Status != http.StatusForbidden {
			t.Errorf("%s: got %v; want 403", path, err)
		}
	}
	testkit.WaitFor(t, "b learns of its removal", func() bool {
		b.hear(t.Context(), a.Self())
		return b.checkMembership() != nil
	})
}

func TestInvitationNeedsAValidAdminToken(t *testing.T) {
	g := listening(t, "a", newAuthority(t))
	store := func(token api.Token) {
		if _, err := state.PutJSON(t.Context(), g.store, access.PrefixTokens+"t-1", token); err != nil {
			t.Fatal(err)
		}
	}
	admin := api.Token{Role: "admin", Expires: time.Now().Add(invitationLife / 2)}
	for name, later := range map[string]api.Token{"valid": admin, "expired": {Role: "admin", Expires: time.Unix(1, 0)}, "demoted": {Role: "viewer"}} {
		store(admin)
		inv, err := g.Invite(t.Context(), api.NewInvitation{}, "t-1")
		if err != nil || !inv.Expires.Equal(admin.Expires) {
			t.Fatalf("got %v, %v; want the token's expiry, %v", inv.Expires, err, admin.Expires)
		}
		store(later)
		if err := g.invitations.redeem(t.Context(), inv.Token); (err == nil) != (name == "valid") {
			t.Errorf("%s token: got %v", name, err)
		}
	}
}
