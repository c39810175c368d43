package rollout_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/rollout"
)

// editText edits the current revision by replacing a text in it.
func (w *world) editText(old, replacement string, asked *api.NewRollout) (api.Edited, error) {
	change := func(d rollout.Document) ([]byte, *api.Sources, error) {
		return bytes.Replace(d.Config, []byte(old), []byte(replacement), 1), nil, nil
	}
	return w.Edit(w.t.Context(), def, rollout.Edit{Change: change, Rollout: asked})
}

// wantBlocked wants the refusal of an edit that has all the given words.
func wantBlocked(t *testing.T, err error, words ...string) {
	t.Helper()
	p, _ := errors.AsType[*api.Problem](err)
	if p == nil || p.Status != http.StatusConflict || p.Type != api.ProblemHarmfulDraft {
		t.Fatalf("got %v; want a refusal for a draft", err)
	}
	for _, word := range words {
		if !strings.Contains(p.Detail, word) {
			t.Errorf("the refusal lacks %q: %s", word, p.Detail)
		}
	}
}

// harmsByDraft returns the number of harms of each draft, such as "2:0 3:1".
func harmsByDraft(drafts []api.Draft) string {
	var parts []string
	for _, d := range drafts {
		parts = append(parts, fmt.Sprintf("%d:%d", d.Revision, len(d.Harms)))
	}
	return strings.Join(parts, " ")
}

var skipsPreview = &api.NewRollout{SkipPreview: "only my change"}

func TestEachDraftHasItsOwnHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.pushFile(guardedFile{change: 1}, false)
		w.stage(guardedFile{change: 2, open: 1})
		w.stage(guardedFile{change: 3, open: 1})
		w.stage(guardedFile{change: 4, open: 1 | 2})
		if lines := w.Troubles(); len(lines) != 1 || !strings.Contains(lines[0].Subject, "2, 3, 4, 5") {
			t.Errorf("got the status %v; want one line with all drafts", lines)
		}

		last := editTo(guardedFile{change: 5, open: 1 | 2 | 4}, skipsPreview)
		_, err := w.Edit(t.Context(), def, last)
		wantBlocked(t, err, "revision 3 exposes at GET /e0", "revision 5 exposes at GET /e1", "rollout start 5", "config drop 3")

		_, err = w.SetRequirement(t.Context(), def, rollout.Requirement{Preview: false})
		w.must(err)
		last.Rollout = &api.NewRollout{Consent: true}
		edited, err := w.Edit(t.Context(), def, last)
		if got := harmsByDraft(edited.Drafts); err != nil || got != "2:0 3:1 4:0 5:1" || edited.Rollout == nil {
			t.Errorf("without the requirement: got the harms %q, %v; want a rollout, and one harm each of 3 and 5", got, err)
		}
		if lines := w.Troubles(); lines != nil {
			t.Errorf("with a queued rollout: got the status %v; want none", lines)
		}
	})
}

func TestAnEditDoesNotDisguiseADraft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.stage(guardedFile{change: 1, open: 1})
		_, err := w.editText(`"/e0"`, `"/moved"`, skipsPreview)
		wantBlocked(t, err, "revision 2", "/moved")
		_, err = w.editText("absent", "", skipsPreview)
		wantBlocked(t, err, "revision 2")
	})
}

func TestADraftRemovesTraffic(t *testing.T) {
	trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
		w := newWorldWith(t, 1, traffic)
		w.serve(2, func(guardedFile, int) response { return response{status: http.StatusOK} })
		for _, path := range []string{`"/e0"`, `"/e1"`} {
			_, err := w.editText(path, strings.Replace(path, "e", "new", 1), nil)
			w.must(err)
		}
		_, err := w.editText("a.test", "b.test", skipsPreview)
		wantBlocked(t, err, "revision 3 removes GET /e1", "config drop 3")
	})
}

func TestABreakingPreviewIsBlamedOnItsChange(t *testing.T) {
	const ofDraft, ofEdit = `"/e0", `, `"/e1", `
	for _, broken := range []string{"GET /e0", "GET /e1"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			_, err := w.editText(ofDraft, ofDraft+`"output_encoding": "xml", `, nil)
			w.must(err)
			draft, err := w.Document(t.Context(), def, 0)
			w.must(err)
			const change = ofEdit + `"output_encoding": "xml", `
			found := api.PreviewEndpoint{Endpoint: broken, Compared: 9, Different: 9, Differences: []api.PreviewDifference{{Kind: api.DiffFieldLost, Name: "id", Count: 9, Breaking: true}}}
			w.preview(bytes.Replace(draft.Config, []byte(ofEdit), []byte(change), 1), api.PreviewFindings{Endpoints: []api.PreviewEndpoint{found}})
			_, err = w.editText(ofEdit, change, &api.NewRollout{Consent: true})
			if broken == "GET /e0" {
				wantBlocked(t, err, "revision 2 has breaking differences at GET /e0")
			} else {
				w.must(err)
			}
		})
	}
}

func TestConsentToOneKeyCoversNoOther(t *testing.T) {
	type replacement struct{ old, now string }
	atEndpoint := func(key string) replacement { return replacement{`"/e0", `, `"/e0", ` + key + ", "} }
	var (
		drops   = replacement{`"url_pattern": "/"`, `"url_pattern": "/", "deny": ["id"]`}
		encodes = replacement{`"version": 3`, `"version": 3, "output_encoding": "xml"`}
		timeout = atEndpoint(`"timeout": "9s"`)
		xml     = atEndpoint(`"output_encoding": "xml"`)
	)
	for name, c := range map[string]struct {
		drafts []replacement
		edit   replacement
		// blamed is the start of the harm, or empty if the edit passes.
		blamed string
	}{
		"a timeout after a lost field":         {[]replacement{drops}, timeout, "revision 2 has breaking differences at GET /e0"},
		"a timeout after a service's encoding": {[]replacement{encodes}, timeout, "revision 2 has breaking differences at GET /e0"},
		"two keys that can break":              {[]replacement{timeout, drops}, xml, "revision 3 changes GET /e0 too"},
		"a lost field after a timeout":         {[]replacement{timeout}, drops, ""},
		"the draft's own key":                  {[]replacement{xml}, replacement{`"xml"`, `"yaml"`}, ""},
		"a further item of the draft's list":   {[]replacement{drops}, replacement{`["id"]`, `["id", "name"]`}, "revision 2 changes GET /e0 too"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				for _, draft := range c.drafts {
					_, err := w.editText(draft.old, draft.now, nil)
					w.must(err)
				}
				current, err := w.Document(t.Context(), def, 0)
				w.must(err)
				lost := api.PreviewDifference{Kind: api.DiffFieldLost, Name: "id", Count: 9, Breaking: true}
				found := api.PreviewEndpoint{Endpoint: "GET /e0", Compared: 9, Different: 9, Differences: []api.PreviewDifference{lost}}
				w.preview(bytes.Replace(current.Config, []byte(c.edit.old), []byte(c.edit.now), 1), api.PreviewFindings{Endpoints: []api.PreviewEndpoint{found}})
				_, err = w.editText(c.edit.old, c.edit.now, &api.NewRollout{Consent: true})
				if c.blamed == "" {
					w.must(err)
				} else {
					wantBlocked(t, err, c.blamed)
				}
			})
		})
	}
}

func TestRevisionStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.pushHarmless()
		w.pass()
		w.pushHarmless()
		w.pass()
		w.rollBack()
		w.pass()

		w.pushHarmless()
		refusal := &api.LedgerEntry{RevisionRef: w.GroupRevision(def), Error: "no such file"}
		w.must(w.Report(t.Context(), "n1", def, api.Status{Attempted: refusal}))
		w.nodes[0].isAway = true
		w.pass()
		w.stage(guardedFile{change: 50})
		w.pushHarmless()
		w.pass()

		dropped := w.stage(guardedFile{change: 51})
		w.stage(guardedFile{change: 52})
		w.must(w.DropDraft(t.Context(), def, dropped))
		_, err := w.Edit(t.Context(), def, editTo(guardedFile{change: 53}, skipsPreview))
		w.must(err)
		w.stage(guardedFile{change: 54})

		for state, want := range map[api.RevisionState][]binnacle.Revision{
			api.RevisionReplaced: {1, 2}, api.RevisionRolledBack: {3}, api.RevisionFailed: {4}, api.RevisionLeftOut: {5},
			api.RevisionDesired: {6}, api.RevisionSetAside: {7, 8}, api.RevisionRollingOut: {9}, api.RevisionDraft: {10},
		} {
			if got := w.inState(state); !slices.Equal(got, want) {
				t.Errorf("%s: got the revisions %v; want %v", state, got, want)
			}
		}
		w.must(w.DropDraft(t.Context(), def, 5))
		if got := w.inState(api.RevisionStored); !slices.Equal(got, []binnacle.Revision{5}) {
			t.Errorf("stored: got the revisions %v; want the dropped 5", got)
		}
		if err := w.DropDraft(t.Context(), def, 6); status(err) != http.StatusConflict {
			t.Errorf("dropping the desired revision: got %v; want a conflict", err)
		}
	})
}
