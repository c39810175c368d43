package rollout_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout"
)

func TestEveryGroupNeedsConsentToLoseAProtection(t *testing.T) {
	const first, second = "protection_lost:GET /e0", "protection_lost:GET /e1"
	opened := guardedFile{change: 1, open: 1 | 2}
	for name, c := range map[string]struct {
		asked api.NewRollout
		// lacks has the flags that the refusal names.
		lacks string
	}{
		"nothing":           {api.NewRollout{}, "--accept '" + first + "' --accept '" + second + "',"},
		"a skipped preview": {api.NewRollout{SkipPreview: "no time"}, "--accept '" + first + "' --accept '" + second + "',"},
		"one of two":        {api.NewRollout{Accept: []string{first}}, "add --accept '" + second + "',"},
		"another kind":      {api.NewRollout{Accept: []string{"check_lost"}}, "--accept '" + first + "'"},
		"both":              {api.NewRollout{Accept: []string{first, second}}, ""},
		"their kind":        {api.NewRollout{Accept: []string{"protection_lost"}}, ""},
		"consent":           {api.NewRollout{Consent: true}, ""},
	} {
		for way, rollOut := range map[string]func(w *world) error{
			"push": func(w *world) error {
				asked := c.asked
				asked.Revision = w.pushFile(opened, true)
				_, err := w.StartRollout(w.t.Context(), def, asked, "ann")
				return err
			},
			"edit": func(w *world) error {
				_, err := w.Edit(w.t.Context(), def, editTo(opened, new(c.asked)))
				return err
			},
		} {
			t.Run(way+" with "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorldWithoutPreviews(t)
					w.approved[opened] = c.lacks == ""
					err := rollOut(w)
					w.pass()
					p, _ := errors.AsType[*api.Problem](err)
					switch {
					case c.lacks == "" && (err != nil || w.desiredFile() != opened):
						t.Errorf("got %v, and the group runs %+v; want the change", err, w.desiredFile())
					case c.lacks == "":
					case p == nil || p.Type != api.ProblemLostProtection || !strings.Contains(p.Detail, c.lacks):
						t.Errorf("got %v; want a refusal with %s", err, c.lacks)
					case w.fileOf(w.Current(def)) != guardedFile{}:
						t.Errorf("the next edit builds on %+v; want the file that the group runs", w.fileOf(w.Current(def)))
					}
				})
			})
		}
	}
}

func newWorldWithoutPreviews(t *testing.T) *world {
	w := newWorld(t, 1)
	_, err := w.SetRequirement(t.Context(), def, rollout.Requirement{})
	w.must(err)
	return w
}

func TestALossNeedsConsentOnceAndARollbackNever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWithoutPreviews(t)
		edit := func(f guardedFile, asked api.NewRollout) error {
			w.approved[f] = true
			_, err := w.Edit(t.Context(), def, editTo(f, &asked))
			return err
		}
		if err := edit(guardedFile{change: 1}, api.NewRollout{Accept: []string{"GET /e0"}}); status(err) != http.StatusUnprocessableEntity {
			t.Errorf("with an endpoint alone: got %v; want status 422", err)
		}
		w.must(edit(guardedFile{change: 1, open: 1}, api.NewRollout{Consent: true}))
		w.must(edit(guardedFile{change: 2, open: 1}, api.NewRollout{})) // The first has yet to begin.
		w.pass()
		w.must(edit(guardedFile{change: 3}, api.NewRollout{}))
		w.pass()
		_, err := w.Rollback(t.Context(), def, "ann")
		w.must(err)
		w.pass()
		if got := w.desiredFile(); got.open != 1 {
			t.Errorf("after the rollback, the group runs %+v; want the open endpoint", got)
		}
	})
}
