package rollout_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

const diedOfIt = api.WorkerDied + ", which was rolled back: worker: exit status 2: panic: boom\n\ngoroutine 1 [running]:\nmain.main()"

// take has a node load what its plan says, without having served with it for long.
func (b *bench) take(t testing.TB, ids ...binnacle.NodeID) {
	t.Helper()
	for _, id := range ids {
		e := &api.LedgerEntry{RevisionRef: b.Plan(id, def).Revision.RevisionRef, Time: time.Now()}
		if err := b.Report(t.Context(), id, def, api.Status{Attempted: e, Applied: e, LastGood: b.Ledger(id).LastGood, Serving: true}); err != nil {
			t.Fatal(err)
		}
	}
}

// giveUp has nodes report that their workers died of what their plans say, and that
// they went back to revision 1.
func (b *bench) giveUp(t testing.TB, ids ...binnacle.NodeID) {
	t.Helper()
	first, _, err := b.Revision(t.Context(), def, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		bad := &api.LedgerEntry{RevisionRef: b.Plan(id, def).Revision.RevisionRef, Time: time.Now(), Error: diedOfIt}
		good := &api.LedgerEntry{RevisionRef: first.RevisionRef, Time: time.Now()}
		if err := b.Report(t.Context(), id, def, api.Status{Attempted: bad, Applied: good, LastGood: good, Crashes: 2, Serving: true}); err != nil {
			t.Fatal(err)
		}
	}
}

// rolledOut is a bench whose group of five runs revision 1 and is given revision 2.
func rolledOut(t *testing.T) (b *bench, r api.Rollout) {
	b = open(t, statetest.Memory(t), nil)
	b.fleet.set(def, five...)
	b.run(t)
	b.push(t, def, 1)
	b.push(t, def, 2)
	b.push(t, def, 3)
	first := b.start(t, def, 1)
	b.applyAll(t)
	testkit.Step(2 * time.Second)
	if first = b.rollout(t, first.ID); first.State != api.RolloutCompleted {
		t.Fatalf("the first rollout: %+v", first)
	}
	r = b.start(t, def, 2)
	b.take(t, five...)
	testkit.Step(time.Minute)
	if r = b.rollout(t, r.ID); r.State != api.RolloutRunning || !strings.Contains(r.Reason, "n5 to run the revision for 10 seconds") {
		t.Fatalf("all nodes have the revision, none has served with it: %+v; want it running", r)
	}
	return b, r
}

// failed checks that a rollout failed for a crash, and says so in one short line.
func (b *bench) failed(t *testing.T, id, more string) {
	t.Helper()
	r := b.rollout(t, id)
	if r.State != api.RolloutFailed || !strings.Contains(r.Reason, "crashed with revision 2") || !strings.Contains(r.Reason, more) {
		t.Errorf("rollout: %+v; want it failed for a crash, and %q", r, more)
	}
	texts := []string{r.Reason}
	for _, text := range r.Refused {
		texts = append(texts, text)
	}
	all, err := b.events.List(t.Context(), events.Filter{Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		texts = append(texts, e.Message)
	}
	for _, text := range texts {
		if strings.ContainsAny(text, "\n\r") || strings.Contains(text, "goroutine") {
			t.Errorf("a text of more than a line: %q", text)
		}
	}
}

// livesWithout2 has the nodes follow their plans for a while, and checks that none is told to
// run revision 2.
func (b *bench) livesWithout2(t *testing.T, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); testkit.Step(10 * time.Second) {
		if on := b.on(2); on != "" {
			t.Fatalf("%s are told to run revision 2 again", on)
		}
		b.applyAll(t)
	}
}

func TestCrashingRevision(t *testing.T) {
	t.Run("under way", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b, r := rolledOut(t)
			b.giveUp(t, "n1")
			testkit.Step(2 * time.Second)
			b.failed(t, r.ID, "back to revision 1")
			b.livesWithout2(t, time.Hour)
			// Nor does a rollback from a later revision bring it back.
			b.start(t, def, 3)
			b.applyAll(t)
			testkit.Step(2 * time.Second)
			if back, err := b.Rollback(t.Context(), def, "ann"); err != nil || back.To != 1 {
				t.Errorf("rollback: to %d, %v; want revision 1", back.To, err)
			}
			b.start(t, def, 2)
			if on := b.on(2); on != "n1 n2 n3 n4 n5" {
				t.Errorf("after a new order %q have revision 2; want all", on)
			}
		})
	})
	t.Run("soon after its end", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b, r := rolledOut(t)
			b.applyAll(t)
			testkit.Step(5 * time.Minute)
			if r = b.rollout(t, r.ID); r.State != api.RolloutCompleted {
				t.Fatalf("all have served: %+v; want it completed", r)
			}
			b.giveUp(t, "n2")
			testkit.Step(2 * time.Second)
			b.failed(t, r.ID, "back to revision 1")
			b.livesWithout2(t, time.Hour)
		})
	})
	t.Run("in steps, after its end", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b, _, _ := stepped(t, statetest.Memory(t))
			r := b.steps(t, 2)
			b.live(t, 2*time.Minute)
			if r = b.rollout(t, r.ID); r.State != api.RolloutCompleted {
				t.Fatalf("in steps: %+v; want it completed", r)
			}
			b.giveUp(t, "n2")
			testkit.Step(2 * time.Second)
			b.failed(t, r.ID, "back to revision 1")
			b.livesWithout2(t, time.Hour)
		})
	})
	// A day later the revision has served well: one node is ill, or all are.
	t.Run("a day later", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := statetest.Memory(t)
			b := open(t, s, nil)
			b.fleet.set(def, five...)
			stop := b.run(t)
			b.push(t, def, 1)
			b.push(t, def, 2)
			b.start(t, def, 1)
			b.applyAll(t)
			testkit.Step(2 * time.Second)
			r := b.start(t, def, 2)
			b.applyAll(t)
			testkit.Step(24 * time.Hour)
			b.giveUp(t, "n2")
			testkit.Step(2 * time.Second)
			b.failed(t, r.ID, "the other nodes keep it")
			others := func(when string) {
				t.Helper()
				if on := b.on(2); on != "n1 n3 n4 n5" {
					t.Errorf("%s %q are to run revision 2; want all but n2", when, on)
				}
			}
			others("after the crash")
			b.fleet.mu.Lock()
			b.fleet.gossip.Seeds = []string{"192.0.2.1:9898"} // a new serial for all
			b.fleet.mu.Unlock()
			b.GossipChanged()
			testkit.Step(time.Hour)
			others("with a new gossip plan")
			stop()
			b = open(t, s, b.fleet)
			b.run(t)
			testkit.Step(time.Hour)
			others("after a restart of the manager")
			b.start(t, def, 2)
			if on := b.on(2); on != "n1 n2 n3 n4 n5" {
				t.Errorf("after a new order %q are to run revision 2; want all", on)
			}
		})
	})
}

// TestAllRequestsFail: a revision that answers nothing but errors is taken back, also
// without a gate; errors that were there before are not its fault.
func TestAllRequestsFail(t *testing.T) {
	for _, tc := range []struct {
		name        string
		before, bad float64 // errors per second, of 50 requests
		want        api.RolloutState
	}{
		{"all fail", 0, 50, api.RolloutFailed},
		{"some fail", 0, 10, api.RolloutCompleted},
		{"they failed before", 40, 45, api.RolloutCompleted},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, tel, _ := stepped(t, statetest.Memory(t))
				tel.mu.Lock()
				tel.late = true
				tel.mu.Unlock()
				tel.set(1, 50-tc.before, tc.before)
				tel.set(2, 50-tc.bad, tc.bad)
				r := b.start(t, def, 2)
				b.take(t, five...)
				testkit.Step(10 * time.Second)
				if p := b.Plan("n1", def); p.Telemetry.Interval != 2 {
					t.Errorf("under way nodes export every %v s; want 2", p.Telemetry.Interval)
				}
				b.applyAll(t)
				testkit.Step(2 * time.Second)
				if r = b.rollout(t, r.ID); r.State != tc.want {
					t.Errorf("got %s, %q; want %s", r.State, r.Reason, tc.want)
				}
				if on := b.on(2); (on == "") != (tc.want == api.RolloutFailed) {
					t.Errorf("%q are to run revision 2", on)
				}
				if p := b.Plan("n1", def); p.Telemetry.Interval != 10 {
					t.Errorf("after it nodes export every %v s; want 10", p.Telemetry.Interval)
				}
			})
		})
	}
}

// TestOneDescriptionOfACrash: a node counts its crash, and gives the revision up;
// whichever report comes first, the rollout says the same.
func TestOneDescriptionOfACrash(t *testing.T) {
	reports := map[string]func(t *testing.T, b *bench){
		"it was counted": func(t *testing.T, b *bench) {
			e := &api.LedgerEntry{RevisionRef: b.Plan("n1", def).Revision.RevisionRef, Time: time.Now()}
			if err := b.Report(t.Context(), "n1", def, api.Status{Attempted: e, Applied: e, Crashes: 1}); err != nil {
				t.Fatal(err)
			}
		},
		"given up": func(t *testing.T, b *bench) { b.giveUp(t, "n1") },
	}
	for _, confirmed := range []bool{false, true} {
		for name, report := range reports {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b, _, _ := stepped(t, statetest.Memory(t))
					r, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 2, Strategy: rollout.StrategySteps}, "ann")
					if err != nil {
						t.Fatal(err)
					}
					testkit.Step(time.Second)
					if confirmed {
						b.take(t, "n1")
						testkit.Step(time.Second)
					}
					report(t, b)
					testkit.Step(time.Second)
					if r = b.rollout(t, r.ID); r.Reason != "node n1: its worker crashed with revision 2" {
						t.Errorf("confirmed %v: %s: %q", confirmed, r.State, r.Reason)
					}
				})
			})
		}
	}
}
