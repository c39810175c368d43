package querylimit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
)

func TestALargeAnswerWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxSamples, large = 3200, "vector(1)[2000s:1s]"
		turns := NewTurns(promql.NewEngine(promql.EngineOpts{Parser: NewParser(), MaxSamples: 2 * maxSamples, Timeout: time.Hour}), maxSamples)
		ask := func(ctx context.Context, text string) (promql.Query, error) {
			q, err := turns.NewInstantQuery(ctx, storage.QueryableFunc(func(int64, int64) (storage.Querier, error) { return storage.NoopQuerier(), nil }), nil, text, time.Now())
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
		time.AfterFunc(time.Minute, first.Close)

		if _, err := ask(t.Context(), "vector(1)[50s:1s]"); err != nil || time.Since(began) > 0 {
			t.Errorf("a small answer: got %v after %v; want it at once", err, time.Since(began))
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		gaveUp, err := ask(impatient, large)
		gaveUp.Close()
		if _, isTimeout := errors.AsType[promql.ErrQueryTimeout](err); !isTimeout {
			t.Errorf("a large answer with a second of time: got %v; want a timeout", err)
		}
		if _, err := ask(t.Context(), large); err != nil || time.Since(began) != time.Minute {
			t.Errorf("a large answer: got %v after %v; want it when the first is closed, after a minute", err, time.Since(began))
		}
	})
}
