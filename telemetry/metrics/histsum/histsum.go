// Package histsum speeds up the queries that dashboards run, and lets them read many series in little
// memory. It is several times faster than the PromQL engine (make bench-query) for these expressions:
//
//	histogram_quantile(φ, sum by (…) (rate(x[range])))
//	histogram_count(sum by (…) (rate(x[range])))
//	histogram_sum(sum by (…) (rate(x[range]))), and histogram_avg
//	sum by (…) (rate(x_total[range]))
//	sum(rate(roll:up[range])), and the same of x_seconds and x_bytes
//	count by (…) (roll:up offset d)
//
// Within a larger expression, it evaluates these parts and gives the engine the
// resulting series. The engine allocates and aligns a histogram for each series and
// step. This package decodes a series into plain rows (decode.go), keeps only those at the edges
// of windows (samples.go), skips chunks between those (rows.go), sums groups in parallel (helpers.go), and caches
// results of unchanged chunks (cache.go). It evaluates a long or wide query in slices of time (split.go).
//
// The store of traffic computes its own share of such a part (traffic.go).
//
// It does not evaluate x in "x and on () vector(a) < b" if a is not below b. Dashboards turn off a part of a query so.
//
// Results are bit-identical to the engine's, except for the rounding of a quantile over different
// schemas, and the extrapolation of a series with repeated samples in skipped chunks.
// If the data is unusual, such as floats among histograms, negative buckets or gauges, the
// engine runs the whole query. So it does for a quantile over different schemas at several steps.
//
// The decoder also serves the _count and _sum series of native histograms (totals.go).
//
// It is imported by package metrics only.
package histsum

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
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
	batch    int // see batchSize
	helpers  helpers
	cache    *resultCache
	answered atomic.Uint64 // queries answered here
}

// New returns an engine that falls back to next. timeout limits each query. cells
// limits the numbers that one holds in memory, and keep is the size of the
// result cache in bytes.
func New(next promql.QueryEngine, p parser.Parser, timeout time.Duration, cells, keep int) *Engine {
	return &Engine{QueryEngine: next, parser: p, timeout: timeout, cells: cells, batch: batchSize, helpers: newHelpers(), cache: newResultCache(keep)}
}

// Kept returns the cache's size in bytes, and its hits and misses so far, counted
// per group and step.
func (e *Engine) Kept() (bytes int64, reused, computed uint64) {
	return e.cache.bytes.Load(), e.cache.reused.Load(), e.cache.computed.Load()
}

// NewRangeQuery implements promql.QueryEngine.
func (e *Engine) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, start, end time.Time, interval time.Duration) (promql.Query, error) {
	whole, err := e.QueryEngine.NewRangeQuery(ctx, q, opts, qs, start, end, interval)
	if err != nil || interval < time.Millisecond || end.Before(start) {
		return whole, err
	}
	return e.speedUp(&query{Query: whole, from: q, opts: opts, text: qs, start: start, end: end, interval: interval}), nil
}

// longWindow is the shortest window for which an instant query takes the fast path. The engine would hold all
// samples of a series in it.
const longWindow = 30 * time.Minute

// NewInstantQuery implements promql.QueryEngine.
func (e *Engine) NewInstantQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, at time.Time) (promql.Query, error) {
	whole, err := e.QueryEngine.NewInstantQuery(ctx, q, opts, qs, at)
	if err != nil || !strings.Contains(qs, "[") {
		return whole, err
	}
	return e.speedUp(&query{Query: whole, from: q, opts: opts, text: qs, start: at, end: at}), nil
}

// speedUp returns q if the fast path has a part in it, and otherwise the engine's own query.
func (e *Engine) speedUp(q *query) promql.Query {
	expr, err := e.parser.ParseExpr(q.text)
	if err != nil || strings.Contains(q.text, resultName) {
		return q.Query
	}
	// These mean something else in a slice.
	whole := slices.ContainsFunc([]string{"start()", "end()", "range()"}, func(call string) bool { return strings.Contains(expr.String(), call) })
	lookback := defaultLookback
	if q.opts != nil {
		lookback = cmp.Or(q.opts.LookbackDelta(), lookback)
	}
	q.e = e
	if q.rest, q.parts = extractParts(expr, lookback); whole || len(q.parts) == 0 || q.interval == 0 && q.longestWindow() < longWindow {
		return q.Query
	}
	return q
}

// defaultLookback is that of the engine.
const defaultLookback = 5 * time.Minute

// query is a query that uses the fast path. The embedded Query only describes it.
type query struct {
	promql.Query
	e          *Engine
	from       storage.Queryable
	opts       promql.QueryOpts
	text       string
	rest       parser.Expr // with names of results in place of parts
	parts      []part
	start, end time.Time
	interval   time.Duration // 0 for an instant query

	mu     sync.Mutex
	cancel context.CancelFunc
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
	if q.interval > 0 {
		return q.inSlices(ctx)
	}
	res, err := q.fast(ctx, q.start, q.end, longSlice)
	if err != nil {
		return q.slow(ctx, q.start, q.end, err)
	}
	return res
}

// slow leaves the steps from start to end to the engine, after fast has failed. The engine reports any real error itself.
func (q *query) slow(ctx context.Context, start, end time.Time, why error) *promql.Result {
	switch {
	case errors.Is(why, context.DeadlineExceeded):
		return &promql.Result{Err: promql.ErrQueryTimeout("expression evaluation")}
	case errors.Is(why, context.Canceled):
		return &promql.Result{Err: promql.ErrQueryCanceled("expression evaluation")}
	}
	return q.byEngine(ctx, q.from, q.text, start, end)
}

// byEngine does not close the query that it runs, because that would hand the result's memory to another.
func (q *query) byEngine(ctx context.Context, from storage.Queryable, text string, start, end time.Time) *promql.Result {
	var run promql.Query
	var err error
	if q.interval == 0 {
		run, err = q.e.QueryEngine.NewInstantQuery(ctx, from, q.opts, text, end)
	} else {
		run, err = q.e.QueryEngine.NewRangeQuery(ctx, from, q.opts, text, start, end, q.interval)
	}
	if err != nil {
		return &promql.Result{Err: err}
	}
	return run.Exec(ctx)
}

// fast evaluates the steps from start to end, which are in a slice of the given length.
func (q *query) fast(ctx context.Context, start, end time.Time, length time.Duration) (*promql.Result, error) {
	from, ok := q.from.(storage.ChunkQueryable)
	if !ok {
		return nil, errUnsupported
	}
	ev := evaluator{e: q.e, from: from, start: start.UnixMilli(), end: end.UnixMilli(), step: q.interval.Milliseconds(), batch: math.MaxInt}
	ev.traffic, _ = q.from.(trafficSource)
	if length == longSlice {
		ev.batch = q.e.batch
	}
	if ev.instant = ev.step == 0; ev.instant {
		ev.step = q.longestWindow().Milliseconds()
	}
	if q.end.Sub(q.start) > sliceLength {
		ev.slice = start.Truncate(length).Unix()
	}
	series, err := ev.evalAll(ctx, q.parts)
	if err != nil {
		return nil, err
	}
	q.e.answered.Add(1)
	if _, alone := unparen(q.rest).(*parser.VectorSelector); alone && !ev.instant {
		if m, ok := matrix(series[q.parts[0].name], q.e.cells); ok {
			return &promql.Result{Value: m}, nil
		}
	}
	return q.byEngine(ctx, results{q.from, series}, q.rest.String(), start, end), nil
}

// Cancel implements promql.Query.
func (q *query) Cancel() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
}
