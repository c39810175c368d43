package metrics

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// lookback is how long the last sample of a series counts as its value now.
const lookback = 5 * time.Minute

// keptResults is the size of the cache of answers in bytes. It holds a few dashboards of a fleet with
// thousands of endpoints, and never more than the samples of one query take.
func keptResults(o Options) int {
	const most = 64 << 20
	return querylimit.SampleBytes * min(most/querylimit.SampleBytes, o.Query.MaxSamples)
}

func newEngine(o Options, p parser.Parser, reg prometheus.Registerer, log *slog.Logger) *promql.Engine {
	return promql.NewEngine(promql.EngineOpts{
		Logger:                   log.With("part", "promql"),
		Reg:                      reg,
		Parser:                   p,
		MaxSamples:               o.Query.MaxSamples,
		Timeout:                  o.Query.Timeout,
		LookbackDelta:            lookback,
		EnableAtModifier:         true,
		EnableNegativeOffset:     true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return querylimit.DefaultStep.Milliseconds() },
	})
}

// Queryable returns the store as PromQL reads it, with classic histogram names
// served from native series. It is safe for concurrent use.
func (s *Store) Queryable() storage.SampleAndChunkQueryable { return s.queryable() }

// Query evaluates expr at one moment and returns its vector. A scalar becomes one
// sample without labels. The caller owns the result. It is for the manager's own
// queries: it uses none of Handler's slots, but the engine's limits apply.
func (s *Store) Query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	// The engine would read the right side of "and" also if the left one is empty, as that of an alert usually is.
	if left, ok := s.leftOfAnd(expr); ok {
		if v, err := s.Query(ctx, left, at); err == nil && len(v) == 0 {
			return v, nil
		}
	}
	done, err := s.holdOwn(ctx)
	defer done()
	if err != nil {
		return nil, err
	}
	q, err := s.view().Engine.NewInstantQuery(ctx, s.queryable(), nil, expr, at)
	if err != nil {
		return nil, fmt.Errorf("query %q: %w", expr, err)
	}
	res := Complete(q.Exec(ctx))
	defer q.Close() // gives back the memory of matrices only
	if res.Err != nil {
		return nil, fmt.Errorf("query %q: %w", expr, res.Err)
	}
	switch v := res.Value.(type) {
	case promql.Vector:
		return v, nil
	case promql.Scalar:
		return promql.Vector{{T: v.T, F: v.V}}, nil
	}
	return nil, fmt.Errorf("query %q returns a %s: want a vector or a scalar", expr, res.Value.Type())
}

// holdOwn takes memory for a query that the manager has written for a viewer. Those aggregate as they read, and so
// need a fraction of the samples that a query may have.
func (s *Store) holdOwn(ctx context.Context) (done func(), _ error) {
	const fraction = 8
	return membudget.Hold(ctx, int64(s.opts.Query.MaxSamples)*querylimit.SampleBytes/fraction)
}

// leftOfAnd returns a if the query is "a and b".
func (s *Store) leftOfAnd(query string) (string, bool) {
	if !strings.Contains(query, " and ") {
		return "", false
	}
	expr, err := s.parser.ParseExpr(query)
	and, ok := expr.(*parser.BinaryExpr)
	if err != nil || !ok || and.Op != parser.LAND {
		return "", false
	}
	return and.LHS.String(), true
}

// ForOneMoment returns a context for several queries of the same time, which then share what they read.
func ForOneMoment(ctx context.Context) context.Context { return views.WithSharedReads(ctx) }

// QueryRange evaluates expr from start to end, both included, every step. The
// caller owns the result.
func (s *Store) QueryRange(ctx context.Context, expr string, start, end time.Time, step time.Duration) (promql.Matrix, error) {
	done, err := s.holdOwn(ctx)
	defer done()
	if err != nil {
		return nil, err
	}
	q, err := s.view().Engine.NewRangeQuery(ctx, s.queryable(), nil, expr, start, end, step)
	if err != nil {
		return nil, fmt.Errorf("query %q: %w", expr, err)
	}
	// q is not closed: that would hand the memory of the result to another
	// query. The collector takes it instead.
	m, err := Complete(q.Exec(ctx)).Matrix()
	if err != nil {
		return nil, fmt.Errorf("query %q: %w", expr, err)
	}
	return m, nil
}
