package rollout

import (
	"cmp"
	"context"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// StartRollout starts a rollout of a revision to group g. When it returns, the rollout
// is durable and the nodes' polls have been woken. If the active rollout has the same
// revision and strategy, it is returned instead. Any other is superseded or waited for,
// according to r.WhenBusy. A revision that lacks a required preview or consent is set aside.
func (s *Service) StartRollout(ctx context.Context, g binnacle.Group, r api.NewRollout, author string) (api.Rollout, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.Rollout{}, err
	}
	rec, err := s.checkRollout(ctx, g, r, author)
	if err != nil {
		return api.Rollout{}, err
	}
	rev, config, err := s.revisions.read(ctx, g, r.Revision)
	if err != nil {
		return api.Rollout{}, err
	}
	if err := s.db.checkReplaced(g, r); err != nil { // before a refusal can set the revision aside
		return api.Rollout{}, err
	}
	rec.PreviewWaived, err = s.previewer.checkRequired(ctx, s.differ, rev, config, r)
	if isConflict(err) {
		return api.Rollout{}, cmp.Or(s.setAside(context.WithoutCancel(ctx), g, rev.Number, harmOf(err)), err)
	}
	if err != nil {
		return api.Rollout{}, err
	}
	rec.Undoes = s.revisions.undoneBy(ctx, g, rev.Number, config, author)
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	if err := s.db.checkReplaced(g, r); err != nil {
		return api.Rollout{}, err
	}
	if err := s.revisions.takeUp(ctx, rec); err != nil {
		return api.Rollout{}, err
	}
	rec.SafeOrigin = s.safeOriginOf(ctx, g, rev.Number, config)
	started, err := s.controller.submit(ctx, rec, r.WhenBusy == WhenBusyQueue)
	return s.differ.withLeftOut(ctx, started, err)
}

// RestartGroup restarts the nodes of a group one after the other. It waits for the
// group's active and queued rollouts.
func (s *Service) RestartGroup(ctx context.Context, g binnacle.Group, author string) (api.Rollout, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.Rollout{}, err
	}
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.controller.submit(ctx, rolloutRecord{Rollout: api.Rollout{Group: g, Strategy: StrategyRestart, Author: author}}, true)
}

// Rollback moves group g back to the newest revision that completed a rollout
// and neither failed nor was rolled back since. A rollout in steps that is under way is aborted
// instead, because the group has not left its revision yet. If that rollout is a way back, it is finished at once.
func (s *Service) Rollback(ctx context.Context, g binnacle.Group, author string) (api.Rollout, error) {
	return s.RollbackFrom(ctx, g, 0, author)
}

// RollbackFrom is Rollback for a caller that names the revision to leave. It fails if the group has
// moved on. 0 stands for any revision.
func (s *Service) RollbackFrom(ctx context.Context, g binnacle.Group, from binnacle.Revision, author string) (api.Rollout, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.Rollout{}, err
	}
	hasNodes := len(s.fleet.alive(g))+len(s.fleet.absent(g)) > 0
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	if err := s.controller.noteLateProofs(ctx); err != nil {
		return api.Rollout{}, err
	}
	s.db.mu.Lock()
	plan, err := s.db.planRollbackLocked(g, from, hasNodes)
	undone := s.db.undoneByRollbackLocked(plan, author)
	var followed api.Rollout
	if plan.Follows != "" {
		followed = s.db.rolloutLocked(plan.Follows).rec.view()
	}
	s.db.mu.Unlock()
	switch {
	case err != nil || plan.Follows != "":
		return followed, err
	case plan.Aborts != "":
		return s.abort(ctx, plan.Aborts, author)
	}
	rec := rolloutRecord{Rollout: api.Rollout{Group: g, To: plan.To, Strategy: StrategyAll, Author: author, Undoes: undone}, Rollback: true}
	started, err := s.controller.submit(ctx, rec, false)
	return s.differ.withLeftOut(ctx, started, err)
}

// Abort ends a rollout that is under way and returns the group to its previous revision.
// A queued one just ends.
func (s *Service) Abort(ctx context.Context, id, actor string) (api.Rollout, error) {
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.abort(ctx, id, actor)
}

// abort implements Abort. The caller holds db.writeMu.
func (s *Service) abort(ctx context.Context, id, actor string) (out api.Rollout, err error) {
	err = s.db.commit(ctx, "rollout "+id, func(c *change) error {
		r := c.rolloutLocked(id)
		switch {
		case r == nil:
			return c.noRolloutLocked(id)
		case r.rec.State.Ended() || r.rec.State == api.RolloutRollingBack:
			return conflict("rollout %s is %s and cannot be aborted: use a rollback", id, r.rec.State)
		case r.rec.State == api.RolloutQueued:
			out = c.editRollout(r, func(rec *rolloutRecord) {
				rec.State, rec.Ended, rec.Reason = api.RolloutAborted, now(), "aborted by "+actor+" before it began"
			})
			return nil
		}
		desired, err := c.originLocked(r)
		if err != nil {
			return err
		}
		c.setGroup(r.rec.Group, desired, stepsRecord{})
		c.endNodeRestart(r.rec.Restart)
		out = c.editRollout(r, func(rec *rolloutRecord) {
			rec.State, rec.Ended, rec.Gate = api.RolloutAborted, desired.Since, nil
			rec.Reason = fmt.Sprintf("aborted by %s; the group rolls back to revision %d", actor, rec.From)
			isAsking := len(rec.Steps) > 0 && rec.Steps[rec.Step].State == api.StepAsking
			if isAsking && rec.Steps[rec.Step].Verdict != nil {
				rec.Reason += "; its gate lacked evidence: " + rec.Steps[rec.Step].Verdict.Reason
			}
			if rec.Strategy == StrategyRestart {
				rec.Reason = "aborted by " + actor
			}
		})
		c.record(events.RolloutAborted, out, actor, out.Reason)
		return nil
	})
	return s.differ.withLeftOut(ctx, out, err)
}

// Pause suspends a rollout until Resume. Nodes keep their revisions, and a gate that
// fails still rolls back.
func (s *Service) Pause(ctx context.Context, id, actor string) (api.Rollout, error) {
	return s.applyCommand(ctx, id, "paused", events.RolloutPaused, actor, func(rec *rolloutRecord) error {
		if rec.State != api.RolloutRunning || rec.Strategy == StrategyAll {
			return conflict("rollout %s is %s, with strategy %q: only a running stepped rollout or a restart can be paused", id, rec.State, rec.Strategy)
		}
		rec.State, rec.Reason = api.RolloutPaused, "paused by "+actor
		return nil
	})
}

// Resume lets a paused rollout go on.
func (s *Service) Resume(ctx context.Context, id, actor string) (api.Rollout, error) {
	return s.applyCommand(ctx, id, "resumed", events.RolloutResumed, actor, func(rec *rolloutRecord) error {
		if rec.State != api.RolloutPaused {
			return conflict("rollout %s is %s, not paused", id, rec.State)
		}
		rec.State, rec.Reason = api.RolloutRunning, ""
		return nil
	})
}

// Promote lets the step under way pass without its gate, as soon as its nodes have
// confirmed. It cannot override a failed gate. It fails unless that step is the given one,
// counted from 1. 0 stands for any step.
func (s *Service) Promote(ctx context.Context, id string, step int, actor string) (api.Rollout, error) {
	return s.applyCommand(ctx, id, "promoted", events.RolloutPromoted, actor, func(rec *rolloutRecord) error {
		if rec.Strategy != StrategySteps || rec.State != api.RolloutRunning && rec.State != api.RolloutPaused {
			return conflict("rollout %s is %s, with strategy %q: only a stepped rollout in progress can be promoted", id, rec.State, rec.Strategy)
		}
		if err := checkStep(rec, step); err != nil {
			return err
		}
		rec.Steps[rec.Step].PromotedBy = cmp.Or(rec.Steps[rec.Step].PromotedBy, actor)
		if rec.State == api.RolloutPaused {
			rec.State, rec.Reason = api.RolloutRunning, ""
		}
		return nil
	})
}

// applyCommand applies an operator's command to a rollout. If edit returns an error,
// nothing changes.
func (s *Service) applyCommand(ctx context.Context, id, what, kind, actor string, edit func(*rolloutRecord) error) (out api.Rollout, err error) {
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	err = s.db.commit(ctx, "rollout "+id, func(c *change) error {
		r := c.rolloutLocked(id)
		if r == nil {
			return c.noRolloutLocked(id)
		}
		try := r.rec.clone()
		if err := edit(&try); err != nil {
			return err
		}
		out = c.editRollout(r, func(rec *rolloutRecord) { _ = edit(rec) }) // it succeeded on the copy
		c.record(kind, out, actor, what+" by "+actor)
		return nil
	})
	return out, err
}

// Rollouts returns all rollouts kept, newest last.
func (s *Service) Rollouts(ctx context.Context) ([]api.Rollout, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	out := make([]api.Rollout, 0, len(s.db.rollouts))
	for _, r := range s.db.rollouts {
		out = append(out, r.rec.view())
	}
	return out, nil
}

// Running returns the rollouts that are under way or queued, newest last.
func (s *Service) Running() []api.Rollout {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	out := []api.Rollout{}
	for _, r := range s.db.rollouts {
		if !r.rec.State.Ended() {
			out = append(out, r.rec.view())
		}
	}
	return out
}

// Rollout returns one rollout. If it does not exist, the error is an *api.Problem.
func (s *Service) Rollout(ctx context.Context, id string) (api.Rollout, error) {
	if err := ctx.Err(); err != nil {
		return api.Rollout{}, err
	}
	s.db.mu.Lock()
	r := s.db.rolloutLocked(id)
	if r == nil {
		defer s.db.mu.Unlock()
		return api.Rollout{}, s.db.noRolloutLocked(id)
	}
	ro := s.db.withLeftOutLocked(r.rec.view())
	s.db.mu.Unlock()
	s.differ.nameLockouts(ctx, &ro)
	return ro, nil
}
