package rollout

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// pastRollout summarizes an earlier rollout for choosing a rollback target.
type pastRollout struct {
	From, To  binnacle.Revision
	Completed bool
	Failed    bool
	Rollback  bool
}

// rollbackTarget returns the revision that a group goes back to: the newest that
// completed a rollout, is not the desired one, and neither failed nor was rolled
// back since. history is oldest first. 0 means that there is none.
func rollbackTarget(history []pastRollout, desired binnacle.Revision) binnacle.Revision {
	bad := map[binnacle.Revision]bool{desired: true, 0: true}
	for _, p := range slices.Backward(history) {
		if p.Completed && !bad[p.To] {
			return p.To
		}
		if p.Rollback {
			bad[p.From] = true
		}
		if p.Failed {
			bad[p.To] = true
		}
	}
	return 0
}

// rollbackToLocked is the rollbackTarget of a group.
func (m *memory) rollbackToLocked(g binnacle.Group) binnacle.Revision {
	var history []pastRollout
	for _, r := range m.rollouts {
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart {
			history = append(history, pastRollout{r.rec.From, r.rec.To, r.rec.State == api.RolloutCompleted, r.rec.State == api.RolloutFailed, r.rec.Rollback})
		}
	}
	return rollbackTarget(history, m.groupLocked(g).desired.Number)
}

// neededRolloutsLocked returns the rollouts that groups need for their rollbacks, however many
// others follow: the newest of each group, and those that proved its revision and the one before.
func (m *memory) neededRolloutsLocked() map[*rollout]bool {
	needed := make(map[*rollout]bool)
	seen := make(map[binnacle.Group]int)
	unproven := make(map[binnacle.Group]map[binnacle.Revision]bool)
	for _, r := range slices.Backward(m.rollouts) {
		g := r.rec.Group
		if seen[g]++; seen[g] == 1 {
			unproven[g] = map[binnacle.Revision]bool{m.groupLocked(g).desired.Number: true, m.rollbackToLocked(g): true}
		}
		proves := r.rec.State == api.RolloutCompleted && r.rec.Strategy != StrategyRestart && unproven[g][r.rec.To]
		if proves {
			delete(unproven[g], r.rec.To)
		}
		needed[r] = proves || seen[g] <= keepOfGroup
	}
	return needed
}

// originLocked returns the group's desired state if the rollout is rolled back.
func (m *memory) originLocked(r *rollout) (desiredRecord, error) {
	desired := desiredRecord{Since: now(), Order: r.rec.Before} // their own file
	if r.rec.From > 0 {
		rev := m.revisionLocked(r.rec.Group, r.rec.From)
		if rev == nil {
			return desired, conflict("rollout %s started from revision %d, which is no longer stored: roll out another revision instead", rolloutID(r.number), r.rec.From)
		}
		desired.RevisionRef, desired.Signature = rev.RevisionRef, rev.Signature
	}
	return desired, nil
}

// previousLocked returns the revision that the group ran before the rollout's target. It
// skips rollouts that did not change the revision.
func (m *memory) previousLocked(r *rollout) (desiredRecord, error) {
	for r.rec.From == r.rec.To {
		older := m.rolloutLocked(rolloutID(r.rec.Before))
		if older == nil || older.number >= r.number {
			break
		}
		r = older
	}
	return m.originLocked(r)
}
