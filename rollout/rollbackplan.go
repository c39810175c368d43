package rollout

import (
	"cmp"
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// readTargetWithin bounds the reading of a rollback's target, which may have to come from another manager.
const readTargetWithin = 5 * time.Second

// PlanRollback returns what [Service.RollbackFrom] would do now, or its error. It changes nothing.
func (s *Service) PlanRollback(g binnacle.Group, from binnacle.Revision) (api.RollbackPlan, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.RollbackPlan{}, err
	}
	alive := s.fleet.alive(g)
	hasNodes := len(alive)+len(s.fleet.absent(g)) > 0
	s.db.mu.Lock()
	plan, err := s.db.planRollbackLocked(g, from, hasNodes)
	if err == nil && plan.Follows == "" {
		to := cmp.Or(plan.To, s.db.lastPushLocked(g))
		lost := s.db.lostByLocked(g, to, currentMove{endangered: s.db.unfinishedWorkLocked(g)})
		if named := s.db.nameLocked(g, lost, ""); len(named) > 0 {
			plan.LeftOut = &named
		}
		if undone := s.db.undoneByRollbackLocked(plan, ""); len(undone) > 0 && plan.Aborts == "" {
			plan.Undoes = &undone
		}
	}
	s.db.mu.Unlock()
	if err != nil || plan.To == 0 {
		return plan, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), readTargetWithin)
	defer cancel()
	if plan.LeftOut != nil {
		s.differ.noteLosses(ctx, g, *plan.LeftOut)
	}
	_, target, _ := s.revisions.read(ctx, g, plan.To) // Without its text, the plan has only what nodes have tried.

	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	if refusals := s.db.refusalsLocked(plan, target, alive); len(refusals) > 0 {
		plan.Refusals = &refusals
	}
	return plan, nil
}

// planRollbackLocked decides what a rollback does. from is the revision to leave, or 0 for any.
func (m *memory) planRollbackLocked(g binnacle.Group, from binnacle.Revision, hasNodes bool) (api.RollbackPlan, error) {
	plan := api.RollbackPlan{Group: g, From: m.groupLocked(g).desired.Number, To: m.rollbackToLocked(g)}
	// During a rollout in steps, the group has not left its revision yet.
	if r := m.activeLocked(g); r != nil && r.rec.Strategy == StrategySteps {
		switch {
		case r.rec.Rollback: // Aborting it would bring the bad revision back.
			plan.To, plan.Follows = r.rec.To, r.rec.ID
		case r.rec.State == api.RolloutRollingBack:
			return api.RollbackPlan{}, conflict("rollout %s has failed, and is taking group %s back to revision %d already: nothing more was rolled back", r.rec.ID, g, r.rec.From)
		case m.rollsBackLocked(r): // So would aborting a way back. The rollback finishes it at once.
			plan.To = r.rec.To
		default:
			plan.From, plan.To, plan.Aborts = r.rec.To, r.rec.From, r.rec.ID
		}
	}
	switch {
	case from != 0 && from != plan.From:
		return api.RollbackPlan{}, conflict("group %s is on revision %d, not on %d%s: nothing was rolled back", g, plan.From, from, m.sinceLocked(g))
	case plan.Follows != "" || plan.Aborts != "":
	case hasNodes && m.awaitsReturnsLocked(g):
		return api.RollbackPlan{}, conflict("the manager was restored, and does not know yet what the nodes of group %s serve: try again when they have reconnected, or start a rollout to the revision you want", g)
	case plan.To == 0:
		return api.RollbackPlan{}, conflict("group %s has no earlier revision that completed a rollout: start a rollout to the revision you want", g)
	}
	return plan, nil
}
