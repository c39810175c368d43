package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// A revision whose rollout is refused is set aside: edits do not build on it, so it reaches nodes only
// through a rollout that names it. A push for a rollout is set aside from the start, because its client
// may refuse it too, or end before it asks for the rollout.

// asideListedFor is how long the status names a revision that was set aside.
const asideListedFor = 7 * 24 * time.Hour

// asideRecord describes a revision that is set aside. A refusal is often only the demand for a preview,
// so the record keeps what is needed to undo it.
type asideRecord struct {
	Since time.Time `json:"since"`
	// Current is what the group's current revision would be without the refusal, and Instead what it became.
	Current binnacle.Revision `json:"current"`
	Instead binnacle.Revision `json:"instead"`
	// Pushed says that a push has asked for it.
	Pushed bool `json:"pushed,omitempty"`
	// Refused is false until somebody has refused its rollout.
	Refused bool `json:"refused,omitempty"`
	// Harm is what its rollout needed consent to, if the manager has refused it for that.
	Harm string `json:"harm,omitempty"`
}

// SetAside keeps revision n of group g out of later edits, until a rollout of it is accepted. It does
// nothing for a revision that the group runs, or that a rollout is bringing to it.
func (s *Service) SetAside(ctx context.Context, g binnacle.Group, n binnacle.Revision) error {
	return s.setAside(ctx, g, n, "")
}

// setAside implements SetAside. An empty harm keeps that of an earlier refusal.
func (s *Service) setAside(ctx context.Context, g binnacle.Group, n binnacle.Revision, harm string) error {
	if _, err := s.revisions.byNumber(g, n); err != nil {
		return err
	}
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.db.commit(ctx, "group "+string(g), func(c *change) error {
		c.setAside(g, n, harm)
		return nil
	})
}

func (c *change) setAside(g binnacle.Group, n binnacle.Revision, harm string) {
	rev := c.revisionLocked(g, n)
	accepted := c.acceptedLocked(g)
	if rev == nil || accepted == 0 || c.isAcceptedLocked(g, n) {
		return
	}
	current := c.groupLocked(g).current()
	isInCurrent := c.buildsOnLocked(g, current, n, accepted)
	aside := asideRecord{Current: current, Instead: current}
	if isInCurrent {
		aside.Instead = accepted
	} else if rev.Aside != nil {
		aside = *rev.Aside
	}
	aside.Since, aside.Refused = now(), true
	aside.Harm = cmp.Or(harm, aside.Harm)
	c.editRevision(rev, func(r *revisionRecord) { r.Aside = &aside })
	c.editGroup(g, func(group *groupRecord) {
		group.Waiting = n
		if isInCurrent {
			group.Current = accepted
			by := fmt.Sprintf("the refusal of revision %d", n)
			c.noteMove(g, group, currentMove{by: by, endangered: c.draftWorkLocked(g), spared: []binnacle.Revision{n}})
		}
	})
}

// acceptedLocked returns the revision that a group runs once all its rollouts have completed.
func (m *memory) acceptedLocked(g binnacle.Group) binnacle.Revision {
	accepted := m.groupLocked(g).desired.Number
	for _, r := range m.rollouts {
		if r.bringsRevisionTo(g) {
			accepted = r.rec.To
		}
	}
	return accepted
}

// isAcceptedLocked reports whether a group runs revision n, or is going to run it or an edit of it.
func (m *memory) isAcceptedLocked(g binnacle.Group, n binnacle.Revision) bool {
	desired := m.groupLocked(g).desired.Number
	for _, r := range m.rollouts {
		if r.bringsRevisionTo(g) && m.buildsOnLocked(g, r.rec.To, n, desired) {
			return true
		}
	}
	return n == desired
}

func (r *rollout) bringsRevisionTo(g binnacle.Group) bool {
	isUnderWay := !r.rec.State.Ended() && r.rec.State != api.RolloutRollingBack
	return isUnderWay && r.rec.Group == g && r.rec.Strategy != StrategyRestart
}

// buildsOnLocked reports whether revision n is base, or descends from it. It follows only ancestors that are
// newer than accepted, because the parent of a push is merely what its group ran.
func (m *memory) buildsOnLocked(g binnacle.Group, n, base, accepted binnacle.Revision) bool {
	for n != base {
		rev := m.revisionLocked(g, n)
		if rev == nil || rev.Parent <= accepted || rev.Parent >= n {
			return false
		}
		n = rev.Parent
	}
	return true
}

// asideForPush returns the record with which a push of revision n waits for its rollout. It returns nil if
// the revision becomes the current one at once. old is nil unless the revision exists.
func (c *change) asideForPush(d *draft, n binnacle.Revision, old *storedRevision) *asideRecord {
	grp := c.groupLocked(d.Group)
	wasRefused := old != nil && old.Aside != nil && old.Aside.Refused
	mustWait := d.forRollout || wasRefused
	if !mustWait || grp.desired.Number == 0 || c.isAcceptedLocked(d.Group, n) {
		return nil
	}
	aside := &asideRecord{Since: now(), Current: n, Instead: grp.current(), Pushed: true, Refused: wasRefused}
	if wasRefused {
		aside.Harm = old.Aside.Harm
	}
	accepted := c.acceptedLocked(d.Group)
	if c.buildsOnLocked(d.Group, aside.Instead, n, accepted) { // It was pushed before, without a rollout.
		aside.Instead = accepted
	}
	return aside
}

// notePush records in group that d was pushed as revision n, with the result of asideForPush.
func (c *change) notePush(group *groupRecord, d *draft, n binnacle.Revision, aside *asideRecord) {
	move := c.pushMoveLocked(d, n)
	if aside != nil {
		group.Current, group.Waiting = aside.Instead, n
	} else {
		group.Current, group.Pushed, group.Waiting = n, n, 0
		group.unlist(move.spared...)
	}
	c.noteMove(d.Group, group, move)
}

// pushMoveLocked describes the push of d as revision n.
func (m *memory) pushMoveLocked(d *draft, n binnacle.Revision) currentMove {
	return currentMove{
		by:         fmt.Sprintf("the push of revision %d by %s", n, authorName(d.Author)),
		endangered: m.draftWorkLocked(d.Group),
		spared:     append(numbersOf(d.includes), n),
		pusher:     &d.Author,
	}
}

// takeUp undoes the setting aside of the revision of a rollout that is accepted, and submitted next. The caller holds db.writeMu.
func (rs *revisionStore) takeUp(ctx context.Context, accepted rolloutRecord) error {
	g, n := accepted.Group, accepted.To
	return rs.db.commit(ctx, "group "+string(g), func(c *change) error {
		rev := c.revisionLocked(g, n)
		if rev == nil || rev.Aside == nil {
			return nil
		}
		current := rev.Aside.Current
		isEditedSince := c.groupLocked(g).current() != rev.Aside.Instead
		if isEditedSince || c.revisionLocked(g, current) == nil { // Such edits lack the revision.
			current = n
		}
		next := &c.newRolloutLocked(accepted).rec
		move := currentMove{by: describeChange(next), rollout: next.ID, endangered: c.draftWorkLocked(g)}
		if rev.Aside.Pushed {
			move.pusher = &accepted.Author
		}
		c.editRevision(rev, func(r *revisionRecord) { r.Aside = nil })
		c.editGroup(g, func(group *groupRecord) {
			group.Current = c.withoutAsideLocked(g, current, n)
			c.noteMove(g, group, move)
			if rev.Aside.Pushed {
				group.Pushed = n
			}
			if rev.Aside.Pushed || group.Waiting == n {
				group.Waiting = 0
			}
		})
		return nil
	})
}

// withoutAsideLocked returns current, unless an edit on the way from base to it is set aside. It then returns base.
func (m *memory) withoutAsideLocked(g binnacle.Group, current, base binnacle.Revision) binnacle.Revision {
	for _, rev := range m.groupLocked(g).revisions {
		if rev.Aside != nil && rev.Number != base && m.buildsOnLocked(g, current, rev.Number, base) {
			return base
		}
	}
	return current
}

// asideWarnings tells a push without a rollout that its revision has not become the current one.
func (rs *revisionStore) asideWarnings(d *draft, n binnacle.Revision) []api.Fault {
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	if d.forRollout || rs.db.groupLocked(d.Group).rec.Waiting != n {
		return nil
	}
	message := fmt.Sprintf("a rollout of revision %d was refused, so it stays set aside, and edits do not build on it", n)
	return []api.Fault{{Stage: krakendfile.StageAdvice, Message: message}}
}

// waitingLocked returns the revision that is set aside and waits for a decision, or nil.
func (m *memory) waitingLocked(g binnacle.Group) *storedRevision {
	grp := m.groupLocked(g)
	rev := m.revisionLocked(g, grp.rec.Waiting)
	if rev == nil || rev.Aside == nil || time.Since(rev.Aside.Since) > asideListedFor {
		return nil
	}
	isInReview := grp.preview.running() && grp.preview.SHA256 == rev.SHA256
	if isInReview || rev.SHA256 == grp.desired.SHA256 {
		return nil
	}
	return rev
}

func asideTrouble(rev *storedRevision) api.Trouble {
	why := "its rollout has not begun"
	advice := fmt.Sprintf("run `binnacle rollout start %d --group %s`", rev.Number, rev.Group)
	switch {
	case rev.Aside.Harm != "":
		why = "its rollout was refused for lack of consent: it " + rev.Aside.Harm
		advice = fmt.Sprintf("accept that with `binnacle rollout start %d --group %s --yes`", rev.Number, rev.Group)
	case rev.Aside.Refused:
		why = "its rollout was refused"
	}
	return api.Trouble{
		Key: "set-aside/" + string(rev.Group), Severity: api.Info, Group: rev.Group, Link: "/config", Since: rev.Aside.Since,
		Subject: fmt.Sprintf("Revision %d of group %s", rev.Number, rev.Group),
		Text:    fmt.Sprintf("is set aside and waits, because %s; edits do not build on it. Push a corrected file, or %s", why, advice),
	}
}
