package rollout

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// A rollout undoes a live change if its revision is older, or is a file that still has what the change replaced. It names
// the changes of others, and the group lists them like drafts that are left out.

// PlanRollout returns what a rollout of revision n by caller would do now. It changes nothing.
func (s *Service) PlanRollout(ctx context.Context, g binnacle.Group, n binnacle.Revision, caller string) (api.RolloutPlan, error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return api.RolloutPlan{}, err
	}
	_, config, err := s.revisions.read(ctx, g, n)
	if err != nil {
		return api.RolloutPlan{}, err
	}
	s.db.mu.Lock()
	plan := api.RolloutPlan{Group: g, From: s.db.acceptedLocked(g), To: n}
	plan.LeftOut = s.db.nameLocked(g, s.db.leftOutByRolloutLocked(g, n), caller)
	s.db.mu.Unlock()

	s.differ.noteLosses(ctx, g, plan.LeftOut)
	plan.AtOnce = s.whyAtOnce(ctx, g, n, false)
	plan.Undoes = s.revisions.undoneBy(ctx, g, n, config, caller)
	return plan, nil
}

// leftOutByRolloutLocked returns the drafts that a rollout of revision n would leave out.
func (m *memory) leftOutByRolloutLocked(g binnacle.Group, n binnacle.Revision) []draftRef {
	rev := m.revisionLocked(g, n)
	rec := rolloutRecord{Rollout: api.Rollout{Group: g, From: m.groupLocked(g).desired.Number, To: n}}
	if rev == nil || rev.Aside == nil && m.keepsEditsLocked(rec) {
		return nil
	}
	return m.lostByLocked(g, n, currentMove{endangered: m.unfinishedWorkLocked(g)})
}

// ancestorsLocked returns revision top and those before it, newest first, down to one for which isKnown holds. That one is
// not among them, and neither is a group's first revision.
func (m *memory) ancestorsLocked(g binnacle.Group, top binnacle.Revision, isKnown func(*storedRevision) bool) (chain []*storedRevision) {
	rev := m.revisionLocked(g, top)
	for rev != nil && !isKnown(rev) && rev.Parent != 0 && rev.Parent < rev.Number && len(chain) < maxCompared {
		chain = append(chain, rev)
		rev = m.revisionLocked(g, rev.Parent)
	}
	return chain
}

func liveChangeOf(rev *storedRevision) api.LeftOutDraft {
	return api.LeftOutDraft{Revision: rev.Number, Base: rev.Parent, Author: rev.Author, Message: rev.Message, Live: true}
}

// undoneByRollbackLocked returns the changes by others than author that a rollback takes off the nodes, oldest first. It
// compares no contents, because a rollback must not wait.
func (m *memory) undoneByRollbackLocked(plan api.RollbackPlan, author string) (undone []api.LeftOutDraft) {
	isKept := func(rev *storedRevision) bool { return rev.Number <= plan.To }
	for _, rev := range slices.Backward(m.ancestorsLocked(plan.Group, plan.From, isKept)) {
		if rev.Author != author {
			undone = append(undone, liveChangeOf(rev))
		}
	}
	return undone
}

// undoneBy returns the changes by others than author that config takes off the nodes of a group, oldest first. config is
// revision n or an edit of it. n is 0 for a file that is not stored.
func (rs *revisionStore) undoneBy(ctx context.Context, g binnacle.Group, n binnacle.Revision, config []byte, author string) (undone []api.LeftOutDraft) {
	isNewer := func(rev *storedRevision) bool { return n != 0 && rev.Number > n }
	rs.db.mu.Lock()
	live, held := rs.db.acceptedLocked(g), rs.db.heldByLocked(g, n)
	writer := author // Somebody else may roll a file out.
	if rev := rs.db.revisionLocked(g, n); rev != nil && rev.IsPush {
		writer = rev.Author
	}
	isByWriter := func(rev *storedRevision) bool { return rev.Author == writer && !isNewer(rev) }
	chain := rs.db.ancestorsLocked(g, live, func(rev *storedRevision) bool {
		return rev.IsPush && isByWriter(rev) || slices.Contains(held, rev.Number)
	})
	rs.db.mu.Unlock()

	isByOther := func(rev *storedRevision) bool { return rev.Author != author && !isByWriter(rev) }
	if !slices.ContainsFunc(chain, isByOther) {
		return nil
	}
	bottom := chain[len(chain)-1].Parent
	_, running, err := rs.read(ctx, g, live)
	if err != nil || rs.hasChange(ctx, g, config, bottom, live) {
		return nil
	}
	for _, rev := range slices.Backward(chain) {
		if !isByOther(rev) {
			continue
		}
		// A file that conflicts with a change has a new value of its own, unless it also predates the changes before.
		own := rs.fitOf(ctx, g, config, rev.Parent, rev.Number)
		goesBack := own == changeMissing || own == changeConflicts && (isNewer(rev) || rs.fitOf(ctx, g, config, bottom, rev.Number) == changeMissing)
		if goesBack && rs.hasChange(ctx, g, running, rev.Parent, rev.Number) {
			undone = append(undone, liveChangeOf(rev))
		}
	}
	return undone
}

// A fit says how a change relates to a configuration.
type fit uint8

const (
	// changeConflicts means that the configuration has a third value, or that it cannot be compared.
	changeConflicts fit = iota
	changePresent
	// changeMissing means that the configuration has all or some of what the change replaced.
	changeMissing
)

// fitOf compares a configuration with the change from one revision to another.
func (rs *revisionStore) fitOf(ctx context.Context, g binnacle.Group, config []byte, from, to binnacle.Revision) fit {
	before := []byte("{}")
	var errBefore error
	if from != 0 {
		_, before, errBefore = rs.read(ctx, g, from)
	}
	_, after, errAfter := rs.read(ctx, g, to)
	if errBefore != nil || errAfter != nil {
		return changeConflicts
	}
	switch merged, err := rebaseConfig(config, before, after); {
	case err != nil:
		return changeConflicts
	case bytes.Equal(merged, config):
		return changePresent
	}
	return changeMissing
}

// listUndone adds the changes that a beginning rollout undoes to the list of a group. A group in git takes no edits, and
// nobody is offered what a rollback has taken away.
func (group *groupRecord) listUndone(rec *rolloutRecord) {
	if group.Git != "" || rec.Rollback || len(rec.Undoes) == 0 {
		return
	}
	list := slices.Clone(group.leftOut())
	for _, change := range rec.Undoes {
		record := leftOutRecord{Since: now(), By: describeChange(rec), Rollout: rec.ID, Live: true}
		record.draftRef = draftRef{Revision: change.Revision, Base: change.Base}
		list = slices.DeleteFunc(list, func(other leftOutRecord) bool { return other.Revision == change.Revision })
		list = append(list, record)
	}
	slices.SortFunc(list, func(a, b leftOutRecord) int { return cmp.Compare(a.Revision, b.Revision) })
	group.setLeftOut(list[max(len(list)-maxLeftOut, 0):])
}

// unlistUndone reverses listUndone for a rollout whose group has returned to revision n, as far as that has the changes.
func (group *groupRecord) unlistUndone(rec *rolloutRecord, n binnacle.Revision) {
	for _, change := range rec.Undoes {
		if change.Revision <= n {
			group.unlist(change.Revision)
		}
	}
}

// noteLosses sets the Loses of the newest of some drafts.
func (df *differ) noteLosses(ctx context.Context, g binnacle.Group, drafts []api.LeftOutDraft) {
	for i := max(len(drafts)-maxCompared, 0); i < len(drafts); i++ {
		_, base, err := df.revisions.read(ctx, g, drafts[i].Base)
		if err != nil || drafts[i].Live { // The diff has what a live change protects.
			continue
		}
		losses, _ := df.lossesOf(ctx, g, drafts[i].Revision, base) // The draft is named in any case.
		drafts[i].Loses = findings.DescribeLosses(losses)
	}
}

// withLeftOut returns the result of a call with the drafts that the rollout has left out.
func (df *differ) withLeftOut(ctx context.Context, ro api.Rollout, err error) (api.Rollout, error) {
	df.db.mu.Lock()
	ro = df.db.withLeftOutLocked(ro)
	df.db.mu.Unlock()
	df.noteLosses(ctx, ro.Group, ro.LeftOut)
	return ro, err
}
