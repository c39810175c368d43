package rollout_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// leak leaves the group with revision 3, which has lost two validators of revision 2.
func (w *world) leak() {
	w.pushHarmless()
	w.pass()
	w.refused = []guardedFile{{change: w.nextFile().change, open: 1 | 2}}
	w.accept()
	w.pass()
}

func (w *world) wantRollbackTo(when string, want binnacle.Revision) {
	w.t.Helper()
	if got, err := w.PlanRollback(def, 0); err != nil || got.To != want {
		w.t.Errorf("%s: got the rollback %+v, %v; want one to revision %d", when, got, err, want)
	}
}

func TestAWayBackExcusesOnlyDenials(t *testing.T) {
	unauthorized := response{http.StatusUnauthorized, reason.TokenMissing}
	for name, c := range map[string]struct {
		to    binnacle.Revision
		got   response
		holds bool
	}{
		"401":                     {2, unauthorized, true},
		"403 by a rule":           {2, response{http.StatusForbidden, reason.Denied}, true},
		"403 of a backend":        {2, response{http.StatusForbidden, reason.BackendStatus}, true},
		"404 of a backend":        {2, response{http.StatusNotFound, reason.BackendStatus}, false},
		"500 of a backend":        {2, response{http.StatusInternalServerError, reason.BackendStatus}, false},
		"401 with an older file":  {1, unauthorized, false},
		"503 without signing key": {2, response{http.StatusServiceUnavailable, reason.KeysUnavailable}, false},
	} {
		for _, asked := range []api.NewRollout{{Strategy: "all"}, {Strategy: "steps", Steps: []api.NewStep{{Nodes: 1, Bake: 15}, {Percent: 100}}}} {
			t.Run(name+"/"+asked.Strategy, func(t *testing.T) {
				trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
					w := newWorldWith(t, 1, traffic)
					w.leak()
					w.serve(1|2, guardedWith(c.got))
					asked.Revision, asked.SkipPreview = c.to, "a revert"
					ro, err := w.StartRollout(t.Context(), def, asked, "ann")
					w.must(err)
					for range 3 {
						w.poll(false)
						synctest.Wait()
						w.serve(1|2, guardedWith(c.got))
					}
					w.pass()
					w.pass()
					got := w.rollout(t, ro.ID)
					if isCompleted := got.State == api.RolloutCompleted; isCompleted != c.holds || !got.State.Ended() {
						t.Fatalf("the rollout is %s: %s", got.State, got.Reason)
					}
					w.pushHarmless()
					w.pass()
					served := got.From
					if c.holds {
						served = got.To
					}
					w.wantRollbackTo("after another push", served)
				})
			})
		}
	}
}

func TestARollbackFinishesAWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.leak()
		aborted := w.steps(t, 2)
		_, err := w.Abort(t.Context(), aborted.ID, "ann")
		w.must(err)
		if got := w.inState(api.RevisionDesired); !aborted.WayBack || got[0] != 3 {
			t.Fatalf("after the abort of %+v, the desired revision is %v; want 3", aborted, got)
		}
		w.steps(t, 2)
		w.wantRollbackTo("during the way back", 2)
		ro, err := w.Rollback(t.Context(), def, "ann")
		if err != nil || ro.To != 2 || ro.Strategy != "all" {
			t.Errorf("got %+v, %v; want revision 2 on all nodes", ro, err)
		}
		w.pass()
		w.wantRollbackTo("after it", 1)
	})
}

func TestAGroupWithTwoRevisionsUndoesOnlyASafeWayBack(t *testing.T) {
	for opened, want := range map[uint]binnacle.Revision{0: 2, 1: 0} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			second := guardedFile{change: 1, open: opened}
			w.refused = []guardedFile{second}
			w.accept()
			w.pass()
			w.rollOut(1, false)
			w.pass()
			if got, _ := w.PlanRollback(def, 0); got.To != want {
				t.Errorf("after a way back from %+v: got a rollback to %d; want %d", second, got.To, want)
			}
			if ro, _ := w.rollOut(2, true); ro.WayBack {
				t.Errorf("%+v is taken for a way back when it is pushed again", second)
			}
			w.pass()
			w.wantRollbackTo("after that push", 1)
		})
	}
}

func TestIncidentsDuringAWayBack(t *testing.T) {
	for got, want := range map[response]api.RolloutState{
		{http.StatusUnauthorized, reason.TokenMissing}:         api.RolloutRunning,
		{http.StatusForbidden, reason.BackendStatus}:           api.RolloutRunning,
		{http.StatusInternalServerError, reason.BackendStatus}: api.RolloutRollingBack,
	} {
		trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
			w := newWorldWith(t, 1, traffic)
			w.leak()
			ro := w.steps(t, 2) // Its canary does not confirm, so no gate runs.
			w.serve(1|2, guardedWith(got))
			in := api.Incident{Kind: api.IncidentFailing, Severity: api.Warning, Reason: string(got.reason), Revision: 2, Rollout: ro.ID}
			w.must(w.FailHarmful(t.Context(), []api.Incident{in}))
			if state := w.rollout(t, ro.ID).State; state != want {
				t.Errorf("with %+v: the rollout is %s; want %s", got, state, want)
			}
		})
	}
}

func TestAWayBackNeedsConsentToLoseAProtection(t *testing.T) {
	const validator = `"jwk_url": "https://keys.test"`
	for name, c := range map[string]struct {
		old, now     []byte
		needsConsent bool
	}{
		"a validator": {guardedFile{change: 1, open: 2}.bytes(), guardedFile{change: 2}.bytes(), true},
		"a role":      {guardedFile{change: 1}.bytes(), bytes.Replace(guardedFile{change: 2}.bytes(), []byte(validator), []byte(validator+`, "roles": ["admin"]`), 1), true},
		"nothing":     {guardedFile{change: 1}.bytes(), guardedFile{change: 2, open: 2}.bytes(), false},
	} {
		for _, isUnderWay := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", isUnderWay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 1)
					push := func(config []byte, asked api.NewRollout) (api.Rollout, error) {
						w.approved[parseGuardedFile(t, config)] = true
						created, err := w.CreateRevision(t.Context(), def, api.NewRevision{Config: config, ForRollout: true})
						w.must(err)
						asked.Revision = created.Number
						return w.StartRollout(t.Context(), def, asked, "ann")
					}
					_, err := push(c.old, api.NewRollout{SkipPreview: "to set up", Consent: true})
					w.must(err)
					w.pass()
					forward := *skipsPreview
					forward.Consent = true
					if isUnderWay {
						forward.Strategy = "steps"
					}
					_, err = push(c.now, forward)
					w.must(err)
					if !isUnderWay {
						w.pass()
					}

					if c.needsConsent {
						for _, asked := range []api.NewRollout{{}, *skipsPreview} {
							_, err := push(c.old, asked)
							if p, _ := errors.AsType[*api.Problem](err); p == nil || p.Type != api.ProblemWayBack {
								t.Fatalf("with %+v: got %v; want a demand for consent", asked, err)
							}
						}
						if got := w.inState(api.RevisionRolledBack); len(got) > 0 {
							t.Errorf("the refusal has marked %v as rolled back", got)
						}
						w.wantRollbackTo("after the refusal", 2)
					}
					if ro, err := push(c.old, api.NewRollout{Consent: c.needsConsent}); err != nil || !ro.WayBack {
						t.Errorf("got %+v, %v; want a way back without a preview", ro, err)
					}
				})
			})
		}
	}
}

func TestARollbackNeedsNoConsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.leak()
		w.rollOut(w.pushFile(guardedFile{change: 9}, true), false)
		w.approved[guardedFile{change: 9}] = true
		w.pass()
		if _, isStarted := w.rollOut(3, false); isStarted {
			t.Fatal("the leak has returned without consent")
		}
		if ro, err := w.Rollback(t.Context(), def, "ann"); err != nil || ro.To != 3 {
			t.Errorf("got %+v, %v; want a rollback to revision 3", ro, err)
		}
	})
}
