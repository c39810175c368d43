package rollout

import (
	"strings"
	"testing"
	"time"
)

func TestNextOfRestart(t *testing.T) {
	at := time.Unix(1_000_000, 0)
	since := func(d time.Duration) time.Time { return at.Add(-d) }
	for _, tc := range []struct {
		name   string
		v      restartView
		next   stage
		done   bool
		failed string
	}{
		{"told to drain", restartView{Restart: nodeRestart{Stage: stageDrain, Since: since(0)}}, stageDrain, false, ""},
		{"drains", restartView{Restart: nodeRestart{Stage: stageDrain, Since: since(0)}, Draining: true}, stageIdle, false, ""},
		{"does not", restartView{Restart: nodeRestart{Stage: stageDrain, Since: since(3 * time.Minute)}}, stageDrain, false, "more than"},
		{"is not idle", restartView{Restart: nodeRestart{Stage: stageIdle, Since: since(20 * time.Second), Still: since(time.Second)}}, stageIdle, false, ""},
		{"is idle", restartView{Restart: nodeRestart{Stage: stageIdle, Since: since(20 * time.Second), Still: since(5 * time.Second)}}, stageRestart, false, ""},
		{"never idle", restartView{Restart: nodeRestart{Stage: stageIdle, Since: since(30 * time.Second)}}, stageRestart, false, ""},
		{"restarts", restartView{Restart: nodeRestart{Stage: stageRestart, Since: since(0), Order: "o"}, Done: "p", RunsDesired: true, Serving: true}, stageRestart, false, ""},
		{"restarted, and runs something else", restartView{Restart: nodeRestart{Stage: stageRestart, Since: since(0), Order: "o"}, Done: "o", Serving: true}, stageRestart, false, ""},
		{"restarted", restartView{Restart: nodeRestart{Stage: stageRestart, Since: since(0), Order: "o"}, Done: "o", RunsDesired: true, Serving: true}, stageReady, false, ""},
		{"could not", restartView{Restart: nodeRestart{Stage: stageRestart, Since: since(0), Order: "o"}, Done: "o", Error: "restart order o: no memory"}, stageRestart, false, "no memory"},
		{"still drains", restartView{Restart: nodeRestart{Stage: stageReady, Since: since(0)}, Alive: true, RunsDesired: true, Serving: true, Draining: true}, stageReady, false, ""},
		{"ready", restartView{Restart: nodeRestart{Stage: stageReady, Since: since(0)}, Alive: true, RunsDesired: true, Serving: true}, stageReady, true, ""},
		{"ready, drained by an operator", restartView{Restart: nodeRestart{Stage: stageReady, Since: since(0), Drained: true}, Alive: true, RunsDesired: true, Serving: true, Draining: true}, stageReady, true, ""},
	} {
		tc.v.Now = at
		next, done, failed := tc.v.next()
		if next != tc.next || done != tc.done || (failed == "") != (tc.failed == "") || !strings.Contains(failed, tc.failed) {
			t.Errorf("%s: next: got %s, %t, %q; want %s, %t, %q", tc.name, next, done, failed, tc.next, tc.done, tc.failed)
		}
	}
}
