package rollout

import (
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestAllCompletesOnlyAfterTheErrorCheck(t *testing.T) {
	f := func(v allView, want api.RolloutState) {
		t.Helper()
		if got := v.next().State; got != want {
			t.Errorf("next of %+v: got %s; want %s", v, got, want)
		}
	}
	f(allView{Confirmed: 2}, api.RolloutCompleted)
	f(allView{Confirmed: 2, Unchecked: true}, api.RolloutRunning)

	// A failure does not wait for the check.
	failed := map[binnacle.NodeID]string{"n1": "bad"}
	f(allView{Confirmed: 1, Unchecked: true, Refused: failed}, api.RolloutFailed)
	f(allView{Confirmed: 1, Unchecked: true, Lost: failed}, api.RolloutFailed)
}
