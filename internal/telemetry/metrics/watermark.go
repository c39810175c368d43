package metrics

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
)

// watermark says up to when some metrics are complete.
type watermark struct {
	metrics []string
	at      time.Time
}

// SetWatermark says that the samples of some metrics after a time are still to come. A
// rate over that time would be too low, so queries to Handler that name one of the
// metrics are evaluated only up to there. No metrics lifts it.
func (s *Store) SetWatermark(at time.Time, metrics ...string) {
	s.watermark.Store(&watermark{metrics, at})
}

// watermarkEngine ends queries at the watermark of its store.
type watermarkEngine struct {
	promql.QueryEngine
	s *Store
}

// end returns up to when a query that ends at asked can be answered.
func (e watermarkEngine) end(expr string, asked time.Time) time.Time {
	w := e.s.watermark.Load()
	if w == nil || !asked.After(w.at) || !slices.ContainsFunc(w.metrics, func(name string) bool { return strings.Contains(expr, name) }) {
		return asked
	}
	return w.at
}

// NewInstantQuery answers as of the watermark, unless that is too old to count as now.
func (e watermarkEngine) NewInstantQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, expr string, at time.Time) (promql.Query, error) {
	if end := e.end(expr, at); at.Sub(end) < lookback {
		at = end
	}
	return e.QueryEngine.NewInstantQuery(ctx, q, opts, expr, at)
}

// NewRangeQuery leaves out the steps after the watermark.
func (e watermarkEngine) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, expr string, start, end time.Time, step time.Duration) (promql.Query, error) {
	if end = e.end(expr, end); end.Before(start) {
		expr, end = "vector(0) > 0", start // no step is left, and the engine wants one
	}
	return e.QueryEngine.NewRangeQuery(ctx, q, opts, expr, start, end, step)
}
