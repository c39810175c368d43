package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestIncidentFailsItsRollout(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*bench, *api.Incident)
		want   api.RolloutState
	}{
		"only the canary": {func(*bench, *api.Incident) {}, api.RolloutRollingBack},
		"all revisions":   {func(_ *bench, in *api.Incident) { in.Revision = 0 }, api.RolloutRunning},
		"another cause":   {func(_ *bench, in *api.Incident) { in.Rollout = "" }, api.RolloutRunning},
		"expected":        {func(_ *bench, in *api.Incident) { in.Reason = "token_missing" }, api.RolloutRunning},
		"over":            {func(_ *bench, in *api.Incident) { in.Until = time.Now() }, api.RolloutRunning},
		"no controls":     {func(b *bench, _ *api.Incident) { b.fleet.set(def, "n1") }, api.RolloutRunning},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, _, _ := stepped(t, statetest.Memory(t))
				asked := api.NewRollout{Revision: 2, Strategy: "steps", Steps: shortSteps, Expect: []string{api.ExpectAuthentication}}
				r, err := b.StartRollout(t.Context(), def, asked, "ann")
				if err != nil {
					t.Fatal(err)
				}
				b.live(t, 5*time.Second)
				in := api.Incident{Kind: api.IncidentFailing, Severity: api.Warning, Reason: "denied", Revision: 2, Rollout: r.ID}
				c.change(b, &in)
				err = b.FailHarmful(t.Context(), []api.Incident{in})
				if got := b.rollout(t, r.ID); err != nil || got.State != c.want {
					t.Errorf("got %s: %s, %v; want %s", got.State, got.Reason, err, c.want)
				}
			})
		})
	}
}

func TestFileOfAnotherGroupIsNamed(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	b.start(t, def, b.push(t, def, 1).Number)
	got, err := b.CreateRevision(t.Context(), def, api.NewRevision{Config: config(2, `"extra_config": {"@cluster": {"manager": "m", "group": "staging"}},`)})
	if err != nil || !strings.Contains(fmt.Sprint(got.Warnings), "staging") || len(got.Impacts) != 1 || got.Impacts[0].Kind != api.ImpactOtherGroup {
		t.Errorf("got %+v, %v; want a warning and an impact", got, err)
	}
}
