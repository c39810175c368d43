package rollout

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// Pause suspends a rollout until Resume. What nodes were given stays, and a gate that
// fails still rolls back.
func (s *Service) Pause(ctx context.Context, id, actor string) (api.Rollout, error) {
	return s.steer(ctx, id, "paused", events.RolloutPaused, actor, func(rec *rolloutRecord) error {
		if rec.State != api.RolloutRunning || rec.Strategy == StrategyAll {
			return conflict("rollout %s is %s, with strategy %q: only a running one in steps, or a restart, can be paused", id, rec.State, rec.Strategy)
		}
		rec.State, rec.Reason = api.RolloutPaused, "paused by "+actor
		return nil
	})
}

// Resume lets a paused rollout go on.
func (s *Service) Resume(ctx context.Context, id, actor string) (api.Rollout, error) {
	return s.steer(ctx, id, "resumed", events.RolloutResumed, actor, func(rec *rolloutRecord) error {
		if rec.State != api.RolloutPaused {
			return conflict("rollout %s is %s, and not paused", id, rec.State)
		}
		rec.State, rec.Reason = api.RolloutRunning, ""
		return nil
	})
}

// Promote lets the step under way pass without its gate, as soon as its nodes
// have confirmed. A gate that has failed cannot be passed so.
func (s *Service) Promote(ctx context.Context, id, actor string) (api.Rollout, error) {
	return s.steer(ctx, id, "promoted", events.RolloutPromoted, actor, func(rec *rolloutRecord) error {
		if rec.Strategy != StrategySteps || rec.State != api.RolloutRunning && rec.State != api.RolloutPaused {
			return conflict("rollout %s is %s, with strategy %q: only one in steps that is under way can be promoted", id, rec.State, rec.Strategy)
		}
		rec.Steps[rec.Step].PromotedBy = actor
		if rec.State == api.RolloutPaused {
			rec.State, rec.Reason = api.RolloutRunning, ""
		}
		return nil
	})
}

// steer applies an operator's command to a rollout. edit refuses before it changes
// anything.
func (s *Service) steer(ctx context.Context, id, what, kind, actor string, edit func(*rolloutRecord) error) (out api.Rollout, err error) {
	s.changes.Lock()
	defer s.changes.Unlock()
	err = s.commit(ctx, "rollout "+id, func(c *change) error {
		r := s.rolloutLocked(id)
		if r == nil {
			return s.noRolloutLocked(id)
		}
		try := r.rec.clone()
		if err := edit(&try); err != nil {
			return err
		}
		out = c.editRollout(r, func(rec *rolloutRecord) { _ = edit(rec) }) // nobody else changes the state meanwhile
		c.record(kind, out, actor, what+" by "+actor)
		return nil
	})
	return out, err
}
