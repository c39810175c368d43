package rollout_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout"
)

// stage makes an edit without a rollout.
func (w *world) stage(f guardedFile) binnacle.Revision {
	change := func(rollout.Document) ([]byte, *api.Sources, error) { return f.bytes(), nil, nil }
	edited, err := w.Edit(w.t.Context(), def, rollout.Edit{Change: change})
	w.must(err)
	return edited.Number
}

func (w *world) wantCurrent(when string, current, setAside binnacle.Revision) {
	w.t.Helper()
	groups, err := w.Groups(w.t.Context())
	w.must(err)
	isListed := slices.ContainsFunc(w.Troubles(), func(line api.Trouble) bool { return line.Key == "set-aside/"+string(def) })
	if g := groups[0]; g.Current != current || g.SetAside != setAside || isListed != (setAside != 0) {
		w.t.Errorf("%s: got %+v and %v; want the current revision %d, and %d set aside", when, g, w.Troubles(), current, setAside)
	}
}

func TestARefusalKeepsPendingEdits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		first, second := w.stage(guardedFile{change: 1}), w.stage(guardedFile{change: 2})
		w.rollOut(first, false)
		w.wantCurrent("after a demand for a preview", second, 0)

		mistake := guardedFile{change: 3, open: 1}
		refused := w.pushFile(mistake, true)
		w.rollOut(refused, false)
		w.wantCurrent("after a refused push", second, refused)
		w.pushFile(mistake, false)
		w.wantCurrent("after the same push without a rollout", second, refused)

		corrected := w.pushFile(guardedFile{change: 4}, true)
		w.rollOut(corrected, false)
		w.wantCurrent("after a corrected push", corrected, 0)
	})
}

func TestEditsOfARefusedRevisionAreSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		refused := w.stage(guardedFile{change: 1, open: 1})
		onTop := w.stage(guardedFile{change: 2, open: 1})
		w.must(w.SetAside(t.Context(), def, refused))
		w.wantCurrent("after the refusal", 1, refused)
		w.rollOut(refused, true)
		w.wantCurrent("after consent", onTop, 0)
	})
}

func TestOnlyThePreviewIsWaivedWhileNodesAreAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		refused := w.pushFile(guardedFile{change: 1}, true)
		w.must(w.SetAside(t.Context(), def, refused))
		w.fleet.set(def)
		ro, _ := w.rollOut(w.pushFile(guardedFile{change: 2}, true), false)
		if !strings.Contains(ro.PreviewWaived, "away") || len(ro.Absent) != len(w.nodes) {
			t.Errorf("got %+v; want a waiver, and all nodes absent", ro)
		}
		for _, n := range w.nodes {
			w.must(w.Forget(n.id))
		}
		for _, n := range []binnacle.Revision{refused, w.pushFile(guardedFile{change: 3, open: 1}, true)} {
			if _, err := w.StartRollout(t.Context(), def, api.NewRollout{Revision: n}, "ann"); status(err) != http.StatusConflict {
				t.Errorf("revision %d without consent: got %v; want a conflict", n, err)
			}
		}
	})
}
