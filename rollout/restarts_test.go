package rollout_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRestartsTakeTurns: nodes that stop what serves for each revision get it one
// after the other, also by a rollout to all.
func TestRestartsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, statetest.Memory(t), nil)
		b.fleet.set(def, five...)
		b.run(t)
		b.push(t, def, 1)
		for _, id := range five {
			if err := b.Report(t.Context(), id, def, api.Status{Serving: true, Restarts: true}); err != nil {
				t.Fatal(err)
			}
		}
		r := b.start(t, def, 1)
		for n := range five {
			testkit.Step(5 * time.Second)
			have := strings.Fields(b.on(1))
			if len(have) != n+1 {
				t.Fatalf("%d nodes have confirmed, and %v have the revision; want one more", n, have)
			}
			b.restartAll(t, "")
		}
		testkit.Step(5 * time.Second)
		if r = b.rollout(t, r.ID); r.State != api.RolloutCompleted || len(r.Confirmed) != len(five) {
			t.Errorf("at the end: %+v", r)
		}
	})
}

// restartAll has nodes that restart for each revision do what their plans say; one may
// refuse what is new to it.
func (b *bench) restartAll(t *testing.T, refuses binnacle.NodeID) (restarted int) {
	t.Helper()
	// A report lets the next node begin, so all plans are read before the first report.
	synctest.Wait()
	plans := make(map[binnacle.NodeID]api.Plan)
	for _, id := range five {
		plans[id] = b.Plan(id, def)
	}
	for _, id := range five {
		p := plans[id]
		if p.Revision == nil {
			continue
		}
		e := &api.LedgerEntry{RevisionRef: p.Revision.RevisionRef, Time: time.Now()}
		st := api.Status{Serving: true, Restarts: true, Attempted: e, Applied: e, LastGood: e}
		if l := b.Ledger(id); l != nil && l.Applied != nil {
			if l.Applied.SHA256 == e.SHA256 {
				continue
			}
			if id == refuses {
				st.Attempted = &api.LedgerEntry{RevisionRef: e.RevisionRef, Time: e.Time, Error: "it ended at once"}
				st.Applied, st.LastGood = l.Applied, l.LastGood
			}
		}
		restarted++
		if err := b.Report(t.Context(), id, def, st); err != nil {
			t.Fatal(err)
		}
	}
	return restarted
}

// TestRestartsReturnInTurns: the way back after a failure, and a rollback, leave most
// of these nodes serving as well.
func TestRestartsReturnInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, statetest.Memory(t), nil)
		b.fleet.set(def, five...)
		b.run(t)
		b.push(t, def, 1)
		b.push(t, def, 2)
		b.start(t, def, 1)
		live := func(refuses binnacle.NodeID) (most int) {
			t.Helper()
			for range 20 {
				testkit.Step(5 * time.Second)
				most = max(most, b.restartAll(t, refuses))
			}
			return most
		}
		live("") // all at once: nobody knows yet that they restart
		r := b.start(t, def, 2)
		if most := live("n5"); most > 2 || b.rollout(t, r.ID).State != api.RolloutFailed || b.on(1) != "n1 n2 n3 n4 n5" {
			t.Errorf("a failure at the last node: %d restarted at once, %+v, revision 1 on %s", most, b.rollout(t, r.ID), b.on(1))
		}
		r = b.start(t, def, 2)
		if most := live(""); most > 1 || b.on(2) != "n1 n2 n3 n4 n5" {
			t.Errorf("another rollout: %d restarted at once, revision 2 on %s", most, b.on(2))
		}
		back, err := b.Rollback(context.Background(), def, "ann")
		if err != nil {
			t.Fatal(err)
		}
		if most := live("n1"); most > 3 || b.rollout(t, back.ID).State != api.RolloutFailed || b.on(1) != "n1 n2 n3 n4 n5" {
			t.Errorf("a rollback that one node refuses: %d restarted at once, %+v, revision 1 on %s", most, b.rollout(t, back.ID), b.on(1))
		}
	})
}
