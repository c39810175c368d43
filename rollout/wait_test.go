package rollout_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestEachWaitEndsAndNamesItsNode(t *testing.T) {
	for name, stall := range map[string]func(*testing.T, *bench){
		"does not apply": func(*testing.T, *bench) {},
		"does not prove": func(t *testing.T, b *bench) { b.take(t, "n1") },
		"is gone":        func(_ *testing.T, b *bench) { b.fleet.set(def) },
	} {
		for _, asked := range []api.NewRollout{{Revision: 1, Strategy: "all"}, {Revision: 1, Strategy: "steps", Steps: []api.NewStep{{Percent: 100}}}} {
			t.Run(name+"/"+asked.Strategy, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := open(t, statetest.Memory(t), nil)
					b.fleet.set(def, "n1")
					b.run(t)
					b.push(t, def, 1)
					b.Plan("n1", def)
					r, err := b.StartRollout(t.Context(), def, asked, "ann")
					if err != nil {
						t.Fatal(err)
					}
					testkit.Step(time.Second)
					stall(t, b)
					last := api.RolloutFailed
					if name == "is gone" && asked.Strategy == "all" { // The node still gets the revision, so it must be watched.
						last = api.RolloutRunning
					}
					for _, want := range []api.RolloutState{api.RolloutRunning, last} {
						testkit.Step(2 * time.Minute)
						if got := b.rollout(t, r.ID); got.State != want || !strings.Contains(got.Reason, "n1") {
							t.Errorf("got %s: %s; want %s, with the node's name", got.State, got.Reason, want)
						}
						testkit.Step(time.Hour)
					}
				})
			})
		}
	}
}

func TestStepsAreSizedWhenTheyBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _, _ := stepped(t, statetest.Memory(t))
		b.fleet.set(def)
		r, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 2, Strategy: "steps"}, "ann")
		if err != nil {
			t.Fatal(err)
		}
		testkit.Step(time.Minute)
		b.fleet.set(def, five...)
		b.live(t, 10*time.Second)
		if got := len(b.rollout(t, r.ID).Steps); got != 3 || b.on(2) != "n1" {
			t.Errorf("got %d steps, and the revision on %q; want 3 steps and one canary", got, b.on(2))
		}
	})
}
