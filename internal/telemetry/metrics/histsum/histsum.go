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
// of windows (samples.go), skips chunks between those (rows.go), and sums groups in parallel (helpers.go).
// It evaluates a long or wide query in slices of time (split.go).
//
// The store of traffic computes its own share of such a part (traffic.go). Of its metrics, sums of the rates of
// x_count, x_sum and x_bucket are parts too, with their quantiles (classic.go). It counts long windows of roll-ups,
// so those are parts in any spelling: with without, with no sum at all, and within subqueries (extract.go).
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
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/internal/querycache"
)

// Engine wraps a PromQL engine with the fast path, and puts the cache of answers in front of both.
type Engine struct {
	promql.QueryEngine
	parser   parser.Parser
	timeout  time.Duration
	cells    int
	batch    int // see batchSize
	helpers  helpers
	cache    *querycache.Cache
	answered atomic.Uint64 // queries answered by the fast path
}

// New returns an engine that falls back to next. timeout limits each query. cells
// limits the numbers that one holds in memory, and keep is the size of the
// cache in bytes. Only queries of the store of package metrics are cached.
func New(next promql.QueryEngine, p parser.Parser, timeout time.Duration, cells, keep int) *Engine {
	e := &Engine{QueryEngine: next, parser: p, timeout: timeout, cells: cells, batch: batchSize, helpers: newHelpers()}
	e.cache = querycache.New(fastPath{e}, p, cells, keep)
	return e
}

// Kept returns the cache's size in bytes, and how many steps of range queries it has reused and computed.
func (e *Engine) Kept() (bytes int64, reused, computed uint64) { return e.cache.Stats() }

// NewRangeQuery implements promql.QueryEngine.
func (e *Engine) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, start, end time.Time, interval time.Duration) (promql.Query, error) {
	return e.cache.NewRangeQuery(ctx, q, opts, qs, start, end, interval)
}

// NewInstantQuery implements promql.QueryEngine.
func (e *Engine) NewInstantQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, at time.Time) (promql.Query, error) {
	return e.cache.NewInstantQuery(ctx, q, opts, qs, at)
}

// fastPath is the Engine behind its cache.
type fastPath struct{ *Engine }

// NewRangeQuery implements promql.QueryEngine.
func (e fastPath) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, start, end time.Time, interval time.Duration) (promql.Query, error) {
	whole, err := e.QueryEngine.NewRangeQuery(ctx, q, opts, qs, start, end, interval)
	if err != nil || interval < time.Millisecond || end.Before(start) {
		return whole, err
	}
	return e.speedUp(&query{Query: whole, from: q, opts: opts, text: qs, start: start, end: end, interval: interval}), nil
}

// longWindow is the shortest window for which an instant query of the TSDB takes the fast path. The engine
// would hold all samples of a series in it.
const longWindow = 30 * time.Minute

// NewInstantQuery implements promql.QueryEngine.
func (e fastPath) NewInstantQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, at time.Time) (promql.Query, error) {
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
	if strings.Contains(q.text, "@") {
		pinToTimes(expr, q.start, q.end)
		q.text = expr.String()
	}
	x := extractor{lookback: defaultLookback}
	x.traffic, _ = q.from.(trafficSource)
	if q.opts != nil {
		x.lookback = cmp.Or(q.opts.LookbackDelta(), x.lookback)
	}
	q.e = e
	q.rest = x.replace(expr)
	q.parts = x.parts
	inTraffic := func(p part) bool { return p.inTraffic }
	engineSuits := q.interval == 0 && q.longestWindow() < longWindow && !slices.ContainsFunc(q.parts, inTraffic)
	if len(q.parts) == 0 || engineSuits {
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
	ev := evaluator{e: q.e, from: from, samples: q.from, warnings: annotations.New(), start: start.UnixMilli(), end: end.UnixMilli(), step: q.interval.Milliseconds(), batch: math.MaxInt}
	ev.traffic, _ = q.from.(trafficSource)
	if length == longSlice {
		ev.batch = q.e.batch
	}
	if ev.instant = ev.step == 0; ev.instant {
		ev.step = q.longestWindow().Milliseconds()
	}
	series, err := ev.evalAll(ctx, q.parts)
	if err != nil {
		return nil, err
	}
	q.e.answered.Add(1)
	if _, alone := unparen(q.rest).(*parser.VectorSelector); alone && !ev.instant && q.parts[0].at == nil {
		if m, ok := matrix(series[q.parts[0].name], q.e.cells); ok {
			return &promql.Result{Value: m, Warnings: *ev.warnings}, nil
		}
	}
	res := q.byEngine(ctx, results{q.from, series}, q.rest.String(), start, end)
	res.Warnings.Merge(*ev.warnings)
	return res, nil
}

// Cancel implements promql.Query.
func (q *query) Cancel() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
}
