//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRolloutsInSteps rolls out revisions that are bad in different ways. They reach
// the canary at most and are rolled back, without a failed request on any other node.
func TestRolloutsInSteps(t *testing.T) {
	testkit.Parallel(t)
	f := startRolloutFleet(t, startRolloutBackends(t))
	for _, tc := range []struct {
		name   string
		change func(one, two map[string]any)
		within time.Duration // from the canary's first second to the verdict
		reason string        // a code, because the words depend on which comparison fails first
	}{
		{"500 on one endpoint", func(_, two map[string]any) { at(f.backends.failing)(two) }, 30 * time.Second, "--expect backend_status"},
		{"800 ms more", func(one, two map[string]any) { at(f.backends.slow)(one); at(f.backends.slow)(two) }, 30 * time.Second, "--expect slow"},
		{"JWT validation broken: 401 for all", func(one, two map[string]any) {
			with(one, "auth/validator", "jwk_url", f.backends.otherKeys)
			with(two, "auth/validator", "jwk_url", f.backends.otherKeys)
		}, 30 * time.Second, "--expect token_invalid"},
		{"refused by the node", func(one, _ map[string]any) {
			one["backend"].([]any)[0].(map[string]any)["host"] = []string{"http://${env:NOT_ALLOWED_HERE}"}
		}, 10 * time.Second, "NOT_ALLOWED_HERE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			began := time.Now()
			stdout, stderr, code := f.push(t, f.backends.config(tc.name, tc.change), "--rollout=steps", "--wait", "--steps", "1/30s,100%/30s")
			took := time.Since(began)
			ro := f.last(t)
			t.Logf("rolled back %v after the push began\n%s%s", took.Round(100*time.Millisecond), stdout, stderr)
			if code != 4 || ro.State != api.RolloutFailed || !strings.Contains(ro.Reason, tc.reason) {
				t.Errorf("exit code %d, %s: %s; want 4, failed, for %q", code, ro.State, ro.Reason, tc.reason)
			}
			testkit.Target(t, "the rollback", took, tc.within)
			f.check(t, ro, baseRevision)
		})
	}
	t.Run("crashes after a while", func(t *testing.T) {
		after := 15 * time.Second
		if testkit.FullLoad() {
			after = time.Minute
		}
		crash := time.Now().Add(after).Truncate(time.Second).Add(time.Second) // as os.time counts
		conf := f.backends.config("crashes", func(one, _ map[string]any) {
			one["extra_config"].(map[string]any)["modifier/lua-endpoint"] = map[string]any{
				"allow_open_libs": true, "pre": fmt.Sprintf("if os.time() >= %d then os.exit(3) end", crash.Unix()),
			}
		})
		stdout, stderr, code := f.push(t, conf, "--rollout=steps", "--steps", "1/90s,100%/30s")
		took := time.Since(crash)
		ro := f.last(t)
		t.Logf("it crashed %v after the push began and was rolled back %v later\n%s%s", after, took.Round(100*time.Millisecond), stdout, stderr)
		if code != 4 || ro.State != api.RolloutFailed || !strings.Contains(ro.Reason, fmt.Sprintf("its worker crashed with revision %d", ro.To)) {
			t.Errorf("exit code %d, %s: %s; want 4, failed, for a crash", code, ro.State, ro.Reason)
		}
		if took < 0 {
			t.Errorf("rolled back %v before the crash", -took)
		}
		testkit.Target(t, "the rollback after the crash", took, 30*time.Second)
		f.check(t, ro, baseRevision)
	})
}

// TestRolloutThatCrashesAllNodes wants it failed, and no node to try the revision again.
func TestRolloutThatCrashesAllNodes(t *testing.T) {
	testkit.Parallel(t)
	f := startRolloutFleet(t, startRolloutBackends(t))
	conf := f.backends.config("crashes at once", func(one, _ map[string]any) {
		one["extra_config"].(map[string]any)["modifier/lua-endpoint"] = map[string]any{"allow_open_libs": true, "pre": "os.exit(3)"}
	})
	stdout, stderr, code := f.push(t, conf, "--rollout=all")
	ro := f.last(t)
	t.Logf("%s%s", stdout, stderr)
	if code != 4 || ro.State != api.RolloutFailed || !strings.Contains(ro.Reason, "crashed") || strings.Contains(ro.Reason, "\n") {
		t.Errorf("exit code %d, %s: %q; want 4, failed, for a crash, in one line", code, ro.State, ro.Reason)
	}
	runs := func() error {
		nodes, err := f.client.Nodes(t.Context())
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.Ledger == nil || n.Ledger.Applied == nil || n.Ledger.Applied.Number != baseRevision || n.Ledger.Desired.Number != baseRevision {
				return fmt.Errorf("%s: %+v", n.Name, n.Ledger)
			}
		}
		return nil
	}
	// A slow node reports the base revision because it has yet to apply the bad one.
	f.awaitPlans(t)
	testkit.WaitFor(t, fmt.Sprintf("all are back on revision %d", baseRevision), runs)
	f.load.reset()
	for range 45 { // a node that drifts is asked to try again after 30 s
		time.Sleep(time.Second) // Real time: only the end of the period shows that nothing happens.
		if err := runs(); err != nil {
			t.Fatalf("a node left revision %d again: %v", baseRevision, err)
		}
	}
	if bad, first := f.load.take(); len(bad) > 0 {
		t.Errorf("failures %v after the way back: %v; want none", bad, first)
	}
}

// TestRolloutsThatComplete rolls out good revisions, also over a kill of the manager.
func TestRolloutsThatComplete(t *testing.T) {
	testkit.Parallel(t)
	// The last step is compared with the past. Beside 800 ms, a machine that gets busy makes no difference.
	b := startRolloutBackends(t)
	b.good = b.slow
	f := startRolloutFleet(t, b)
	t.Run("the manager is killed in the middle of a step", func(t *testing.T) {
		stdout, stderr, code := f.push(t, f.backends.config("killed", func(_, two map[string]any) { two["timeout"] = "20s" }), "--rollout=steps", "--wait=false", "--steps", "1/4s,50%/12s,100%/4s")
		if code != 0 {
			t.Fatalf("exit code %d: %s%s", code, stdout, stderr)
		}
		var before api.Rollout
		testkit.WaitFor(t, "the second step bakes", func() error {
			if before = f.last(t); before.Step != 1 || before.Steps[1].State != api.StepBaking {
				return fmt.Errorf("%s: step %d, %s", before.State, before.Step+1, before.Reason)
			}
			return nil
		})
		f.manager.kill(t)
		f.runManager()
		after := f.last(t)
		if after.ID != before.ID || after.Step != 1 || !slices.Equal(after.Steps[1].Added, before.Steps[1].Added) || !after.Steps[1].BakeStarted.Equal(before.Steps[1].BakeStarted) {
			t.Errorf("before the kill step %d, %+v; after it step %d, %+v", before.Step+1, before.Steps, after.Step+1, after.Steps)
		}
		t.Logf("killed in step 2 of 3 with nodes %v ahead; %s goes on in step %d", before.Steps[1].Added, after.ID, after.Step+1)
		testkit.WaitFor(t, "it completes", func() error {
			if after = f.last(t); after.State != api.RolloutCompleted {
				return fmt.Errorf("%s: step %d, %s", after.State, after.Step+1, after.Reason)
			}
			return nil
		})
		if bad, first := f.load.take(); len(bad) > 0 {
			t.Errorf("failures %v: %v; want none", bad, first)
		}
		f.check(t, after, after.To)
	})
	t.Run("panics at build: refused before any node", func(t *testing.T) {
		before := len(must(f.client.Rollouts(t.Context())))
		_, stderr, code := f.push(t, f.backends.config("clash", func(one, two map[string]any) { two["endpoint"] = "/a/{other}" }), "--rollout=steps")
		if after := len(must(f.client.Rollouts(t.Context()))); code != 3 || after != before {
			t.Errorf("exit code %d, %d rollouts more: %s; want 3 and none", code, after-before, stderr)
		}
		t.Logf("%s", strings.TrimSpace(stderr))
	})
	t.Run("a route with traffic goes only with --yes", func(t *testing.T) {
		gone := f.backends.config("gone", nil)
		gone["endpoints"] = gone["endpoints"].([]any)[:1]
		stdout, stderr, code := f.push(t, gone, "--rollout=steps")
		if code != 3 || !strings.Contains(stdout, "THIS ENDPOINT HAS TRAFFIC") || !strings.Contains(stderr, "--yes") {
			t.Errorf("exit code %d: %s%s; want 3, told loudly", code, stdout, stderr)
		}
		t.Logf("%s%s", stdout, stderr)
	})
	t.Run("a fine one completes", func(t *testing.T) {
		began := time.Now()
		stdout, stderr, code := f.push(t, f.backends.config("fine", func(one, _ map[string]any) { one["timeout"] = "20s" }), "--rollout=steps", "--steps", "1/8s,50%/8s,100%/12s")
		ro := f.last(t)
		t.Logf("took %v\n%s%s", time.Since(began).Round(time.Second), stdout, stderr)
		if code != 0 || ro.State != api.RolloutCompleted {
			t.Fatalf("exit code %d, %s: %s; want 0, completed", code, ro.State, ro.Reason)
		}
		if bad, first := f.load.take(); len(bad) > 0 {
			t.Errorf("failures %v: %v; want none", bad, first)
		}
		f.check(t, ro, ro.To)
		// The same again, as a pipeline that runs twice: nothing is to do.
		stdout, stderr, code = f.push(t, f.backends.config("fine", func(one, _ map[string]any) { one["timeout"] = "20s" }), "--rollout=steps", "--wait")
		if again := f.last(t); code != 0 || !strings.Contains(stdout, "already runs this revision") || again.ID != ro.ID {
			t.Errorf("the same pushed again: exit code %d, rollout %s after %s: %s%s", code, again.ID, ro.ID, stdout, stderr)
		}
		testkit.WaitFor(t, "the report is written", func() error {
			r, err := f.client.Rollout(t.Context(), ro.ID)
			if err != nil {
				return err
			}
			if r.Report == nil || len(r.Report.Endpoints) != 2 || r.Report.All.After.Requests == 0 {
				return fmt.Errorf("%+v", r.Report)
			}
			return nil
		})
		shown, _, _ := f.cli("rollout", "status", ro.ID)
		t.Logf("\n%s", shown)
	})
}
