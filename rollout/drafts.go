package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A draft is a revision that was stored without a rollout, and that the next edit carries. The drafts of
// a group lead from the revision that it has accepted to its current one.

// draftsLocked returns the drafts of a group, oldest first.
func (m *memory) draftsLocked(g binnacle.Group) []*storedRevision {
	isAccepted := func(n binnacle.Revision) bool { return m.isAcceptedLocked(g, n) }
	return m.chainLocked(g, m.groupLocked(g).current(), m.acceptedLocked(g), isAccepted)
}

// chainLocked returns revision top and those that it carries, oldest first. The chain lies on the revision
// accepted, and ends above one that is settled.
func (m *memory) chainLocked(g binnacle.Group, top, accepted binnacle.Revision, isSettled func(binnacle.Revision) bool) (chain []*storedRevision) {
	grp := m.groupLocked(g)
	rev := m.revisionLocked(g, top)
	for rev != nil && !isSettled(rev.Number) {
		chain = append(chain, rev)
		// A push replaces the whole file, so it carries nothing. Its revision may be older than the accepted one.
		isPush := rev.IsPush || rev.Number == grp.rec.Pushed
		parentMayWait := rev.Parent > accepted || rev.Parent == grp.rec.Pushed
		if isPush || !parentMayWait || rev.Parent >= rev.Number {
			break
		}
		rev = m.revisionLocked(g, rev.Parent)
	}
	slices.Reverse(chain)
	return chain
}

// DropDraft sets draft n of group g aside with the edits on top of it. The drafts before it stay. For a
// revision that is left out or set aside already, it only ends the line of the status.
func (s *Service) DropDraft(ctx context.Context, g binnacle.Group, n binnacle.Revision) error {
	if _, err := s.revisions.byNumber(g, n); err != nil {
		return err
	}
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.db.commit(ctx, "group "+string(g), func(c *change) error { return c.dropDraft(g, n) })
}

func (c *change) dropDraft(g binnacle.Group, n binnacle.Revision) error {
	drafts := c.draftsLocked(g)
	i := slices.IndexFunc(drafts, func(rev *storedRevision) bool { return rev.Number == n })
	_, isLeftOut := c.groupLocked(g).rec.findLeftOut(n)
	if i < 0 && !isLeftOut && c.statesLocked(g)[n] != api.RevisionSetAside {
		return conflict("revision %d of group %s is no draft, so no edit carries it: see `binnacle config history --group %[2]s`", n, g)
	}
	current := c.groupLocked(g).current()
	instead := current
	if i >= 0 {
		instead = c.acceptedLocked(g)
		if i > 0 {
			instead = drafts[i-1].Number
		}
		if instead == 0 {
			return conflict("group %s has no revision before %d for edits to build on: push a corrected file", g, n)
		}
		isPush := c.groupLocked(g).rec.Pushed == n
		aside := &asideRecord{Since: now(), Current: current, Instead: instead, Pushed: isPush}
		c.editRevision(drafts[i], func(r *revisionRecord) { r.Aside = aside })
	}
	c.editGroup(g, func(group *groupRecord) {
		group.Current = instead
		group.unlist(n)
		if i >= 0 && drafts[i].IsPush { // Only the file is dropped, and not the drafts that it had in it.
			by := fmt.Sprintf("the drop of revision %d", n)
			included := c.workInLocked(drafts[i:i+1], instead)
			c.noteMove(g, group, currentMove{by: by, endangered: included, spared: []binnacle.Revision{n}})
		}
		if group.Waiting == n {
			group.Waiting = 0
		}
	})
	return nil
}

// draftsTroubleLocked returns the line of the status about the drafts of a group, if it has one.
// Before its first rollout, a group has nothing that a draft could harm.
func (m *memory) draftsTroubleLocked(g binnacle.Group) (_ api.Trouble, found bool) {
	drafts := m.draftsLocked(g)
	if len(drafts) == 0 || m.acceptedLocked(g) == 0 {
		return api.Trouble{}, false
	}
	first, last := drafts[0], drafts[len(drafts)-1]
	subject, text := fmt.Sprintf("Revision %d", first.Number), "is a draft and waits for a rollout; the next edit carries it"
	if len(drafts) > 1 {
		numbers := make([]string, len(drafts))
		for i, rev := range drafts {
			numbers[i] = rev.Number.String()
		}
		subject, text = "Revisions "+listOf(numbers), "are drafts and wait for a rollout; the next edit carries them"
	}
	return api.Trouble{
		Key: "drafts/" + string(g), Severity: api.Info, Group: g, Link: "/config", Since: m.waitsSinceLocked(first),
		Subject: fmt.Sprintf("%s of group %s", subject, g),
		Text: fmt.Sprintf("%s. Run `binnacle rollout start %d --group %s`, or `binnacle config drop %d --group %[3]s`",
			text, last.Number, g, first.Number),
	}, true
}

// waitsSinceLocked returns the earliest time from which a revision can have been a draft. An old
// revision becomes one when it is pushed again.
func (m *memory) waitsSinceLocked(rev *storedRevision) time.Time {
	if ordered := m.groupLocked(rev.Group).desired.Since; ordered.After(rev.Created) {
		return ordered
	}
	return rev.Created
}
