package rollout

import (
	"math"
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
	// ServedAs is set if a restore has lost the rollout. It is the number under which nodes served To.
	ServedAs binnacle.Revision
}

// rollbackTarget returns the revision that a group goes back to: the newest that
// completed a rollout, is not the desired one, and neither failed nor was rolled
// back since. history is oldest first. 0 means that there is none.
func rollbackTarget(history []pastRollout, desired binnacle.Revision) binnacle.Revision {
	bad := map[binnacle.Revision]bool{desired: true, 0: true}
	// A rollback has also passed over the lost rollouts between itself and its target.
	passedUntil := map[binnacle.Revision]bool{}
	// A lost rollout to a lower number than the lost one before it was most likely a rollback.
	highest := binnacle.Revision(math.MaxUint64)
	for i, p := range slices.Backward(history) {
		delete(passedUntil, p.To)
		isLost := p.ServedAs != 0
		isPassed := isLost && (len(passedUntil) > 0 || p.ServedAs > highest)
		if p.Completed && !bad[p.To] && !isPassed {
			return p.To
		}
		if p.Rollback {
			bad[p.From], passedUntil[p.To] = true, true
		}
		if p.Failed {
			bad[p.To] = true
		}
		if isLost {
			highest = min(highest, p.ServedAs)
			markLeftBehind(history[:i], p.To, bad)
		} else {
			highest = math.MaxUint64 // Before another restore, the numbers were given out anew.
		}
	}
	return 0
}

// markLeftBehind takes a lost rollout to a revision that had completed before for a rollback. It adds
// the revisions in between to bad.
func markLeftBehind(earlier []pastRollout, to binnacle.Revision, bad map[binnacle.Revision]bool) {
	for i, p := range slices.Backward(earlier) {
		if p.Completed && p.To == to {
			for _, between := range earlier[i+1:] {
				bad[between.To] = true
			}
			return
		}
	}
}

// rollbackToLocked returns the revision that a rollback of a group leads to, or 0.
func (m *memory) rollbackToLocked(g binnacle.Group) binnacle.Revision {
	if to := m.earlierLocked(g); to != 0 {
		return to
	}
	return m.safeOriginLocked(g)
}

// earlierLocked is the rollbackTarget of a group. A revision that no node has served comes last.
func (m *memory) earlierLocked(g binnacle.Group) binnacle.Revision {
	desired := m.groupLocked(g).desired.Number
	if to := rollbackTarget(m.historyLocked(g, false), desired); to != 0 {
		return to
	}
	return rollbackTarget(m.historyLocked(g, true), desired)
}

// historyLocked returns the rollouts of a group, and among them those that a restore has lost.
func (m *memory) historyLocked(g binnacle.Group, withUnproven bool) (history []pastRollout) {
	returned := m.returnedLocked(g)
	var lastCompleted binnacle.Revision
	addReturned := func() {
		rev := returned[0]
		returned = returned[1:]
		if rev.Number != lastCompleted { // Otherwise the backup knows how it came to be served.
			history = append(history, pastRollout{To: rev.Number, Completed: true, ServedAs: rev.Served.Number})
			lastCompleted = rev.Number
		}
	}
	for _, r := range m.rollouts {
		rec := &r.rec
		if rec.Group != g || rec.Strategy == StrategyRestart {
			continue
		}
		for len(returned) > 0 && returned[0].Served.precedes(r) {
			addReturned()
		}
		isItsOrder := len(returned) > 0 && returned[0].Number == rec.To && returned[0].Served.Since.Equal(rec.Started)
		if isItsOrder && rec.State != api.RolloutCompleted && rec.State != api.RolloutSuperseded {
			returned = returned[1:] // The rollout has failed, was aborted, or has yet to end.
		}
		isCompleted := rec.State == api.RolloutCompleted && (withUnproven || !rec.isUnproven())
		history = append(history, pastRollout{From: rec.From, To: rec.To, Completed: isCompleted, Failed: rec.State == api.RolloutFailed, Rollback: m.rollsBackLocked(r)})
		if isCompleted {
			lastCompleted = rec.To
		}
	}
	for len(returned) > 0 {
		addReturned()
	}
	return history
}

func (s *servedRecord) precedes(r *rollout) bool {
	return r.number >= s.Before || r.rec.Started.After(s.Since)
}

// returnedLocked returns the revisions that nodes have returned, in the order in which they were served.
// While nodes keep them, it leaves out those that came after the group's revision.
func (m *memory) returnedLocked(g binnacle.Group) (returned []*storedRevision) {
	grp := m.groupLocked(g)
	for _, rev := range grp.revisions {
		if rev.Served == nil {
			continue
		}
		if isAhead := grp.diverged() && rev.Served.Since.After(grp.desired.Since); !isAhead {
			returned = append(returned, rev)
		}
	}
	slices.SortFunc(returned, func(a, b *storedRevision) int { return a.Served.Since.Compare(b.Served.Since) })
	return returned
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
		proves := r.rec.State == api.RolloutCompleted && r.rec.Strategy != StrategyRestart && !r.rec.isUnproven() && unproven[g][r.rec.To]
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
