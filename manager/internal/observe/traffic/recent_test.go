package traffic

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// countedQueries is an empty store.
type countedQueries struct {
	measure.Telemetry
	n   atomic.Int64
	err error
}

func (c *countedQueries) Query(context.Context, string, time.Time) (promql.Vector, error) {
	c.n.Add(1)
	return nil, c.err
}

func TestViewersShareQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		testkit.Step(2 * time.Second) // into a step
		store := new(countedQueries)
		r := Reader{Metrics: store, Recent: new(tally.Recent)}
		queries := func(viewers int, until time.Time) int64 {
			var reading sync.WaitGroup
			for range viewers {
				reading.Go(func() {
					if _, err := r.Read(t.Context(), api.TrafficQuery{Since: time.Now().Add(-time.Minute), Until: until}); !errors.Is(err, store.err) {
						t.Errorf("got %v; want %v", err, store.err)
					}
				})
			}
			reading.Wait()
			return store.n.Swap(0)
		}
		one := queries(1, time.Time{})
		if got := queries(5, time.Time{}); one == 0 || got != 0 {
			t.Errorf("in the same step: got %d queries after %d; want none", got, one)
		}
		if got := queries(2, time.Now()); got != 2*one {
			t.Errorf("with a fixed end: got %d queries; want %d, because late data may arrive", got, 2*one)
		}
		testkit.Step(step)
		store.err = errors.New("the store is away")
		queries(1, time.Time{})
		store.err = nil
		if got := queries(5, time.Time{}); got != one {
			t.Errorf("in the next step, after an error: got %d queries; want %d", got, one)
		}
	})
}

// countedEngine is an empty remote engine.
type countedEngine struct{ countedQueries }

func (c *countedEngine) Source(time.Time) func(context.Context, string, time.Time) (promql.Vector, error) {
	return c.Query
}

func TestChartsSpareARemoteEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine := new(countedEngine)
		r := Reader{Metrics: engine, Settled: new(tally.Settled)}
		queries := func(after time.Duration) int64 {
			testkit.Step(after)
			if _, err := r.Read(t.Context(), api.TrafficQuery{Since: time.Now().Add(-15 * time.Minute), Step: step}); err != nil {
				t.Fatal(err)
			}
			return engine.n.Swap(0)
		}
		if first, next, later := queries(2*time.Second), queries(step), queries(6*time.Minute); next == 0 || next > first/10 || later != first {
			t.Errorf("got %d, %d and %d queries; want a refresh to take a tenth, and all to be read again later", first, next, later)
		}
	})
}
