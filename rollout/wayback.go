package rollout

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// A way back is a rollout of the content that a rollback would choose, as after a revert in git. It
// often closes a leak, so the clients that it refuses do not count against it. All other checks stay.

// isWayBackLocked reports whether a rollout of revision n that begins now is a way back.
func (m *memory) isWayBackLocked(g binnacle.Group, n binnacle.Revision, hasNodes bool) bool {
	plan, err := m.planRollbackLocked(g, 0, hasNodes)
	if err != nil {
		return false
	}
	asked, left, chosen := m.revisionLocked(g, n), m.revisionLocked(g, plan.From), m.revisionLocked(g, plan.To)
	if asked == nil || left == nil || chosen == nil {
		return false
	}
	return asked.SHA256 == chosen.SHA256 && asked.SHA256 != left.SHA256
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
