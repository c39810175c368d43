package state_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestOnlyTheLeaderWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, all := t.Context(), statetest.Replicas(t, 2, time.Second)
		a, b := all[0].Store, all[1].Store
		put := func(who string, s *state.Store, want error) {
			t.Helper()
			if _, err := s.Put(ctx, "key", []byte(who)); !errors.Is(err, want) {
				t.Errorf("a write of %s: got %v; want %v", who, err, want)
			}
		}
		b.Fence()
		statetest.Lead(t, a, "a")
		put("the leader", a, nil)
		put("a follower", b, state.ErrNotLeader)
		put("a follower's unfenced view", b.Unfenced(), nil)
		if err := a.Create(ctx, "key", nil); !errors.Is(err, state.ErrConflict) {
			t.Errorf("the leader's own condition fails: got %v; want a conflict", err)
		}

		seen, err := b.ReadLead(ctx)
		if err = errors.Join(err, a.RenewLead(ctx)); err != nil {
			t.Fatal(err)
		}
		if err := b.TakeLead(ctx, "b", seen); !errors.Is(err, state.ErrConflict) {
			t.Errorf("taking a lead that was renewed: got %v; want a conflict", err)
		}
		statetest.Lead(t, b, "b")
		put("a leader that does not know that it was deposed", a, state.ErrNotLeader)
		if a.Leads() || !b.Leads() {
			t.Errorf("a leads: %t, b leads: %t; want b alone", a.Leads(), b.Leads())
		}
		testkit.Step(state.LeadFor)
		if b.Leads() {
			t.Error("a lead lasts without a renewal")
		}
	})
}

// A new leader must know what the old one wrote, even if reading it fails at first.
func TestTakeLeadWaitsForFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := statetest.Replicas(t, 2, time.Hour)
		var repaired atomic.Bool
		go all[1].Follow("k").Run(t.Context(), func(_ context.Context, batch []state.Change) error {
			repaired.Store(batch[0].Resync)
			if !batch[0].Resync {
				return errors.New("not now")
			}
			return nil
		})
		if _, err := all[0].Put(t.Context(), "key", nil); err != nil {
			t.Fatal(err)
		}
		statetest.Lead(t, all[1].Store, "b")
		if !repaired.Load() {
			t.Error("the lead was taken before the follower had the last write")
		}
	})
}
