package rollout_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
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

// hookedTelemetry calls a function during the next query.
type hookedTelemetry struct {
	*fakeTelemetry
	hooks chan func()
}

func (h hookedTelemetry) Query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	select {
	case hook := <-h.hooks:
		hook()
	default:
	}
	return h.fakeTelemetry.Query(ctx, expr, at)
}

// TestAbortWhileAnotherGateRuns: a rollout can lose its gate while it waits for its
// turn to be evaluated.
func TestAbortWhileAnotherGateRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel := hookedTelemetry{newFakeTelemetry(), make(chan func(), 1)}
		b := open(t, statetest.Memory(t), nil, func(o *rollout.Options) { o.Telemetry = tel })
		b.run(t)
		var ids []string
		for _, g := range []binnacle.Group{"a", "b"} {
			node := binnacle.NodeID(g)
			b.fleet.set(g, node)
			b.push(t, g, 1)
			r, err := b.StartRollout(t.Context(), g, api.NewRollout{Revision: 1, Strategy: rollout.StrategySteps}, "ann")
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, r.ID)
			testkit.Step(time.Second)
			b.apply(t, node, g)
		}
		testkit.Step(time.Second)
		tel.hooks <- func() {
			if _, err := b.Abort(t.Context(), ids[1], "ann"); err != nil {
				t.Error(err)
			}
		}
		testkit.Step(5 * time.Second)
		if first, second := b.rollout(t, ids[0]).State, b.rollout(t, ids[1]).State; first != api.RolloutRunning || second != api.RolloutAborted {
			t.Errorf("got %s and %s; want running and aborted", first, second)
		}
	})
}
