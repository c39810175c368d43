package rollout_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestAnAutomaticRollbackSaysWhatItExposes(t *testing.T) {
	f := func(strategy string, completes bool, guarded guardedFile, want bool) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			unguarded := guardedFile{change: 1, open: 1}
			w.approved[unguarded], w.approved[guarded] = true, true
			w.rollOut(w.pushFile(unguarded, true), true)
			w.pass()
			asked := api.NewRollout{Revision: w.pushFile(guarded, true), Strategy: strategy, SkipPreview: "a test"}
			if strategy == "steps" {
				asked.Steps = []api.NewStep{{Percent: 100}}
			}
			ro, err := w.StartRollout(t.Context(), def, asked, "ann")
			w.must(err)
			testkit.Step(2 * time.Second)
			w.poll(completes)
			testkit.Step(2 * time.Second)
			w.giveUp(t, "n1")
			testkit.Step(5 * time.Second)

			reason := w.rollout(t, ro.ID).Reason
			got := strings.Contains(reason, "rolls back to revision 2, which exposes at GET /e0")
			if got != want || !strings.Contains(reason, "crashed") {
				t.Errorf("%s, completed %v: got the reason %q; want the exposure: %v", strategy, completes, reason, want)
			}
		})
	}
	f("all", true, guardedFile{change: 2}, true)
	f("all", false, guardedFile{change: 2}, true)
	f("steps", false, guardedFile{change: 2}, true)
	f("all", true, guardedFile{change: 2, open: 1}, false)
}
