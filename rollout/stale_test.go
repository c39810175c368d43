package rollout_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func wantRefusal(t *testing.T, err error, code int, want string) {
	t.Helper()
	if status(err) != code || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v; want status %d and %q", err, code, want)
	}
}

func TestAStalePushIsRefused(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		tm.editAs("ann", "a", "b")
		push := api.NewRevision{Config: withEndpoints("a", "z"), IfMatch: api.RevisionETag(1)}
		_, err := tm.CreateRevision(t.Context(), def, push)
		wantRefusal(t, err, http.StatusPreconditionFailed, "revision 2 by ann, which differs from revision 1 in GET /b")
		tm.wantFile(withEndpoints("a", "b"))

		push.IfMatch = "W/" + api.RevisionETag(2)
		for range 2 { // The second push repeats one whose response was lost.
			if got := tm.pushAs("bob", push).Number; got != 3 {
				t.Errorf("got revision %d; want 3", got)
			}
		}
	})
}

func TestARolloutNamesWhatItReplaces(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		second := tm.editAs("bob", "a", "b")
		colleague := tm.steps(t, tm.editAs("ann", "a", "b", "c"))
		start := func(n, from binnacle.Revision) error {
			_, err := tm.StartRollout(t.Context(), def, api.NewRollout{Revision: n, From: &from}, "bob")
			return err
		}
		wantRefusal(t, start(second, 1), http.StatusConflict, "replace revision 3 of group default, not 1, since rollout r2 by "+colleague.Author)
		if got := tm.rollout(t, colleague.ID).State; got != api.RolloutRunning {
			t.Errorf("the colleague's rollout is %s; want it running", got)
		}
		_, err := tm.RollbackFrom(t.Context(), def, 1, "bob")
		wantRefusal(t, err, http.StatusConflict, "since rollout r2 by "+colleague.Author)
		tm.must(start(second, 3))
	})
}

func TestTwoPromotionsSkipOneGate(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		ro := tm.steps(t, tm.editAs("bob", "a", "b"))
		for _, actor := range []string{"ann", "bob"} { // The step still waits for its node.
			_, err := tm.Promote(t.Context(), ro.ID, 1, actor)
			tm.must(err)
		}
		tm.live(t, 3*time.Second)
		_, err := tm.Promote(t.Context(), ro.ID, 1, "cy")
		wantRefusal(t, err, http.StatusConflict, "ann has already promoted step 1")
		_, err = tm.Promote(t.Context(), ro.ID, 9, "cy")
		wantRefusal(t, err, http.StatusConflict, "has not reached step 9")
		if ro = tm.rollout(t, ro.ID); ro.Step != 1 || ro.Steps[1].PromotedBy != "" {
			t.Errorf("got step %d of %+v; want the second, with its gate", ro.Step+1, ro.Steps)
		}
	})
}
