package rollout_test

import (
	"net/http"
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

// loseVariable reports that some nodes serve nothing, because the revisions of their plans and those in stored lack a variable.
func (w *world) loseVariable(nodes []binnacle.NodeID, stored ...api.RevisionRef) {
	for _, id := range nodes {
		st := api.Status{Serving: true, Draining: true, NotReady: true, Unavailable: "it lacks ${env:KEY}", Previews: api.PreviewsSupported}
		for _, ref := range append([]api.RevisionRef{w.Plan(id, def).Revision.RevisionRef}, stored...) {
			st.Refused = append(st.Refused, api.LedgerEntry{RevisionRef: ref, Time: time.Now(), Error: "not set", Missing: "${env:KEY}"})
		}
		st.Attempted = &st.Refused[0]
		w.must(w.Report(w.t.Context(), id, def, st))
	}
	testkit.Step(2 * time.Second)
}

// withRevision returns the nodes whose plans have revision n, and lets them carry those out.
func (w *world) withRevision(n binnacle.Revision) (ids []binnacle.NodeID) {
	testkit.Step(2 * time.Second)
	for _, node := range w.nodes {
		if w.Plan(node.id, def).Revision.Number == n {
			ids = append(ids, node.id)
			w.follow(node, true)
		}
	}
	testkit.Step(2 * time.Second)
	return ids
}

var allNodes = []binnacle.NodeID{"n1", "n2", "n3"}

func TestAFleetThatServesNothingIsRepairedAtOnce(t *testing.T) {
	trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
		w := newWorldWith(t, 1, traffic)
		w.loseVariable(allNodes)
		harmful := w.pushFile(guardedFile{change: 9, open: 1}, true)
		if _, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: harmful}, "ann"); status(err) != http.StatusConflict {
			t.Errorf("a lost validator: got %v; want a demand for consent", err)
		}
		p, err := w.StartPreview(t.Context(), def, w.nextFile().bytes(), api.PreviewOptions{}, "ann")
		if err != nil || p.Ended.IsZero() {
			t.Errorf("got the preview %+v, %v; want one that has ended", p, err)
		}

		repair := w.pushFile(w.nextFile(), true)
		ro, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: repair, Strategy: "steps"}, "ann")
		w.must(err)
		if got := w.withRevision(repair); !slices.Equal(got, allNodes) {
			t.Errorf("the first step has the nodes %v; want all", got)
		}
		testkit.Step(5 * time.Second)
		if got := w.rollout(t, ro.ID); got.State != api.RolloutCompleted || got.PreviewWaived == "" {
			t.Errorf("got %+v; want a completed rollout that says why it had no preview", got)
		}
	})
}

func TestNodesThatServeKeepTheirSafeguards(t *testing.T) {
	trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
		w := newWorldWith(t, 1, traffic)
		w.loseVariable(allNodes[1:])
		asked := api.NewRollout{Revision: w.pushFile(w.nextFile(), true), Strategy: "steps"}
		if _, err := w.StartRollout(t.Context(), def, asked, "ann"); status(err) != http.StatusConflict {
			t.Errorf("got %v; want a demand for a preview on n1", err)
		}
		asked.SkipPreview = "an outage"
		ro, err := w.StartRollout(t.Context(), def, asked, "ann")
		w.must(err)
		w.withRevision(asked.Revision)
		got := w.withRevision(asked.Revision)
		if step := w.rollout(t, ro.ID).Steps[0]; !slices.Equal(got, allNodes[1:]) || step.State != api.StepBaking {
			t.Errorf("the first step is %s with %v; want a bake of n2 and n3", step.State, got)
		}
	})
}

func TestAMissingValueRollsNoStepBack(t *testing.T) {
	trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
		w := newWorldWith(t, 1, traffic)
		n := w.pushFile(w.nextFile(), true)
		ro, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: n, Strategy: "steps", SkipPreview: "a test"}, "ann")
		w.must(err)
		canary := w.withRevision(n)
		w.loseVariable(canary)
		if got := w.rollout(t, ro.ID); got.State != api.RolloutRunning {
			t.Fatalf("after the canary has lost a variable, the rollout is %s: %s", got.State, got.Reason)
		}
		w.withRevision(n)

		// The gate does not wait for a comparison with nodes that stop serving.
		w.loseVariable(slices.DeleteFunc(slices.Clone(allNodes), func(id binnacle.NodeID) bool { return id == canary[0] }))
		if got := w.withRevision(n); !slices.Equal(got, allNodes) {
			t.Errorf("the revision is on %v; want all nodes", got)
		}
	})
}

func TestARollbackPlanNamesRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		first := w.GroupRevision(def)
		w.pushHarmless()
		w.pass()
		w.loseVariable(allNodes[:1])
		w.loseVariable(allNodes[1:], first)
		plan, err := w.PlanRollback(def, 0)
		w.must(err)
		if got := refusalsOf(plan); len(got) != 2 || got[0].Node != "n2" || got[1].Missing != "${env:KEY}" {
			t.Errorf("got the refusals %+v; want those of n2 and n3", got)
		}
		w.pass()
		if plan, _ := w.PlanRollback(def, 0); plan.From != 2 || plan.Refusals != nil {
			t.Errorf("after the variable is back: got %+v; want revision 2 without refusals", plan)
		}
	})
}

func refusalsOf(plan api.RollbackPlan) []api.NodeRefusal {
	if plan.Refusals == nil {
		return nil
	}
	return *plan.Refusals
}

// previewHarm runs a preview that no node can start.
func (w *world) previewHarm() {
	p, err := w.StartPreview(w.t.Context(), def, w.nextFile().bytes(), api.PreviewOptions{}, "ann")
	w.must(err)
	for _, node := range p.Nodes {
		w.must(w.ReportPreview(w.t.Context(), node.ID, def, p.ID, api.PreviewReport{State: api.PreviewNodeFailed}))
	}
	testkit.Step(time.Second)
}

func TestAnOldHarmfulPreviewHoldsNoRepairUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.previewHarm()
		_, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: w.pushFile(w.nextFile(), true), SkipPreview: "a test"}, "ann")
		w.must(err)
		w.pass()
		w.loseVariable(allNodes)
		if _, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: w.pushFile(w.nextFile(), true)}, "ann"); err != nil {
			t.Errorf("a harmless repair: got %v; want a rollout", err)
		}
	})
}

func TestASecondRefusalKeepsItsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.previewHarm()
		w.loseVariable(allNodes)
		file := w.nextFile()
		for range 2 {
			_, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: w.pushFile(file, true)}, "ann")
			if status(err) != http.StatusConflict || !strings.Contains(err.Error(), "follows a preview that found harm") {
				t.Errorf("got %v; want a refusal for the harmful preview", err)
			}
			w.preview(file.bytes(), api.PreviewFindings{})
		}
	})
}

func TestTheStatusSaysWhyAWayBackWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		unguarded, guarded := guardedFile{change: 1, open: 1}, guardedFile{change: 2}
		for _, f := range []guardedFile{unguarded, guarded} {
			w.approved[f] = true
			w.rollOut(w.pushFile(f, true), true)
			w.pass()
		}
		n := w.pushFile(unguarded, true)
		if _, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: n}, "ann"); status(err) != http.StatusConflict {
			t.Fatalf("got %v; want a demand for consent", err)
		}
		w.must(w.SetAside(t.Context(), def, n)) // The command line does that too.
		isAdvice := func(line api.Trouble) bool {
			return strings.Contains(line.Text, "it exposes at GET /e0") && strings.HasSuffix(line.Text, "start 2 --group default --yes`")
		}
		if got := w.Troubles(); !slices.ContainsFunc(got, isAdvice) {
			t.Errorf("got %+v; want the exposure, and a command that accepts it", got)
		}
	})
}
