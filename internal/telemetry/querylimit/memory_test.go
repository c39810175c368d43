package querylimit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

func TestALargeAnswerWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxSamples, large = 100_000, "vector(1)[90000s:1s]"
		budget := membudget.New(12 << 20)
		engine := Budgeted{promql.NewEngine(promql.EngineOpts{Parser: NewParser(), MaxSamples: maxSamples, Timeout: time.Hour}), maxSamples}
		nothing := storage.QueryableFunc(func(int64, int64) (storage.Querier, error) { return storage.NoopQuerier(), nil })
		ask := func(ctx context.Context, text string) (promql.Query, error) {
			ctx, release := budget.View(ctx, "viewer", func() {})
			t.Cleanup(release)
			q, err := engine.NewInstantQuery(ctx, nothing, nil, text, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			return q, q.Exec(ctx).Err
		}
		first, err := ask(t.Context(), large)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		time.AfterFunc(45*time.Second, first.Close)

		small, err := ask(t.Context(), "vector(1)[50s:1s]")
		small.Close()
		if err != nil || time.Since(began) > 0 {
			t.Errorf("a small answer: got %v after %v; want it at once", err, time.Since(began))
		}
		refused, err := ask(t.Context(), large)
		refused.Close()
		if _, isTimeout := errors.AsType[promql.ErrQueryTimeout](err); !isTimeout || !membudget.IsBusy(err) {
			t.Errorf("a large answer: got %v; want a refusal that the API takes for a timeout", err)
		}
		if _, err := ask(t.Context(), large); err != nil || time.Since(began) != 45*time.Second {
			t.Errorf("a large answer: got %v after %v; want it when the first is closed", err, time.Since(began))
		}
	})
}
