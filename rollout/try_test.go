package rollout_test

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// takeTry fetches the order that the plan of a node announces.
func (b *bench) takeTry(t *testing.T, node binnacle.NodeID) (order api.TryOrder) {
	t.Helper()
	signed, key := b.NextTry(node, def, api.TryReport{}), clusterKey.Public().(ed25519.PublicKey)
	if err := json.Unmarshal(signed.Order, &order); err != nil || order.ID != b.Plan(node, def).Try {
		t.Fatalf("got the order %s, %v; want that of the plan", signed.Order, err)
	}
	if signed.Verify(key, clusterID, def) != nil || signed.Verify(key, clusterID, "other") == nil {
		t.Error("the signature must hold for this group, and for no other")
	}
	if again := b.NextTry(node, def, api.TryReport{}); again.Order != nil {
		t.Error("an order was given twice")
	}
	return order
}

func TestTryEndsWithoutAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, statetest.Memory(t), nil)
		node := b.joinForPreview(t, api.PreviewsSupported)[0]
		try := func() int {
			_, err := b.Try(t.Context(), def, api.NewTry{TryRequest: api.TryRequest{Method: "GET", Path: "/"}}, func(binnacle.NodeID, string) {})
			return status(err)
		}
		if got := try(); got != http.StatusConflict {
			t.Errorf("with an older node: got %d; want a conflict", got)
		}
		if err := b.Report(t.Context(), node, def, api.Status{Serving: true, Tries: true}); err != nil {
			t.Fatal(err)
		}
		if got := try(); got != http.StatusGatewayTimeout || b.NextTry(node, def, api.TryReport{}).Order != nil {
			t.Errorf("with a silent node: got %d; want a timeout, after which the order is gone", got)
		}
	})
}

func TestCanaryRunsExamplesFirst(t *testing.T) {
	for outcome, want := range map[string]binnacle.Revision{api.ExamplePassed: 3, api.ExampleUntested: 3, api.ExampleFailed: 1, "silence": 3} {
		t.Run(outcome, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, _, stop := stepped(t, statetest.Memory(t))
				defer stop()
				canary := five[0]
				b.fleet.set(def, canary)
				running := &api.LedgerEntry{RevisionRef: b.Plan(canary, def).Revision.RevisionRef}
				err := b.Report(t.Context(), canary, def, api.Status{Serving: true, Tries: true, Attempted: running, Applied: running})
				if err == nil {
					_, err = b.CreateRevision(t.Context(), def, api.NewRevision{Config: config(3, `"@examples": [],`), Format: "krakend"})
				}
				if err != nil {
					t.Fatal(err)
				}
				r, err := b.StartRollout(t.Context(), def, api.NewRollout{Revision: 3, Strategy: rollout.StrategySteps}, "ann")
				if err != nil {
					t.Fatal(err)
				}
				testkit.Step(5 * time.Second)
				order := b.takeTry(t, canary)
				if got := b.Plan(canary, def).Revision.Number; got != 1 {
					t.Fatalf("the canary got revision %d before its examples had run", got)
				}
				if outcome != "silence" {
					b.NextTry(canary, def, api.TryReport{ID: order.ID, Examples: []api.ExampleResult{{Outcome: api.ExamplePassed}, {Outcome: outcome}}})
				}
				testkit.Step(30 * time.Second)
				if got, r := b.Plan(canary, def).Revision.Number, b.rollout(t, r.ID); got != want || (r.State == api.RolloutFailed) != (want == 1) {
					t.Errorf("got revision %d, and the rollout is %s: %s; want revision %d", got, r.State, r.Reason, want)
				}
			})
		})
	}
}
