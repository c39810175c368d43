package rollout

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// A rollout without a strategy goes in steps, unless that would delay a repair, or a gate would have nothing to compare.

// idleAfter is the time without requests after which a group gets no steps.
const idleAfter = time.Hour

// checkRollout returns the record of what r asks for, with its strategy and its other defaults.
func (s *Service) checkRollout(ctx context.Context, g binnacle.Group, r api.NewRollout, author string) (rolloutRecord, error) {
	var why api.AtOnceReason
	if r.Strategy == "" && len(r.Steps) == 0 {
		why = s.whyAtOnce(ctx, g, r.Revision, r.WhenBusy == WhenBusyQueue)
	}
	switch {
	case why != "":
		r.Strategy = StrategyAll
	case r.Strategy == "":
		r.Strategy = StrategySteps
	}
	rec, err := s.controller.recordOf(g, r, author)
	rec.AtOnce = why
	return rec, err
}

// whyAtOnce returns why a rollout of revision n needs no steps, or "". queues says that it waits for those under way.
func (s *Service) whyAtOnce(ctx context.Context, g binnacle.Group, n binnacle.Revision, queues bool) api.AtOnceReason {
	alive, absent := len(s.fleet.alive(g)), len(s.fleet.absent(g))
	s.db.mu.Lock()
	waits := queues && (s.db.activeLocked(g) != nil || len(s.db.queuedLocked(g)) > 0)
	why := s.db.whyAtOnceLocked(g, n, alive+absent > 0)
	s.db.mu.Unlock()

	switch {
	case why != "" && !waits: // Otherwise the group will be in another state when it begins.
		return why
	case alive+absent == 0:
		return api.AtOnceNoNodes
	case alive > 0 && s.isIdle(ctx, g): // Nodes that are away may serve without a report.
		return api.AtOnceNoRequests
	}
	return ""
}

// whyAtOnceLocked returns the reasons that follow from what a group runs.
func (m *memory) whyAtOnceLocked(g binnacle.Group, n binnacle.Revision, hasNodes bool) api.AtOnceReason {
	grp := m.groupLocked(g)
	switch {
	case m.isRestoredChoiceLocked(g, n):
		return api.AtOnceRestore
	case grp.desired.Number == 0 && !grp.diverged():
		return api.AtOnceFirstRevision
	case m.isWayBackLocked(g, n, hasNodes):
		return api.AtOnceWayBack
	case grp.desired.Number == n && n != 0:
		return api.AtOnceUnchanged
	}
	return ""
}

// isRestoredChoiceLocked reports whether a group waits for a choice after a restore, and the backup or a node has revision n.
func (m *memory) isRestoredChoiceLocked(g binnacle.Group, n binnacle.Revision) bool {
	grp := m.groupLocked(g)
	if !grp.diverged() || n == 0 {
		return false
	}
	for _, node := range m.nodes {
		if node.group == g && grp.hasReturned(node) && node.order.Kept.Revision.Number == n {
			return true
		}
	}
	return n == grp.rec.Restore.Backup.Number
}

// isIdle reports whether a group is known to have had no requests lately.
func (s *Service) isIdle(ctx context.Context, g binnacle.Group) bool {
	if s.differ.telemetry == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, collapseTimeout)
	defer cancel()
	requests, err := measure.GroupRequests(ctx, s.differ.telemetry, g, now().Add(-idleAfter), now())
	if err != nil {
		s.log.Warn("could not read the traffic of a group, so its rollout goes in steps", "group", g, "err", err)
	}
	return err == nil && requests == 0
}
