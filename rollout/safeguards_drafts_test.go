package rollout_test

import (
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout"
)

// This file has the edits and drafts of TestSafeguardsHoldInAnyOrder.

// editTo returns an edit whose result is f.
func editTo(f guardedFile, asked *api.NewRollout) rollout.Edit {
	change := func(rollout.Document) ([]byte, *api.Sources, error) { return f.bytes(), nil, nil }
	return rollout.Edit{Change: change, Rollout: asked}
}

// nextEdit returns a change of the current revision, and the endpoint that it opens, if it opens one.
// Some changes guard an endpoint again.
func (w *world) nextEdit() (f guardedFile, opened uint) {
	w.changes++
	f = guardedFile{w.changes, w.fileOf(w.Current(def)).open}
	switch w.dice.IntN(3) {
	case 0:
		opened = w.anyEndpoint() &^ f.open
		f.open |= opened
	case 1:
		f.open &^= w.anyEndpoint()
	}
	return f, opened
}

// storeDraft stores an edit or a push without a rollout.
func (w *world) storeDraft() {
	f, _ := w.nextEdit()
	if w.dice.IntN(3) == 0 {
		w.tell("push the draft %+v", f)
		w.pushFile(f, false)
		return
	}
	w.tell("store the draft %+v", f)
	w.stage(f)
}

// edit rolls an edit out, as --yes does, or --skip-preview with --accept.
func (w *world) edit() {
	f, opened := w.nextEdit()
	asked := &api.NewRollout{Strategy: rollout.StrategyAll, SkipPreview: "only my change", Accept: []string{api.ImpactProtectionLost}}
	if w.dice.IntN(2) == 0 {
		w.preview(f.bytes(), api.PreviewFindings{})
		asked = &api.NewRollout{Strategy: rollout.StrategyAll, Consent: true}
	}
	w.tell("edit to %+v, with consent to open %d", f, opened)
	w.approved[f] = f.open&^(w.desiredFile().open|opened) == 0
	_, err := w.Edit(w.t.Context(), def, editTo(f, asked))
	isRightlyRefused := status(err) == http.StatusConflict && !w.approved[f]
	if !isRightlyRefused {
		w.must(err)
	}
}

// acceptDrafts rolls out the current revision by its number, with consent.
func (w *world) acceptDrafts() {
	n := w.Current(def)
	if n == w.GroupRevision(def).Number {
		return
	}
	f := w.fileOf(n)
	w.tell("accept the drafts up to %+v", f)
	w.approved[f] = true
	if _, isStarted := w.rollOut(n, true); !isStarted {
		w.fail("a rollout with consent was refused")
	}
}

// dropDraft drops one of the drafts, if there are any.
func (w *world) dropDraft() {
	drafts := w.inState(api.RevisionDraft)
	if len(drafts) == 0 {
		return
	}
	i := w.dice.IntN(len(drafts))
	w.tell("drop the draft %+v", w.fileOf(drafts[i]))
	w.must(w.DropDraft(w.t.Context(), def, drafts[i]))
	if left := w.inState(api.RevisionDraft); !slices.Equal(left, drafts[:i]) {
		w.fail("the drafts %v are left of %v; want those before %d", left, drafts, drafts[i])
	}
}

// inState returns the revisions that have a state.
func (w *world) inState(state api.RevisionState) (found []binnacle.Revision) {
	revisions, err := w.Revisions(w.t.Context(), def)
	w.must(err)
	for _, rev := range revisions {
		if rev.State == state {
			found = append(found, rev.Number)
		}
	}
	return found
}
