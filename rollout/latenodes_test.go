package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// comeBack lets the nodes return, serve their clients, and prove what they run.
func (w *world) comeBack(respond func(guardedFile, int) response) {
	w.sendAway(false)
	w.serve(firstEndpoint, respond)
	w.pass()
}

func (w *world) wantRollout(id string, state api.RolloutState, desired binnacle.Revision) {
	w.t.Helper()
	ro, got := w.rollout(w.t, id), w.GroupRevision(def).Number
	if ro.State != state || got != desired {
		w.t.Fatalf("%s is %s (%s), and the group has revision %d; want %s and %d", id, ro.State, ro.Reason, got, state, desired)
	}
}

func TestNodesThatComeLateAreWatched(t *testing.T) {
	absences := map[string]struct {
		before, after func(*world)
		meanwhile     api.RolloutState
	}{
		"away":            {before: func(w *world) { w.sendAway(true) }, meanwhile: api.RolloutRunning},
		"cut off at once": {after: func(w *world) { w.fleet.set(def) }, meanwhile: api.RolloutRunning},
		"left in order":   {before: (*world).stopNodes, meanwhile: api.RolloutCompleted},
	}
	for name, c := range absences {
		for _, isHarmful := range []bool{true, false} {
			t.Run(fmt.Sprint(name, "/harmful=", isHarmful), func(t *testing.T) {
				shopTest(t, func(t *testing.T, w *world) {
					if c.before != nil {
						c.before(w)
					}
					id := w.startAs(rollout.StrategyAll, w.pushChange(1)).ID
					if c.after != nil {
						c.after(w)
					}
					testkit.Step(80 * time.Minute)
					w.stop()
					w.bench = open(t, w.store, w.fleet, w.configure)
					w.stop = w.run(t)
					testkit.Step(2 * time.Minute)
					w.wantRollout(id, c.meanwhile, 2)
					if got := w.rollout(t, id).Unreached; got != (c.meanwhile == api.RolloutRunning) {
						t.Errorf("got unreached %v while the rollout is %s", got, c.meanwhile)
					}

					if isHarmful {
						w.comeBack(failingFrom(1))
						w.wantRollout(id, api.RolloutFailed, 1)
					} else {
						w.comeBack(failingFrom(2))
						w.wantRollout(id, api.RolloutCompleted, 2)
					}
				})
			})
		}
	}
}

func TestTheNextRolloutReplacesOneThatReachedNobody(t *testing.T) {
	for _, strategy := range []string{rollout.StrategyAll, rollout.StrategySteps} {
		t.Run(strategy, func(t *testing.T) {
			shopTest(t, func(t *testing.T, w *world) {
				w.sendAway(true)
				first := w.startAs(rollout.StrategyAll, w.pushChange(1)).ID
				asked := api.NewRollout{Revision: w.pushChange(2), Strategy: strategy, WhenBusy: rollout.WhenBusyQueue}
				second, err := w.StartRollout(t.Context(), def, asked, "ann")
				w.must(err)
				testkit.Step(time.Minute)
				if got := w.rollout(t, first).State; got != api.RolloutSuperseded {
					t.Fatalf("the first rollout is %s; want it superseded", got)
				}

				// Both revisions have the fault, so the first must be neither the control nor the way back.
				w.sendAway(false)
				for range 3 {
					testkit.Step(2 * time.Second)
					w.poll(false)
				}
				w.comeBack(failingFrom(1))
				w.wantRollout(second.ID, api.RolloutFailed, 1)
			})
		})
	}
}

func TestARollbackWaitsOnlyForNodesThatLackItsRevision(t *testing.T) {
	shopTest(t, func(t *testing.T, w *world) {
		rollBack := func() string {
			ro, err := w.Rollback(t.Context(), def, "ann")
			w.must(err)
			testkit.Step(time.Minute)
			return ro.ID
		}
		w.startAs(rollout.StrategyAll, w.pushChange(1))
		w.pass()
		w.sendAway(true)
		w.startAs(rollout.StrategyAll, w.pushChange(2))
		w.wantRollout(rollBack(), api.RolloutCompleted, 2)
		w.wantRollout(rollBack(), api.RolloutRunning, 1)
	})
}
