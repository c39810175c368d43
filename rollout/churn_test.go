package rollout_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// serve has the nodes that are alive follow their plans for a while.
func (b *bench) serve(t testing.TB, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); testkit.Step(time.Second) {
		for _, id := range b.fleet.InGroup(def) {
			b.apply(t, id, def)
		}
	}
}

func TestCanaryThatLeavesIsReplaced(t *testing.T) {
	for _, inOrder := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, _, _ := stepped(t, statetest.Memory(t))
			r := b.steps(t, 2)
			b.serve(t, 10*time.Second)
			if on := b.on(2); on != "n1" {
				t.Fatalf("%q have the revision; want n1", on)
			}
			b.fleet.set(def, five[1:]...)
			if inOrder {
				b.fleet.leave("n1")
			}
			b.serve(t, 15*time.Second)
			if r = b.rollout(t, r.ID); inOrder && (b.on(2) != "n2" || r.Step != 0 || slices.Contains(r.Confirmed, "n1")) {
				t.Errorf("%q have the revision in step %d; want n2 in a new bake of the first", b.on(2), r.Step+1)
			}
			if !inOrder && !slices.Equal(r.Steps[0].Added, []binnacle.NodeID{"n1"}) {
				t.Errorf("the canaries are %v; want no replacement for a node that died", r.Steps[0].Added)
			}
			b.serve(t, time.Minute)
			if inOrder && b.rollout(t, r.ID).State != api.RolloutCompleted {
				t.Errorf("at the end: %+v; want it completed", b.rollout(t, r.ID))
			}
		})
	}
}

func TestLaterNodeProvesRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, statetest.Memory(t), nil)
		b.fleet.set(def, "n1")
		b.run(t)
		b.push(t, def, 1)
		r := b.start(t, def, 1)
		b.fleet.set(def)
		testkit.Step(5 * time.Minute)
		if r = b.rollout(t, r.ID); r.State != api.RolloutRunning {
			t.Fatalf("without a node: %s; want it running", r.State)
		}
		b.fleet.set(def, "n2")
		b.serve(t, 3*time.Second)
		if r = b.rollout(t, r.ID); r.State != api.RolloutCompleted || !slices.Equal(r.Confirmed, []binnacle.NodeID{"n2"}) {
			t.Errorf("with a new node: %+v; want it completed by n2", r)
		}
	})
}

func TestRestartingNodesStopAtTheFirstThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tel, _ := stepped(t, statetest.Memory(t))
		for _, id := range five {
			e := b.Ledger(id).Applied
			if err := b.Report(t.Context(), id, def, api.Status{Serving: true, Restarts: true, Attempted: e, Applied: e, LastGood: e}); err != nil {
				t.Fatal(err)
			}
		}
		tel.set(2, 0, 0)
		r := b.start(t, def, 2)
		testkit.Step(2 * time.Second)
		b.restartAll(t, "")
		// The program reports only after 30 s.
		testkit.Step(30 * time.Second)
		if b.on(2) != "n1" {
			t.Fatalf("%q have the revision; want n1 alone until it has reported", b.on(2))
		}
		tel.set(2, 0, 50)
		testkit.Step(2 * time.Second)
		if r = b.rollout(t, r.ID); r.State != api.RolloutRollingBack || b.on(2) != "" || !strings.Contains(r.Reason, "requests failed") {
			t.Errorf("%s: %s, and %q have the revision; want a rollback", r.State, r.Reason, b.on(2))
		}
	})
}
