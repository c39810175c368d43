package rollout

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// view returns a copy of a rollout as callers see it, with the phases that no record stores.
func (r rolloutRecord) view() api.Rollout {
	out := r.clone().Rollout
	out.Phase = phaseOf(&out)
	out.Unreached = out.Unreached && out.State == api.RolloutRunning && len(out.Confirmed) == 0
	for i, s := range out.Steps {
		out.Steps[i].Phase = stepPhaseOf(s.State, out.State)
	}
	return out
}

func phaseOf(r *api.Rollout) api.RolloutPhase {
	asks := r.State == api.RolloutRunning && r.Step < len(r.Steps) && r.Steps[r.Step].State == api.StepAsking
	isStopped := r.State == api.RolloutFailed && strings.HasPrefix(r.Reason, api.GateFailed)
	stays := func(id binnacle.NodeID) bool { return !slices.Contains(r.Returned, id) }
	switch {
	case asks:
		return api.RolloutPhaseAsking
	case isStopped && len(r.Returned) > 0 && !slices.ContainsFunc(r.Confirmed, stays):
		return api.RolloutPhaseAverted
	}
	return api.RolloutPhase(r.State)
}

func stepPhaseOf(step api.StepState, rollout api.RolloutState) api.StepPhase {
	goesOn := !rollout.Ended() && rollout != api.RolloutRollingBack
	switch {
	case goesOn, step == api.StepPassed, step == api.StepFailed:
		return api.StepPhase(step)
	case step == api.StepWaiting:
		return api.StepPhaseSkipped
	case rollout == api.RolloutAborted:
		return api.StepPhaseAborted
	case rollout == api.RolloutSuperseded:
		return api.StepPhaseSuperseded
	}
	return api.StepPhaseFailed
}
