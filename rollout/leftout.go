package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A draft is left out when the current revision of its group moves to one that lacks its change. The group
// lists it from then on, until a current revision has that change again, or somebody drops it.

// maxLeftOut bounds the list, which is part of the group's record and keeps its revisions in the history.
const maxLeftOut = 1000

// A draftRef names the own change of a draft, which leads from Base to Revision.
type draftRef struct {
	Revision binnacle.Revision `json:"revision"`
	// Base is 0 for the first revision of a group.
	Base binnacle.Revision `json:"base"`
}

type leftOutRecord struct {
	draftRef
	Since time.Time `json:"since"`
	// By completes "was left out by".
	By string `json:"by"`
	// Rollout is the id of the rollout whose start or end has left it out, if one has.
	Rollout string `json:"rollout,omitempty"`
	// Live is set if it was no draft; see undone.go.
	Live bool `json:"live,omitempty"`
}

// A currentMove is what replaces the current revision of a group.
type currentMove struct {
	// by and rollout are those of leftOutRecord.
	by, rollout string
	// endangered has the work that the move leaves out unless the new revision has it.
	endangered []draftRef
	// spared has revisions that the move does not leave out in any case.
	spared []binnacle.Revision
	// pusher is the author of a push.
	pusher *string
}

// leftOut returns the drafts that the group lists, oldest first. Callers must not modify them.
func (group *groupRecord) leftOut() []leftOutRecord {
	if group.LeftOut == nil {
		return nil
	}
	return *group.LeftOut
}

// findLeftOut returns the record of revision n, if the group lists it.
func (group *groupRecord) findLeftOut(n binnacle.Revision) (_ leftOutRecord, found bool) {
	for _, record := range group.leftOut() {
		if record.Revision == n {
			return record, true
		}
	}
	return leftOutRecord{}, false
}

func (group *groupRecord) setLeftOut(list []leftOutRecord) {
	switch {
	case len(list) == 0:
		group.LeftOut = nil
	case !slices.Equal(list, group.leftOut()):
		group.LeftOut = &list
	}
}

// unlist takes revisions off the list.
func (group *groupRecord) unlist(revisions ...binnacle.Revision) {
	isMeant := func(record leftOutRecord) bool { return slices.Contains(revisions, record.Revision) }
	group.setLeftOut(slices.DeleteFunc(slices.Clone(group.leftOut()), isMeant))
}

// noteMove updates the list in group, whose current revision has just been set. Memory still has the record from before.
func (c *change) noteMove(g binnacle.Group, group *groupRecord, move currentMove) {
	group.unlist(c.heldByLocked(g, group.Current)...)
	list := slices.Clone(group.leftOut())
	for _, ref := range c.lostByLocked(g, group.Current, move) {
		_, isListed := group.findLeftOut(ref.Revision)
		if !isListed && ref.Base != 0 && !c.isOwnFileLocked(g, ref.Revision, move) {
			list = append(list, leftOutRecord{draftRef: ref, Since: now(), By: move.by, Rollout: move.rollout})
		}
	}
	slices.SortFunc(list, func(a, b leftOutRecord) int { return cmp.Compare(a.Revision, b.Revision) })
	group.setLeftOut(list[max(len(list)-maxLeftOut, 0):])
}

// isOwnFileLocked reports whether a move is a push, and revision n an earlier push by the same author.
// A corrected file needs no decision about the one before.
func (m *memory) isOwnFileLocked(g binnacle.Group, n binnacle.Revision, move currentMove) bool {
	rev := m.revisionLocked(g, n)
	isPush := rev.IsPush || n == m.groupLocked(g).rec.Pushed
	return isPush && move.pusher != nil && *move.pusher == rev.Author
}

// lostByLocked returns what a move to revision n leaves out, oldest first.
func (m *memory) lostByLocked(g binnacle.Group, n binnacle.Revision, move currentMove) []draftRef {
	kept := append(m.heldByLocked(g, n), move.spared...)
	lost := slices.DeleteFunc(slices.Clone(move.endangered), func(ref draftRef) bool { return slices.Contains(kept, ref.Revision) })
	slices.SortStableFunc(lost, func(a, b draftRef) int { return cmp.Compare(a.Revision, b.Revision) })
	return slices.CompactFunc(lost, func(a, b draftRef) bool { return a.Revision == b.Revision })
}

// heldByLocked returns the revisions whose changes revision n is known to have, itself among them.
func (m *memory) heldByLocked(g binnacle.Group, n binnacle.Revision) (held []binnacle.Revision) {
	for rev := m.revisionLocked(g, n); rev != nil; rev = m.revisionLocked(g, rev.Parent) {
		held = append(held, rev.Number)
		held = append(held, numbersOf(rev.Includes)...)
		if rev.IsPush || rev.Parent >= rev.Number {
			break
		}
	}
	return held
}

func numbersOf(refs []draftRef) []binnacle.Revision {
	numbers := make([]binnacle.Revision, len(refs))
	for i, ref := range refs {
		numbers[i] = ref.Revision
	}
	return numbers
}

// draftWorkLocked returns the changes in the drafts of a group, oldest first.
func (m *memory) draftWorkLocked(g binnacle.Group) []draftRef {
	accepted := m.acceptedLocked(g)
	return m.workInLocked(m.draftsLocked(g), accepted)
}

// unfinishedWorkLocked adds to draftWorkLocked what ends with the rollouts of a group: the drafts that the
// active one carries, and the edits that wait for theirs.
func (m *memory) unfinishedWorkLocked(g binnacle.Group) (work []draftRef) {
	for _, r := range m.rollouts {
		gathers := !r.active() && !r.rec.GathersUntil.IsZero()
		if !r.bringsRevisionTo(g) || !r.active() && !gathers {
			continue
		}
		isSettled := func(n binnacle.Revision) bool { return n == r.rec.From || n != r.rec.To && m.hasBegunLocked(g, n) }
		carried := m.workInLocked(m.chainLocked(g, r.rec.To, r.rec.From, isSettled), r.rec.From)
		// The rollout itself tells what has become of its revision.
		isTarget := func(ref draftRef) bool { return r.active() && ref.Revision == r.rec.To }
		work = append(work, slices.DeleteFunc(carried, isTarget)...)
	}
	return append(work, m.draftWorkLocked(g)...)
}

// workInLocked returns the changes in a chain of revisions that lies on the revision below.
func (m *memory) workInLocked(chain []*storedRevision, below binnacle.Revision) (work []draftRef) {
	for i, rev := range chain {
		isOpen := func(ref draftRef) bool {
			isRolledOut := m.hasBegunLocked(rev.Group, ref.Revision) || slices.Contains(m.heldByLocked(rev.Group, below), ref.Revision)
			return !isRolledOut && m.revisionLocked(rev.Group, ref.Revision) != nil
		}
		included := slices.DeleteFunc(slices.Clone(rev.Includes), func(ref draftRef) bool { return !isOpen(ref) })
		work = append(work, included...)
		switch {
		case !rev.IsPush && len(included) > 0: // It only applies that draft again.
		case i == 0 && rev.Number < below: // An old file was pushed again, to take the later changes back.
			work = append(work, draftRef{Revision: rev.Number, Base: below})
		default:
			work = append(work, draftRef{Revision: rev.Number, Base: rev.Parent})
		}
	}
	return work
}

// hasBegunLocked reports whether a rollout of revision n has ever begun.
func (m *memory) hasBegunLocked(g binnacle.Group, n binnacle.Revision) bool {
	return slices.ContainsFunc(m.rollouts, func(r *rollout) bool { return r.rec.Group == g && r.rec.To == n && r.rec.SHA256 != "" })
}

// nameLocked describes drafts to a caller.
func (m *memory) nameLocked(g binnacle.Group, refs []draftRef, caller string) (named []api.LeftOutDraft) {
	for _, ref := range refs {
		if rev := m.revisionLocked(g, ref.Revision); rev != nil {
			record, _ := m.groupLocked(g).rec.findLeftOut(rev.Number)
			draft := api.LeftOutDraft{Revision: rev.Number, Base: ref.Base, Author: rev.Author, Message: rev.Message, Live: record.Live}
			draft.Own = caller != "" && rev.Author == caller
			named = append(named, draft)
		}
	}
	return named
}

// withLeftOutLocked returns a rollout with the drafts that it has left out, and that still wait for a decision.
func (m *memory) withLeftOutLocked(ro api.Rollout) api.Rollout {
	grp := m.groups[ro.Group]
	if grp == nil {
		return ro
	}
	var refs []draftRef
	for _, record := range grp.rec.leftOut() {
		if record.Rollout == ro.ID {
			refs = append(refs, record.draftRef)
		}
	}
	ro.LeftOut = m.nameLocked(ro.Group, refs, "")
	return ro
}

// leftOutTroubleLocked returns the line of the status about the drafts that a group has left out, if it has one.
func (m *memory) leftOutTroubleLocked(g binnacle.Group) (_ api.Trouble, found bool) {
	list := m.groupLocked(g).rec.leftOut()
	var numbers, authors []string
	for _, record := range list {
		if rev := m.revisionLocked(g, record.Revision); rev != nil {
			numbers = append(numbers, rev.Number.String())
			authors = append(authors, authorName(rev.Author))
		}
	}
	if len(numbers) == 0 {
		return api.Trouble{}, false
	}
	subject := "Revision " + numbers[0]
	text := fmt.Sprintf("is a draft by %s that was left out by %s", authors[0], list[0].By)
	isLive := func(record leftOutRecord) bool { return record.Live }
	if isLive(list[0]) {
		text = fmt.Sprintf("is a change by %s that was taken off the nodes by %s", authors[0], list[0].By)
	}
	if len(numbers) > 1 {
		for i := range authors {
			authors[i] = numbers[i] + " by " + authors[i]
		}
		subject, text = "Revisions "+listOf(authors), "are drafts that were left out"
		if slices.ContainsFunc(list, isLive) {
			text = "are changes that were left out"
		}
	}
	return api.Trouble{
		Key: "left-out/" + string(g), Severity: api.Info, Group: g, Link: "/config/" + string(g), Since: list[0].Since,
		Subject: fmt.Sprintf("%s of group %s", subject, g),
		Text:    fmt.Sprintf("%s. Run `binnacle config apply %s --group %s`, or `binnacle config drop %[2]s --group %[3]s`", text, numbers[0], g),
	}, true
}

func authorName(author string) string { return cmp.Or(author, "somebody") }
