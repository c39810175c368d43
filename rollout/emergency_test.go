package rollout_test

import (
	"bytes"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

func TestEditSkipsTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _, _ := stepped(t, statetest.Memory(t))
		b.push(t, def, 3)
		staged := b.steps(t, 2)
		queued, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 3, WhenBusy: rollout.WhenBusyQueue}, "ann")
		if err != nil {
			t.Fatal(err)
		}
		b.live(t, 5*time.Second)
		edited, err := b.Edit(t.Context(), def, rollout.Edit{
			Change: func(d rollout.Document) ([]byte, *api.Sources, error) {
				if d.Number != 1 {
					t.Errorf("the edit changes revision %d; want 1, which the group runs", d.Number)
				}
				return bytes.Replace(config(1), []byte("n1"), []byte("limited"), 1), nil, nil
			},
			Rollout: &api.NewRollout{Expect: []string{"rate_limit"}}, SkipQueue: true,
		})
		if err != nil || edited.Rollout.State != api.RolloutRunning || len(edited.Rollout.Expect) != 1 || b.on(4) != "n1 n2 n3 n4 n5" {
			t.Fatalf("got %+v, %v; want revision 4 on all nodes at once", edited.Rollout, err)
		}
		b.live(t, time.Minute)
		for _, id := range []string{staged.ID, queued.ID} {
			if r := b.rollout(t, id); r.State != api.RolloutSuperseded {
				t.Errorf("%s is %s; want superseded", id, r.State)
			}
		}
	})
}

func TestExpectedFailuresComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tel, _ := stepped(t, statetest.Memory(t))
		tel.set(2, 0, 50)
		if _, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 2, Expect: []string{"all"}}, "ann"); status(err) != http.StatusUnprocessableEntity {
			t.Errorf("an unknown value: got %v; want status 422", err)
		}
		r, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 2, Strategy: "steps", Steps: shortSteps, Expect: []string{api.ExpectAnything}}, "ann")
		if err != nil {
			t.Fatal(err)
		}
		b.live(t, time.Minute)
		if b.rollout(t, r.ID).State != api.RolloutCompleted {
			t.Errorf("got %+v; want it completed", b.rollout(t, r.ID))
		}
	})
}

func TestRollbackDoesWhatItSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tel, _ := stepped(t, statetest.Memory(t))
		for range 25 { // more than a group keeps in any case
			b.start(t, def, 2)
			b.live(t, 2*time.Second)
		}
		b.push(t, "staging", 1)
		b.push(t, "staging", 2)
		for n := range 520 {
			b.start(t, "staging", binnacle.Revision(1+n%2))
		}
		if all, _ := b.Rollouts(t.Context()); len(all) > 500 {
			t.Errorf("%d rollouts are kept; want at most 500", len(all))
		}
		if _, err := b.RollbackFrom(t.Context(), def, 1, "ann"); status(err) != http.StatusConflict || b.on(1) != "" {
			t.Errorf("a rollback from a revision that the group has left: got %v; want status 409", err)
		}
		tel.set(1, 0, 50) // errors do not undo a rollback
		r, err := b.RollbackFrom(t.Context(), def, 2, "ann")
		if err != nil {
			t.Fatal(err)
		}
		testkit.Step(10 * time.Second)
		b.live(t, 5*time.Second)
		if b.rollout(t, r.ID).State != api.RolloutCompleted || b.on(2) != "" {
			t.Errorf("got %+v; want it completed", b.rollout(t, r.ID))
		}
	})
}
