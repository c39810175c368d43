package rollout_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/rollout"
)

// withEndpoints returns a configuration that has an endpoint for each path.
func withEndpoints(paths ...string) []byte {
	var endpoints []string
	for _, path := range paths {
		endpoints = append(endpoints, fmt.Sprintf(`{"endpoint": "/%s", "backend": [{"url_pattern": "/"}]}`, path))
	}
	return fmt.Appendf(nil, `{"version": 3, "host": ["http://a.test"], "endpoints": [%s]}`, strings.Join(endpoints, ", "))
}

// A team works on a group whose revision 1 has the endpoint /a.
type team struct{ *world }

func newTeam(t *testing.T) team {
	w := &world{t: t, store: statetest.Memory(t)}
	w.bench = open(t, w.store, nil)
	w.fleet.set(def, five...)
	w.stop = w.run(t)
	tm := team{w}
	tm.deploy("a")
	return tm
}

func (tm team) pushAs(author string, r api.NewRevision) api.CreatedRevision {
	tm.t.Helper()
	r.Author = author
	created, err := tm.CreateRevision(tm.t.Context(), def, r)
	tm.must(err)
	return created
}

// deploy pushes a file with the given endpoints, and completes its rollout.
func (tm team) deploy(paths ...string) api.CreatedRevision {
	created := tm.pushAs("bob", api.NewRevision{Config: withEndpoints(paths...), ForRollout: true})
	tm.start(tm.t, def, created.Number)
	tm.live(tm.t, time.Minute)
	return created
}

// editAs makes an edit whose result has the given endpoints.
func (tm team) editAs(author string, paths ...string) binnacle.Revision {
	tm.t.Helper()
	change := func(rollout.Document) ([]byte, *api.Sources, error) { return withEndpoints(paths...), nil, nil }
	edited, err := tm.Edit(tm.t.Context(), def, rollout.Edit{Change: change, Author: author})
	tm.must(err)
	return edited.Number
}

func (tm team) applyAgain(n binnacle.Revision, asked *api.NewRollout) error {
	e, err := tm.Reapplying(tm.t.Context(), def, n)
	if err == nil {
		e.Author, e.Rollout = "bob", asked
		_, err = tm.Edit(tm.t.Context(), def, e)
	}
	return err
}

func (tm team) wantFile(want []byte) {
	tm.t.Helper()
	current, err := tm.Document(tm.t.Context(), def, 0)
	tm.must(err)
	if !bytes.Equal(current.Text, want) {
		tm.t.Errorf("got the current revision %s; want %s", current.Text, want)
	}
}

// wantNamed wants the given drafts, written as "2 ann, 3 cy".
func (tm team) wantNamed(where string, drafts []api.LeftOutDraft, want string) {
	tm.t.Helper()
	var got []string
	for _, d := range drafts {
		got = append(got, fmt.Sprint(d.Revision, " ", d.Author))
	}
	if strings.Join(got, ", ") != want {
		tm.t.Errorf("%s names %q; want %q", where, got, want)
	}
}

// wantListed wants the given drafts in the history, and a line of the status if there are any.
func (tm team) wantListed(want string) {
	tm.t.Helper()
	revisions, err := tm.Revisions(tm.t.Context(), def)
	tm.must(err)
	var listed []api.LeftOutDraft
	for _, rev := range revisions {
		if rev.State == api.RevisionLeftOut {
			listed = append(listed, api.LeftOutDraft{Revision: rev.Number, Author: rev.Author})
		}
	}
	tm.wantNamed("the history", listed, want)
	hasLine := false
	for _, line := range tm.Troubles() {
		hasLine = hasLine || line.Key == "left-out/default" && line.Severity == api.Info
	}
	if hasLine != (want != "") {
		tm.t.Errorf("got the status %v for the drafts %q", tm.Troubles(), want)
	}
}

func teamTest(t *testing.T, test func(t *testing.T, tm team)) {
	synctest.Test(t, func(t *testing.T) { test(t, newTeam(t)) })
}

func TestAPushNamesWhatItLeavesOut(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		tm.editAs("cy", "a", "b", "c")
		file := withEndpoints("a", "b", "z")
		tm.wantNamed("a dry run", tm.pushAs("bob", api.NewRevision{Config: file, DryRun: true}).LeftOut, "3 cy")
		tm.wantListed("")
		tm.wantNamed("the push", tm.pushAs("bob", api.NewRevision{Config: file}).LeftOut, "3 cy")
		tm.wantListed("3 cy")

		// The file had Ann's change in it, and its correction has not. Bob's own file needs no decision.
		tm.wantNamed("the next push", tm.pushAs("bob", api.NewRevision{Config: withEndpoints("a", "y")}).LeftOut, "2 ann, 4 bob")
		tm.stop()
		tm.bench = open(t, tm.store, nil)
		tm.wantListed("2 ann, 3 cy")

		tm.must(tm.applyAgain(3, nil))
		tm.wantFile(withEndpoints("a", "y", "c"))
		tm.must(tm.DropDraft(t.Context(), def, 2))
		tm.wantListed("")
		if err := tm.applyAgain(2, nil); status(err) != http.StatusConflict {
			t.Errorf("applying a dropped draft: got %v; want a conflict", err)
		}
	})
}

func TestAFileWithTheDraftsLeavesNothingOut(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		tm.editAs("cy", "a", "c") // It takes back Ann's change.
		tm.wantNamed("the push", tm.deploy("a", "c", "z").LeftOut, "")
		tm.wantListed("")

		n := tm.editAs("ann", "a", "c", "z", "d")
		tm.wantNamed("a push for a rollout", tm.deploy("a", "y").LeftOut, fmt.Sprint(n, " ann"))
		tm.wantListed(fmt.Sprint(n, " ann"))
		tm.deploy("a", "y", "d")
		tm.wantListed("")
	})
}

func TestADraftThatWasKeptKeepsItsAuthor(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		tm.deploy("a", "y")
		tm.must(tm.applyAgain(2, nil))
		tm.wantNamed("the next push", tm.deploy("a", "z").LeftOut, "2 ann")
		tm.wantListed("2 ann")
	})
}

func TestDroppingAFileLeavesOutTheDraftsInIt(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		pushed := tm.pushAs("bob", api.NewRevision{Config: withEndpoints("a", "b", "z")})
		tm.must(tm.DropDraft(t.Context(), def, pushed.Number))
		tm.wantListed("2 ann")
	})
}

func TestARollbackNamesLaterDrafts(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.deploy("a", "bad")
		tm.editAs("ann", "a", "bad", "b")
		plan, err := tm.PlanRollback(def, 0)
		tm.must(err)
		tm.wantNamed("the plan", *plan.LeftOut, "3 ann")
		ro, err := tm.Rollback(t.Context(), def, "bob")
		tm.must(err)
		tm.wantNamed("the rollback", ro.LeftOut, "3 ann")
		tm.must(tm.applyAgain(3, nil))
		tm.wantFile(withEndpoints("a", "b"))
		tm.wantListed("")
	})
}

func TestARolloutThatGoesBackNamesItsDrafts(t *testing.T) {
	for name, end := range map[string]func(team, api.Rollout){
		"abort": func(tm team, ro api.Rollout) {
			aborted, err := tm.Abort(tm.t.Context(), ro.ID, "bob")
			tm.must(err)
			tm.wantNamed("the abort", aborted.LeftOut, "2 ann, 4 cy")
		},
		"failure": func(tm team, _ api.Rollout) {
			tm.refuse(tm.t, "n1", def, "no such file")
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			teamTest(t, func(t *testing.T, tm team) {
				tm.editAs("ann", "a", "b")
				ro := tm.steps(t, tm.editAs("bob", "a", "b", "bad"))
				tm.editAs("cy", "a", "b", "bad", "c")
				time.Sleep(time.Second)
				end(tm, ro)
				tm.wantNamed("the rollout", tm.rollout(t, ro.ID).LeftOut, "2 ann, 4 cy")
				tm.wantListed("2 ann, 4 cy")
				tm.steps(t, 4)
				tm.wantListed("")
			})
		})
	}
}

func TestAFailedGateNamesLaterDrafts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tel, _ := stepped(t, statetest.Memory(t))
		tm := team{&world{t: t, bench: b}}
		tel.set(2, 50, 0.5)
		ro := b.steps(t, 2)
		tm.editAs("cy", "c")
		b.live(t, 2*time.Minute)
		ro = b.rollout(t, ro.ID)
		if !strings.HasPrefix(ro.Reason, api.GateFailed) {
			t.Fatalf("got %s, %q; want a failed gate", ro.State, ro.Reason)
		}
		tm.wantNamed("the rollout", ro.LeftOut, "3 cy")
	})
}

func TestAnEditThatSkipsTheQueueNamesDrafts(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		change := func(rollout.Document) ([]byte, *api.Sources, error) { return withEndpoints("a", "fix"), nil, nil }
		edited, err := tm.Edit(t.Context(), def, rollout.Edit{Change: change, SkipQueue: true, Rollout: &api.NewRollout{}})
		tm.must(err)
		tm.wantNamed("its rollout", edited.Rollout.LeftOut, "2 ann")
	})
}

func TestADraftIsAppliedToItsSource(t *testing.T) {
	const file = "version: 3\n# the shop\nname: shop\nhost: [\"http://a.test\"]\ntimeout: 1s\nendpoints: []\n"
	teamTest(t, func(t *testing.T, tm team) {
		replace := func(pairs ...string) []byte { return []byte(strings.NewReplacer(pairs...).Replace(file)) }
		tm.start(t, def, tm.pushAs("bob", api.NewRevision{Config: replace()}).Number)
		edited, err := tm.Edit(t.Context(), def, rollout.Edit{Change: func(rollout.Document) ([]byte, *api.Sources, error) {
			return replace("1s", "2s"), nil, nil
		}})
		tm.must(err)

		tm.pushAs("bob", api.NewRevision{Config: replace("1s", "3s")})
		if err := tm.applyAgain(edited.Number, nil); status(err) != http.StatusConflict || !strings.Contains(err.Error(), "line 5") {
			t.Errorf("with another timeout: got %v; want a conflict in line 5", err)
		}
		tm.pushAs("bob", api.NewRevision{Config: replace("name: shop", "name: mall")})
		tm.must(tm.applyAgain(edited.Number, nil))
		tm.wantFile(replace("name: shop", "name: mall", "1s", "2s"))
	})
}

func TestAnAppliedDraftNeedsConsentAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tm := team{newWorldWithoutPreviews(t)}
		n := tm.stage(guardedFile{open: 1})
		tm.pushAs("bob", api.NewRevision{Config: bytes.Replace(guardedFile{}.bytes(), []byte("a.test"), []byte("b.test"), 1)})
		if err := tm.applyAgain(n, &api.NewRollout{}); status(err) != http.StatusConflict || !strings.Contains(err.Error(), "GET /e0") {
			t.Errorf("without consent: got %v; want a refusal for GET /e0", err)
		}
		tm.wantListed(fmt.Sprint(n, " "))
		tm.must(tm.applyAgain(n, &api.NewRollout{Consent: true}))
		tm.wantListed("")
	})
}

func TestTheHistoryKeepsWhatIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, statetest.Memory(t), nil, func(o *rollout.Options) { o.KeepRevisions = 3 })
		tm := team{&world{t: t, bench: b}}
		tm.pushAs("bob", api.NewRevision{Config: withEndpoints("a")})
		tm.editAs("ann", "a", "b")
		for i := range 6 {
			tm.pushAs("bob", api.NewRevision{Config: withEndpoints("a", fmt.Sprint(i))})
		}
		tm.must(tm.applyAgain(2, nil))
		tm.wantFile(withEndpoints("a", "5", "b"))
	})
}
