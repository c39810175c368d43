package rollout_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout"
)

// rollOutAs completes a rollout of a revision, and returns it as it began.
func (tm team) rollOutAs(author string, n binnacle.Revision) api.Rollout {
	tm.t.Helper()
	ro, err := tm.StartRollout(tm.t.Context(), def, api.NewRollout{Revision: n, Strategy: rollout.StrategyAll}, author)
	tm.must(err)
	tm.live(tm.t, time.Minute)
	return ro
}

// editTo makes an edit with a given result.
func (tm team) editTo(author string, config []byte) api.Edited {
	tm.t.Helper()
	change := func(rollout.Document) ([]byte, *api.Sources, error) { return config, nil, nil }
	edited, err := tm.Edit(tm.t.Context(), def, rollout.Edit{Change: change, Author: author})
	tm.must(err)
	return edited
}

// withKeys adds keys to the first endpoint of a configuration.
func withKeys(config []byte, keys string) []byte {
	return bytes.Replace(config, []byte(`"backend"`), []byte(keys+`, "backend"`), 1)
}

func withTimeout(seconds int) []byte {
	return withKeys(withEndpoints("a"), fmt.Sprintf(`"timeout": "%ds"`, seconds))
}

const keyCheck = `"extra_config": {"auth/api-keys": {"roles": ["user"]}}`

func TestAnOlderRevisionNamesTheLiveChangeThatItUndoes(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		older := tm.editAs("ann", "a", "b")
		tm.rollOutAs("cy", tm.editAs("cy", "a", "b", "c"))
		tm.editAs("dee", "a", "b", "c", "d")

		plan, err := tm.PlanRollout(t.Context(), def, older, "ann")
		tm.must(err)
		tm.wantNamed("the plan", plan.Undoes, "3 cy")
		tm.wantNamed("the plan's drafts", plan.LeftOut, "4 dee")
		own, err := tm.PlanRollout(t.Context(), def, older, "cy")
		tm.must(err)
		tm.wantNamed("the plan of its author", own.Undoes, "")

		tm.wantNamed("the rollout", tm.rollOutAs("ann", older).Undoes, "3 cy")
		tm.wantListed("3 cy, 4 dee")
		tm.must(tm.applyAgain(3, nil))
		tm.wantFile(withEndpoints("a", "b", "c"))
		tm.wantListed("4 dee")
	})
}

func TestAFileUndoesOnlyWhatItTakesBack(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"from before all changes": {withKeys(withEndpoints("a", "z"), `"timeout": "1s"`), "4 cy"},
		"from between them":       {withKeys(withEndpoints("a", "z"), `"timeout": "2s"`), "4 cy"},
		"with the changes":        {withKeys(withEndpoints("a", "z"), `"timeout": "3s"`), ""},
		"with a value of its own": {withTimeout(9), ""},
	} {
		t.Run(name, func(t *testing.T) {
			teamTest(t, func(t *testing.T, tm team) {
				tm.rollOutAs("bob", tm.pushAs("bob", api.NewRevision{Config: withTimeout(1)}).Number)
				tm.rollOutAs("ann", tm.editTo("ann", withTimeout(2)).Number)
				tm.rollOutAs("cy", tm.editTo("cy", withTimeout(3)).Number)

				tm.wantNamed("the dry run", tm.pushAs("bob", api.NewRevision{Config: c.file, DryRun: true}).Undoes, c.want)
				pushed := tm.pushAs("bob", api.NewRevision{Config: c.file, ForRollout: true})
				tm.wantNamed("the rollout", tm.rollOutAs("bob", pushed.Number).Undoes, c.want)
				tm.wantListed(c.want)
			})
		})
	}
}

func TestAnEditUndoesNothingThatItsAuthorHasSeen(t *testing.T) {
	teamTest(t, func(_ *testing.T, tm team) {
		tm.rollOutAs("cy", tm.editAs("cy", "a", "c"))
		tm.wantNamed("the rollout", tm.rollOutAs("ann", tm.editAs("ann", "a")).Undoes, "")
		tm.wantListed("")
	})
}

func TestAnAbortBringsTheUndoneChangeBack(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.rollOutAs("cy", tm.pushAs("cy", api.NewRevision{Config: withEndpoints("a", "c")}).Number)
		tm.rollOutAs("dee", tm.pushAs("dee", api.NewRevision{Config: withEndpoints("a", "c", "d")}).Number)
		ro := tm.start(t, def, 1)
		tm.wantListed("2 cy, 3 dee")
		_, err := tm.Abort(t.Context(), ro.ID, "ann")
		tm.must(err)
		tm.wantListed("")
	})
}

func TestARollbackAndAGroupInGitOnlyNameWhatTheyUndo(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.rollOutAs("cy", tm.editAs("cy", "a", "c"))
		ro, err := tm.Rollback(t.Context(), def, "ann")
		tm.must(err)
		tm.wantNamed("the rollback", ro.Undoes, "2 cy")
		tm.live(t, time.Minute)
		tm.wantListed("")

		tm.rollOutAs("cy", tm.editAs("cy", "a", "e"))
		_, err = tm.SetGit(t.Context(), def, "https://git.example.com/shop")
		tm.must(err)
		pushed := tm.pushAs("bob", api.NewRevision{Config: withEndpoints("a", "z"), ForRollout: true})
		tm.wantNamed("the pipeline", tm.rollOutAs("bob", pushed.Number).Undoes, "3 cy")
		tm.wantListed("")
	})
}

func TestAnEditSaysWhatItDropsOfADraft(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editTo("cy", withKeys(withTimeout(2), keyCheck))
		cached := withKeys(withTimeout(2), `"cache_ttl": "1s"`)
		kept := tm.editTo("ann", withKeys(cached, keyCheck))
		if kept.Drafts[0].Undone || len(kept.Drops) > 0 {
			t.Errorf("an edit beside the draft has %+v and %+v", kept.Drafts, kept.Drops)
		}
		dropped := tm.editTo("ann", cached)
		if !dropped.Drafts[0].Undone || dropped.Drafts[1].Undone {
			t.Errorf("got %+v; want only the first draft undone", dropped.Drafts)
		}
		if len(dropped.Drops) != 1 || dropped.Drops[0].Subject != "GET /a" {
			t.Errorf("got %+v; want the key check of GET /a", dropped.Drops)
		}
	})
}

func TestAPipelineNamesTheProtectionOfADraftThatItLeavesOut(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editTo("cy", withKeys(withEndpoints("a"), keyCheck))
		pushed := tm.deploy("a", "z")
		if len(pushed.LeftOut) != 1 || !strings.Contains(pushed.LeftOut[0].Loses, "auth/api-keys") {
			t.Errorf("got %+v; want the draft with its key check", pushed.LeftOut)
		}
	})
}
