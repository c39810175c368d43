package rollout_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

const firstEndpoint = 1

// failingFrom returns the responses of files that lose their route from a change on.
func failingFrom(change int) func(guardedFile, int) response {
	return func(f guardedFile, _ int) response {
		if f.change >= change {
			return response{http.StatusNotFound, reason.NoRoute}
		}
		return response{status: http.StatusOK}
	}
}

// shopTest runs a test on three nodes that have just served requests with revision 1.
func shopTest(t *testing.T, test func(*testing.T, *world)) {
	trafficTest(t, func(t *testing.T, store *metrics.Store) {
		w := newWorldWith(t, 0, store)
		_, err := w.SetRequirement(t.Context(), def, rollout.Requirement{})
		w.must(err)
		w.serve(firstEndpoint, failingFrom(1))
		test(t, w)
	})
}

// pushChange stores a file that differs only by its number.
func (w *world) pushChange(change int) binnacle.Revision {
	f := guardedFile{change: change}
	w.approved[f] = true
	return w.pushFile(f, true)
}

func (w *world) startAs(strategy string, n binnacle.Revision) api.Rollout {
	w.t.Helper()
	ro, err := w.StartRollout(w.t.Context(), def, api.NewRollout{Revision: n, Strategy: strategy}, "ann")
	w.must(err)
	return ro
}

// sendAway makes all nodes absent, or brings them back.
func (w *world) sendAway(isAway bool) {
	for _, n := range w.nodes {
		n.isAway = isAway
	}
	w.poll(false)
}

// stopNodes makes all nodes leave in order.
func (w *world) stopNodes() {
	for _, n := range w.nodes {
		w.fleet.leave(n.id)
	}
	w.sendAway(true)
}

func TestARolloutWithoutAStrategyGoesInSteps(t *testing.T) {
	complete := func(w *world, change int) binnacle.Revision {
		n := w.pushChange(change)
		w.startAs(rollout.StrategyAll, n)
		w.pass()
		return n
	}
	restoreBehind := func(w *world) {
		complete(w, 1)
		w.replaceManager()
		w.pass()
	}
	for name, c := range map[string]struct {
		prepare func(*world) binnacle.Revision
		want    api.AtOnceReason
	}{
		"a new revision": {func(w *world) binnacle.Revision { return w.pushChange(1) }, ""},
		"requests 50 minutes ago": {func(w *world) binnacle.Revision {
			testkit.Step(50 * time.Minute)
			return w.pushChange(1)
		}, ""},
		"no requests for an hour": {func(w *world) binnacle.Revision {
			testkit.Step(70 * time.Minute)
			return w.pushChange(1)
		}, api.AtOnceNoRequests},
		"nodes that have not reported for an hour": {func(w *world) binnacle.Revision {
			w.sendAway(true)
			testkit.Step(70 * time.Minute)
			return w.pushChange(1)
		}, ""},
		"nodes that have left": {func(w *world) binnacle.Revision {
			w.stopNodes()
			return w.pushChange(1)
		}, api.AtOnceNoNodes},
		"the running revision": {func(*world) binnacle.Revision { return 1 }, api.AtOnceUnchanged},
		"a way back": {func(w *world) binnacle.Revision {
			complete(w, 1)
			return 1
		}, api.AtOnceWayBack},
		"an older revision than a rollback would choose": {func(w *world) binnacle.Revision {
			complete(w, 1)
			complete(w, 2)
			return 1
		}, ""},
		"the backup's revision after a restore": {func(w *world) binnacle.Revision {
			restoreBehind(w)
			return 1
		}, api.AtOnceRestore},
		"the nodes' revision after a restore": {func(w *world) binnacle.Revision {
			restoreBehind(w)
			return 2
		}, api.AtOnceRestore},
		"a new revision after a restore": {func(w *world) binnacle.Revision {
			restoreBehind(w)
			_, err := w.SetRequirement(w.t.Context(), def, rollout.Requirement{})
			w.must(err)
			return w.pushChange(2)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			shopTest(t, func(t *testing.T, w *world) {
				n := c.prepare(w)
				plan, err := w.PlanRollout(t.Context(), def, n, "ann")
				w.must(err)
				ro, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: n, SkipPreview: "a test"}, "ann")
				w.must(err)
				goesInSteps := ro.Strategy == rollout.StrategySteps
				if ro.AtOnce != c.want || plan.AtOnce != c.want || goesInSteps != (c.want == "") {
					t.Errorf("got the strategy %s for the reason %q, and the plan's %q; want %q", ro.Strategy, ro.AtOnce, plan.AtOnce, c.want)
				}
			})
		})
	}
}

func TestAFirstRevisionGoesToAllNodes(t *testing.T) {
	shopTest(t, func(t *testing.T, w *world) {
		w.fleet.set("staging", "s1", "s2")
		ro, err := w.StartRollout(t.Context(), "staging", api.NewRollout{Revision: w.push(t, "staging", 1).Number}, "ann")
		if err != nil || ro.AtOnce != api.AtOnceFirstRevision || len(ro.Pending) != 2 {
			t.Errorf("got %+v, %v; want both nodes at once", ro, err)
		}
	})
}
