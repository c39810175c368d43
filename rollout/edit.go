package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// Edit is a change of a group's current revision.
type Edit struct {
	// Change returns the new text, or else new sources to render. It is called again
	// if a push or a rollback replaces the current revision meanwhile.
	Change          func(current Document) (text []byte, sources *api.Sources, err error)
	Author, Message string
	// DryRun validates and stores nothing.
	DryRun bool
	// Diff compares the result with what the group should run.
	Diff bool
	// Rollout says how the result gets to the nodes. If it is nil, no node changes.
	Rollout *api.NewRollout
	// SkipQueue changes the revision that the group runs instead of the current one, so that
	// nothing else that is unproven goes with it. Its Rollout replaces all that run or wait.
	SkipQueue bool
	// Preview, unless nil, starts a preview of the result of a dry run.
	Preview *api.PreviewOptions

	// applies has the draft that Change applies again. [Service.Reapplying] sets it.
	applies []draftRef
}

// editor applies edits one at a time, each to the result of the previous one.
type editor struct {
	db         *store
	revisions  *revisionStore
	differ     *differ
	controller *controller
	previewer  *previewer

	mu sync.Mutex // held for a whole edit; locked before db.writeMu
}

var errCurrentChanged = errors.New("the current revision changed during the edit")

// apply implements [Service.Edit]. It starts over if the current revision changes
// meanwhile. asked is the rollout to queue, or nil.
func (ed *editor) apply(ctx context.Context, g binnacle.Group, e Edit, asked *rolloutRecord) (api.Edited, error) {
	if !e.DryRun {
		ed.mu.Lock()
		defer ed.mu.Unlock()
	}
	for ctx.Err() == nil {
		if out, err := ed.tryEdit(ctx, g, e, asked); !errors.Is(err, errCurrentChanged) {
			return out, err
		}
	}
	return api.Edited{}, ctx.Err()
}

func (ed *editor) tryEdit(ctx context.Context, g binnacle.Group, e Edit, asked *rolloutRecord) (out api.Edited, err error) {
	ed.db.mu.Lock()
	base := ed.baseLocked(g, e)
	ed.db.mu.Unlock()
	current, err := ed.revisions.document(ctx, g, base)
	if err == nil {
		err = ed.checkEditable(current, e)
	}
	if err != nil {
		return out, err
	}
	d, err := ed.editedDraft(ctx, current, e)
	if err != nil {
		return out, err
	}
	if out.Unchanged = d.SHA256 == current.SHA256 && bytes.Equal(d.source, current.source); out.Unchanged {
		d.Revision, d.warnings = current.Revision, current.Warnings
	} else if err := ed.revisions.validate(ctx, d, e.DryRun); err != nil {
		return out, err
	}
	if e.Diff {
		diff, err := ed.differ.withDesired(ctx, g, d.config)
		if err != nil {
			return out, err
		}
		out.Diff = &diff
	} else if !e.DryRun {
		out.ImpactList = ed.differ.impactsOnDesired(ctx, g, d.config)
	}
	if out.Drafts, err = ed.carriedDrafts(ctx, current, d); err != nil {
		return out, err
	}
	if e.Diff || carriesOthers(out.Drafts, e.Author) {
		ed.markUndone(ctx, current, d, out.Drafts)
		out.Drops = ed.droppedProtections(ctx, current, d)
	}
	markBlocking(out.Drafts, ed.previewer.demandOf(g, d.SHA256))
	if e.Preview != nil {
		d.Author = e.Author // also of a draft that changes nothing
		p, err := ed.previewer.start(ctx, d, *e.Preview)
		if err != nil {
			return out, err
		}
		out.Preview = &p
	}
	if e.Rollout != nil && !e.DryRun {
		if err := checkDrafts(g, out.Drafts); err != nil {
			return out, err
		}
		if asked.PreviewWaived, err = ed.previewer.checkRequired(ctx, ed.differ, d.Revision, d.config, *e.Rollout); err != nil {
			return out, err
		}
		asked.Undoes = ed.revisions.undoneBy(ctx, g, current.Number, d.config, e.Author)
	}
	out.Revision = d.Revision
	if !e.DryRun {
		err = ed.storeEdit(ctx, current, d, e, asked, &out)
	}
	out.Warnings = d.warnings
	return out, err
}

// editedDraft applies e to current.
func (ed *editor) editedDraft(ctx context.Context, current Document, e Edit) (*draft, error) {
	text, sources, err := e.Change(current)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		if text, err = ed.revisions.render(ctx, *sources); err != nil {
			return nil, err
		}
	}
	format, err := ed.revisions.formatFor(current.Group, "")
	if err != nil {
		return nil, err
	}
	d, err := newDraft(current.Group, format, api.NewRevision{Config: text, Sources: sources, Author: e.Author, Message: e.Message})
	if err == nil {
		d.Parent, d.skipsQueue, d.includes = current.Number, e.SkipQueue, e.applies
	}
	return d, err
}

// storeEdit stores d and the rollout that was asked for, and sets both in out.
func (ed *editor) storeEdit(ctx context.Context, current Document, d *draft, e Edit, asked *rolloutRecord, out *api.Edited) (err error) {
	ed.db.writeMu.Lock()
	defer ed.db.writeMu.Unlock()
	if err := ed.checkEditable(current, e); err != nil {
		return err
	}
	rollOut := func(c *change, n binnacle.Revision) {
		if asked != nil && !e.SkipQueue {
			out.Rollout = ed.gather(c, *asked, n)
		}
	}
	if out.Unchanged {
		err = ed.db.commit(ctx, "group "+string(d.Group), func(c *change) error {
			c.editGroup(d.Group, func(group *groupRecord) { group.unlist(numbersOf(e.applies)...) })
			rollOut(c, current.Number)
			return nil
		})
	} else {
		out.Revision, err = ed.revisions.add(ctx, d, rollOut)
	}
	if err != nil || !e.SkipQueue {
		return err
	}
	rec := *asked
	rec.To = out.Number
	started, err := ed.controller.preempt(ctx, rec)
	started, err = ed.differ.withLeftOut(ctx, started, err)
	out.Rollout = &started
	return err
}

// skipMoveLocked describes an edit that skips the queue, and whose rollout is submitted next.
func (m *memory) skipMoveLocked(d *draft) currentMove {
	return currentMove{
		by:         fmt.Sprintf("an edit by %s that skipped the queue", authorName(d.Author)),
		rollout:    m.newRolloutLocked(rolloutRecord{}).rec.ID,
		endangered: m.unfinishedWorkLocked(d.Group),
	}
}

// baseLocked returns the revision that e changes, or 0 if the group has none.
func (ed *editor) baseLocked(g binnacle.Group, e Edit) binnacle.Revision {
	grp := ed.db.groups[g]
	switch {
	case grp == nil:
		return 0
	case e.SkipQueue && grp.desired.Number != 0:
		return grp.desired.Number
	}
	return grp.current()
}

// checkEditable returns an error if the group is managed in git, if d is no longer
// the revision that e changes, or if somebody has decided about the draft that e applies.
func (ed *editor) checkEditable(d Document, e Edit) error {
	ed.db.mu.Lock()
	defer ed.db.mu.Unlock()
	grp := ed.db.groupLocked(d.Group)
	for _, ref := range e.applies {
		if _, isListed := grp.rec.findLeftOut(ref.Revision); !isListed {
			return notLeftOut(d.Group, ref.Revision)
		}
	}
	switch {
	case grp.rec.Git != "":
		return conflict("group %s is managed in git: change it at %s and push it, or remove the mark with `binnacle config git --off --group %[1]s`", d.Group, grp.rec.Git)
	case ed.baseLocked(d.Group, e) != d.Number:
		return errCurrentChanged
	}
	return nil
}

// Edits that ask for a rollout share one. It is queued, and each further edit
// points it at its own revision. It begins when the edits pause, or after a minute
// if they do not, but never before the rollout under way has ended.
const (
	editsPauseFor  = 10 * time.Second
	editsGatherFor = time.Minute
)

// gather queues a rollout to the given revision, or retargets the queued one, and
// returns it. It returns nil if the group already runs the revision and has no rollout.
// asked provides the strategy.
func (ed *editor) gather(c *change, asked rolloutRecord, to binnacle.Revision) *api.Rollout {
	at := now()
	desired := c.groupLocked(asked.Group).desired.Number
	queue, last := c.queuedLocked(asked.Group), c.activeLocked(asked.Group)
	reason := "waiting until there have been no edits for 10 seconds"
	if c.blockingLocked(asked.Group) != nil {
		reason = "queued behind " + last.rec.ID + "; in an emergency, edit with --skip-queue"
	}
	if len(queue) > 0 {
		last = queue[len(queue)-1]
	}
	switch {
	case last == nil && desired == to:
		return nil
	case last != nil && last.rec.To == to && last.rec.State != api.RolloutRollingBack:
		return new(last.rec.view())
	}
	isNew := len(queue) == 0 || last.rec.GathersUntil.IsZero()
	if isNew {
		last = c.newRolloutLocked(asked)
	}
	out := c.editRollout(last, func(rec *rolloutRecord) {
		rec.State, rec.From, rec.To = api.RolloutQueued, desired, to
		rec.Reason, rec.Expect = reason, union(rec.Expect, asked.Expect)
		rec.PreviewWaived = asked.PreviewWaived // A preview covers the earlier edits too.
		if len(asked.Undoes) > 0 {
			rec.Undoes = asked.Undoes
		}
		rec.GathersUntil = at.Add(min(editsPauseFor, editsGatherFor-at.Sub(rec.Started)))
		if rec.Strategy == StrategyAll { // an edit that asked for gates gets them
			rec.Strategy, rec.Steps = asked.Strategy, asked.Steps
			rec.DefaultSteps, rec.AtOnce = asked.DefaultSteps, asked.AtOnce
		}
	})
	if isNew {
		c.record(events.RolloutQueued, out, out.Author, out.Reason)
	}
	return &out
}
