package rollout_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state/statetest"
)

func TestGateDoesNotPassOnAnOldVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tel, _ := stepped(t, statetest.Memory(t))
		id := b.steps(t, 2).ID
		for _, phase := range []struct {
			down    bool
			verdict api.VerdictResult
			state   api.StepState
		}{
			{false, api.VerdictPass, api.StepBaking},
			{true, api.VerdictInconclusive, api.StepBaking},
			{false, api.VerdictPass, api.StepPassed},
		} {
			tel.mu.Lock()
			tel.down = phase.down
			tel.mu.Unlock()
			b.live(t, 17*time.Second)
			if step := b.rollout(t, id).Steps[0]; step.State != phase.state || step.Verdict.Result != phase.verdict {
				t.Fatalf("got %s, %s: %s; want %+v", step.State, step.Verdict.Result, step.Verdict.Reason, phase)
			}
		}
	})
}
