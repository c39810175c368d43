package rollout

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// An edit can overwrite what it builds on, as when a merge keeps one side of a conflict. This file finds what is then missing.

func carriesOthers(drafts []api.Draft, author string) bool {
	return slices.ContainsFunc(drafts, func(d api.Draft) bool { return d.Author != author })
}

// markUndone sets Undone in the newest of the drafts that d carries.
func (ed *editor) markUndone(ctx context.Context, current Document, d *draft, drafts []api.Draft) {
	for i := max(len(drafts)-maxCompared, 0); i < len(drafts); i++ {
		rev, err := ed.revisions.byNumber(current.Group, drafts[i].Revision)
		if err == nil && rev.Parent != 0 {
			drafts[i].Undone = !ed.revisions.hasChange(ctx, rev.Group, d.config, rev.Parent, rev.Number)
		}
	}
}

// droppedProtections returns what d loses of current, except for what it also loses of the revision that the nodes run.
// A rollout asks for consent to that.
func (ed *editor) droppedProtections(ctx context.Context, current Document, d *draft) []api.Impact {
	ed.db.mu.Lock()
	desired := ed.db.groupLocked(current.Group).desired.Number
	ed.db.mu.Unlock()
	if desired == current.Number {
		return nil
	}
	dropped := ed.differ.lossesBetween(current.Group, current.Config, d.config)
	if len(dropped) == 0 || desired == 0 {
		return dropped
	}
	live, _ := ed.differ.lossesOf(ctx, current.Group, desired, d.config) // Without them, too many are named.
	return slices.DeleteFunc(dropped, func(i api.Impact) bool {
		return slices.ContainsFunc(live, func(other api.Impact) bool { return other.Text == i.Text })
	})
}
