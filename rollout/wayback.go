package rollout

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// A way back is a rollout of the content that a rollback would choose, as after a revert in git. It
// often closes a leak, so the clients that it refuses do not count against it. All other checks stay.
// It can also be an old job that runs again, so it needs consent to lose a protection of any revision that it leaves.

// isWayBackLocked reports whether a rollout of revision n that begins now is a way back.
func (m *memory) isWayBackLocked(g binnacle.Group, n binnacle.Revision, hasNodes bool) bool {
	plan, err := m.planRollbackLocked(g, 0, hasNodes)
	goesForward := plan.Aborts == "" && m.earlierLocked(g) == 0
	if err != nil || goesForward {
		return false
	}
	asked, left, chosen := m.revisionLocked(g, n), m.revisionLocked(g, plan.From), m.revisionLocked(g, plan.To)
	if asked == nil || left == nil || chosen == nil {
		return false
	}
	return asked.SHA256 == chosen.SHA256 && asked.SHA256 != left.SHA256
}

// safeOriginOf returns the SafeOrigin of a rollout of revision n, whose content is config. The caller
// holds db.writeMu.
func (s *Service) safeOriginOf(ctx context.Context, g binnacle.Group, n binnacle.Revision, config []byte) binnacle.Revision {
	s.db.mu.Lock()
	isWayBack, origin := s.db.isWayBackLocked(g, n, false), s.db.groupLocked(g).desired.Number
	s.db.mu.Unlock()
	if !isWayBack {
		return 0
	}
	_, left, err := s.revisions.read(ctx, g, origin)
	if err != nil || slices.ContainsFunc(configdiff.Of(config, left).Effects(), findings.IsLoss) {
		return 0
	}
	return origin
}

// leftByLocked returns the revisions that a rollout of the content with this hash takes from a group: the one that it
// runs, and those on their way. It returns none if the group is heading for that content already.
func (m *memory) leftByLocked(g binnacle.Group, sha string) []binnacle.Revision {
	hasContent := func(n binnacle.Revision) bool {
		rev := m.revisionLocked(g, n)
		return rev != nil && rev.SHA256 == sha
	}
	if hasContent(m.acceptedLocked(g)) {
		return nil
	}
	left := []binnacle.Revision{m.groupLocked(g).desired.Number}
	for _, r := range m.rollouts {
		if r.bringsRevisionTo(g) && !slices.Contains(left, r.rec.To) {
			left = append(left, r.rec.To)
		}
	}
	return slices.DeleteFunc(left, func(n binnacle.Revision) bool { return n == 0 || hasContent(n) })
}

// safeOriginLocked returns the revision that a way back has left for the group's present one, if that is
// safe and has completed a rollout. A group that has no earlier revision can still undo the way back then.
func (m *memory) safeOriginLocked(g binnacle.Group) binnacle.Revision {
	r := m.rolloutLocked(rolloutID(m.groupLocked(g).desired.Order))
	if r == nil || !r.rec.WayBack || r.rec.From != r.rec.SafeOrigin || r.rec.From == r.rec.To {
		return 0
	}
	left := m.revisionLocked(g, r.rec.From)
	if left == nil {
		return 0
	}
	origin := m.rolloutByOrderLocked(g, desiredRecord{RevisionRef: left.RevisionRef, Order: r.rec.Before})
	if origin == nil || origin.rec.State != api.RolloutCompleted {
		return 0
	}
	return r.rec.From
}

// intentOf returns the effects that do not count against a rollout.
func intentOf(ro api.Rollout) measure.Intent {
	if ro.WayBack {
		return append(slices.Clone(ro.Expect), measure.Denials)
	}
	return ro.Expect
}

// rollsBackLocked reports whether the revision From of r counts as rolled back. That of a way back
// does not if the group has returned to it.
func (m *memory) rollsBackLocked(r *rollout) bool {
	rec := &r.rec
	switch {
	case rec.Rollback:
		return true
	case !rec.WayBack || rec.From == rec.To:
		return false
	case rec.State == api.RolloutFailed: // After a node's refusal, the group keeps the order.
		isNext := func(later *rollout) bool { return later.rec.Before == r.number }
		return m.groupLocked(rec.Group).desired.Order == r.number || slices.ContainsFunc(m.rollouts, isNext)
	}
	return rec.State != api.RolloutAborted && rec.State != api.RolloutRollingBack
}
