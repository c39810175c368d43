package rollout_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// refuseForLack has the nodes without the canary stop serving for lack of ${env:KEY}, and then refuse the new
// revision for lack of missing. It returns the rollout, and the last report of those nodes.
func (w *world) refuseForLack(missing string) (api.Rollout, []binnacle.NodeID, api.Status) {
	former := &api.LedgerEntry{RevisionRef: w.GroupRevision(def), Time: time.Now(), Error: "not set", Missing: "${env:KEY}"}
	n := w.pushFile(w.nextFile(), true)
	ro, err := w.StartRollout(w.t.Context(), def, api.NewRollout{Revision: n, Strategy: "steps", SkipPreview: "a test"}, "ann")
	w.must(err)
	canary := w.withRevision(n)[0]
	others := slices.DeleteFunc(slices.Clone(allNodes), func(id binnacle.NodeID) bool { return id == canary })
	w.loseVariable(others)

	refusal := &api.LedgerEntry{RevisionRef: w.Plan(others[0], def).Revision.RevisionRef, Time: time.Now(), Error: "not set", Missing: missing}
	st := api.Status{Serving: true, Unavailable: "it lacks ${env:KEY}", Attempted: refusal, LastGood: former, Refused: []api.LedgerEntry{*refusal, *former}}
	w.reportFor(others, st)
	return w.rollout(w.t, ro.ID), others, st
}

func (w *world) reportFor(nodes []binnacle.NodeID, st api.Status) {
	for _, id := range nodes {
		w.must(w.Report(w.t.Context(), id, def, st))
	}
	testkit.Step(2 * time.Second)
}

func TestStepsWaitForAValueThatTheFormerRevisionLacksToo(t *testing.T) {
	trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
		w := newWorldWith(t, 1, traffic)
		ro, nodes, st := w.refuseForLack("${env:KEY}")
		testkit.Step(10 * time.Minute)
		if got := w.rollout(t, ro.ID); got.State != api.RolloutRunning || !strings.HasPrefix(got.Reason, "waiting for ${env:KEY}, which node") {
			t.Fatalf("the rollout is %s: %s; want it to wait for the variable", got.State, got.Reason)
		}

		// The value is back, and the nodes first run their former revision.
		st.Applied, st.Unavailable, st.Refused = st.LastGood, "", nil
		w.reportFor(nodes, st)
		w.withRevision(ro.To)
		testkit.Step(5 * time.Second)
		if got := w.rollout(t, ro.ID); len(got.Confirmed) != 3 || len(got.Refused) > 0 || got.State == api.RolloutFailed {
			t.Errorf("got %+v; want three confirmations", got)
		}
	})
}

func TestAValueThatOnlyTheNewRevisionNeedsFailsSteps(t *testing.T) {
	for _, missing := range []string{"${env:NEW}", "${env:KEY} and ${env:NEW}"} {
		trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
			if ro, _, _ := newWorldWith(t, 1, traffic).refuseForLack(missing); ro.State != api.RolloutRollingBack {
				t.Errorf("without %s, the rollout is %s: %s; want a rollback", missing, ro.State, ro.Reason)
			}
		})
	}
}

func TestARollbackPlanKnowsWhatAnUntriedTargetNeeds(t *testing.T) {
	f := func(needed, lacked, want string) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			target := bytes.Replace(w.nextFile().bytes(), []byte(`"version"`), []byte(`"@comment": "`+needed+`", "version"`), 1)
			created, err := w.CreateRevision(t.Context(), def, api.NewRevision{Config: target})
			w.must(err)
			_, err = w.StartRollout(t.Context(), def, api.NewRollout{Revision: created.Number, SkipPreview: "a test"}, "ann")
			w.must(err)
			w.pass()
			w.pushHarmless()
			w.pass()
			failure := api.LedgerEntry{RevisionRef: w.GroupRevision(def), Time: time.Now(), Error: "not set", Missing: lacked}
			w.reportFor(allNodes[:1], api.Status{Unavailable: "it lacks " + lacked, Refused: []api.LedgerEntry{failure}})

			plan, err := w.PlanRollback(def, 0)
			w.must(err)
			got := ""
			for _, r := range refusalsOf(plan) {
				got += r.Missing
			}
			if got != want {
				t.Errorf("a target with %s on a node without %s: got %+v; want the lack of %q", needed, lacked, refusalsOf(plan), want)
			}
		})
	}
	f("${env:KEY}", "${env:A}, ${env:KEY} and ${env:Z}", "${env:KEY}")
	f("${env:KEY2}", "${env:KEY}", "")
	f("/etc/key", "/etc/key", "/etc/key")
	f("/etc/key2", "/etc/key", "")
}
