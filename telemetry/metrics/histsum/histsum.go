// Package histsum speeds up the range queries that dashboards run on native
// histograms. It is several times faster than the PromQL engine (make bench-query),
// with bit-identical results, for these expressions:
//
//	histogram_quantile(φ, sum by (…) (rate(x[range])))
//	histogram_count(sum by (…) (rate(x[range])))
//	histogram_sum(sum by (…) (rate(x[range])))
//
// Within a larger expression, it evaluates these parts and gives the engine the
// resulting series. The engine allocates and aligns a histogram for each series and
// step. This package decodes a series into plain rows (decode.go), sums groups in
// parallel (helpers.go), and caches results of unchanged chunks (cache.go).
//
// If the data is unusual, such as floats among histograms, negative buckets, mixed
// layouts or gauges, the engine runs the whole query.
//
// The decoder also serves the _count and _sum series of native histograms (totals.go).
//
// It is imported by package metrics only.
package histsum

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// Engine wraps a PromQL engine with the fast path.
type Engine struct {
	promql.QueryEngine
	parser   parser.Parser
	timeout  time.Duration
	cells    int
	helpers  helpers
	cache    *resultCache
	answered atomic.Uint64 // queries answered here
}

// New returns an engine that falls back to next. timeout limits each query. A query
// that needs more than cells numbers in memory goes to next. keep is the size of the
// result cache in bytes.
func New(next promql.QueryEngine, p parser.Parser, timeout time.Duration, cells, keep int) *Engine {
	return &Engine{QueryEngine: next, parser: p, timeout: timeout, cells: cells, helpers: newHelpers(), cache: newResultCache(keep)}
}

// Kept returns the cache's size in bytes, and its hits and misses so far, counted
// per group and step.
func (e *Engine) Kept() (bytes int64, reused, computed uint64) {
	return e.cache.bytes.Load(), e.cache.reused.Load(), e.cache.computed.Load()
}

// NewRangeQuery implements promql.QueryEngine.
func (e *Engine) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, start, end time.Time, interval time.Duration) (promql.Query, error) {
	whole, err := e.QueryEngine.NewRangeQuery(ctx, q, opts, qs, start, end, interval)
	if err != nil || strings.Contains(qs, resultName) || interval <= 0 {
		return whole, err
	}
	expr, err := e.parser.ParseExpr(qs)
	if err != nil {
		return whole, nil
	}
	expr, parts := extractParts(expr)
	if len(parts) == 0 {
		return whole, nil
	}
	return &query{
		Query: whole, e: e, from: q, opts: opts, rest: expr, parts: parts,
		start: start, end: end, interval: interval,
	}, nil
}

// query is a range query that uses the fast path. The embedded Query is the
// fallback.
type query struct {
	promql.Query
	e          *Engine
	from       storage.Queryable
	opts       promql.QueryOpts
	rest       parser.Expr // with names of results in place of parts
	parts      []part
	start, end time.Time
	interval   time.Duration

	mu     sync.Mutex
	cancel context.CancelFunc
	second promql.Query // over the results
}

// errUnsupported means that the fast path does not support the data.
var errUnsupported = errors.New("left to the engine")

// Exec implements promql.Query.
func (q *query) Exec(ctx context.Context) *promql.Result {
	ctx, cancel := context.WithTimeout(ctx, q.e.timeout)
	defer cancel()
	q.mu.Lock()
	q.cancel = cancel
	q.mu.Unlock()
	res, err := q.exec(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &promql.Result{Err: promql.ErrQueryTimeout("expression evaluation")}
	case errors.Is(err, context.Canceled):
		return &promql.Result{Err: promql.ErrQueryCanceled("expression evaluation")}
	case err != nil: // the engine reports any real error itself
		return q.Query.Exec(ctx)
	}
	return res
}

func (q *query) exec(ctx context.Context) (*promql.Result, error) {
	from, ok := q.from.(storage.ChunkQueryable)
	ev := evaluator{e: q.e, from: from, start: q.start.UnixMilli(), end: q.end.UnixMilli(), step: q.interval.Milliseconds()}
	if !ok || ev.step <= 0 || ev.end < ev.start {
		return nil, errUnsupported
	}
	over := results{Queryable: q.from, series: map[string][]result{}}
	for _, p := range q.parts {
		series, err := ev.eval(ctx, p)
		if err != nil {
			return nil, err
		}
		over.series[p.name] = series
	}
	q.e.answered.Add(1)
	if _, alone := unparen(q.rest).(*parser.VectorSelector); alone {
		if m, ok := matrix(over.series[q.parts[0].name], q.e.cells); ok {
			return &promql.Result{Value: m}, nil
		}
	}
	second, err := q.e.QueryEngine.NewRangeQuery(ctx, over, q.opts, q.rest.String(), q.start, q.end, q.interval)
	if err != nil {
		return nil, err
	}
	q.mu.Lock()
	q.second = second
	q.mu.Unlock()
	return second.Exec(ctx), nil
}

// Close implements promql.Query.
func (q *query) Close() {
	q.Query.Close()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.second != nil {
		q.second.Close()
	}
}

// Cancel implements promql.Query.
func (q *query) Cancel() {
	q.Query.Cancel()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
}
