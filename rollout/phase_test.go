package rollout_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

func phasesOf(r api.Rollout) string {
	return fmt.Sprint(r.Phase, " ", r.Steps[0].Phase, " ", r.Steps[len(r.Steps)-1].Phase)
}

func TestPhasesAndAutomaticRollbacks(t *testing.T) {
	type scene struct {
		*bench
		tel *fakeTelemetry
	}
	bake := func(t *testing.T, s scene) api.Rollout {
		r := s.steps(t, 2)
		s.live(t, 3*time.Second)
		return r
	}
	crash := func(after time.Duration) func(*testing.T, scene) api.Rollout {
		return func(t *testing.T, s scene) api.Rollout {
			r := s.start(t, def, 2)
			s.take(t, five...)
			s.live(t, after)
			s.giveUp(t, "n1")
			testkit.Step(2 * time.Second)
			return r
		}
	}
	const rolledBack = "default r2: 2 to 1"
	for name, tt := range map[string]struct {
		play              func(*testing.T, scene) api.Rollout
		phases, rollbacks string
	}{
		"a bake": {bake, "running baking waiting", ""},
		"an abort": {func(t *testing.T, s scene) api.Rollout {
			r, err := s.Abort(t.Context(), bake(t, s).ID, "bob")
			if err != nil || r.Steps[0].Phase != api.StepPhaseAborted || r.Steps[0].State != api.StepBaking {
				t.Errorf("Abort: got %+v, %v; want the phase aborted beside the former state", r.Steps, err)
			}
			return r
		}, "aborted aborted skipped", ""},
		"a newer rollout": {func(t *testing.T, s scene) api.Rollout {
			r := bake(t, s)
			s.push(t, def, 3)
			s.start(t, def, 3)
			return r
		}, "superseded superseded skipped", ""},
		"thin traffic": {func(t *testing.T, s scene) api.Rollout {
			s.tel.set(2, 0.5, 0)
			r := s.steps(t, 2)
			s.live(t, 90*time.Second)
			return r
		}, "asking asking waiting", ""},
		"a failed gate": {func(t *testing.T, s scene) api.Rollout {
			s.tel.set(2, 45, 5)
			r := s.steps(t, 2)
			s.live(t, 20*time.Second)
			return r
		}, "averted failed skipped", rolledBack},
		"a canary that stays": {func(t *testing.T, s scene) api.Rollout {
			s.tel.set(2, 45, 5)
			r := bake(t, s)
			testkit.Step(15 * time.Minute)
			return r
		}, "failed failed skipped", rolledBack},
		"a crash in a rollout to all": {crash(0), "", rolledBack},
		"a crash after its end":       {crash(3 * time.Minute), "", rolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var rollbacks []string
				b, tel, _ := stepped(t, statetest.Memory(t), func(o *rollout.Options) {
					o.RolledBack = func(r rollout.AutomaticRollback) {
						mu.Lock()
						defer mu.Unlock()
						rollbacks = append(rollbacks, fmt.Sprintf("%s %s: %d to %d", r.Group, r.Rollout, r.From, r.To))
					}
				})
				r := b.rollout(t, tt.play(t, scene{b, tel}).ID)
				if tt.phases != "" && phasesOf(r) != tt.phases {
					t.Errorf("got the phases %q; want %q", phasesOf(r), tt.phases)
				}
				all, err := b.Rollouts(t.Context())
				if err != nil || !slices.ContainsFunc(all, func(listed api.Rollout) bool { return listed.ID == r.ID && listed.Phase == r.Phase }) {
					t.Errorf("the list has %+v, %v; want the phase %s", all, err, r.Phase)
				}
				mu.Lock()
				defer mu.Unlock()
				if got := strings.Join(rollbacks, "; "); got != tt.rollbacks {
					t.Errorf("got the rollbacks %q; want %q", got, tt.rollbacks)
				}
			})
		})
	}
}
