package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/dialect"
)

// lookback is how far PromQL looks back for the newest sample of a series.
const lookback = 5 * time.Minute

// steps are the n moments at which a query is evaluated. every is 0 for an
// instant query.
type steps struct {
	start time.Time
	every time.Duration
	n     int
}

func instant(at time.Time) steps         { return steps{start: at, n: 1} }
func (s steps) at(i int) time.Time       { return s.start.Add(time.Duration(i) * s.every) }
func (s steps) end() time.Time           { return s.at(s.n - 1) }
func (s steps) slice(from, to int) steps { return steps{s.at(from), s.every, to - from} }

// window is the part of the past that the embedded store has.
type window struct {
	retained time.Time // the retention reaches back to here
	from     time.Time // the data do; later than retained in a young store
	older    bool      // the store began before the engine was first written to
}

func (m *Metrics) fleetWindow(now time.Time) window {
	w := window{retained: now.Add(-m.o.Window)}
	w.from = slices.MaxFunc([]time.Time{w.retained, m.covered.Local, m.o.Store.Oldest()}, time.Time.Compare)
	w.older = w.from.Before(m.covered.Remote)
	return w
}

// own reports whether only the manager itself writes a metric.
func (m *Metrics) own(name string) bool {
	_, sent := m.o.Store.Kind(name)
	return strings.HasPrefix(name, "ALERTS") || strings.HasPrefix(name, "binnacle_") && !sent && name != sentUntil
}

// router is a promql.QueryEngine that divides each query between the two stores.
type router struct{ m *Metrics }

func (r router) NewInstantQuery(_ context.Context, _ storage.Queryable, opts promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	return r.m.newQuery(text, opts, instant(at))
}

func (r router) NewRangeQuery(_ context.Context, _ storage.Queryable, opts promql.QueryOpts, text string, start, end time.Time, every time.Duration) (promql.Query, error) {
	if every = every.Truncate(time.Millisecond); every <= 0 || end.Before(start) {
		return nil, errors.New("a range query needs a step of 1 ms or more, and an end that is not before its start")
	}
	return r.m.newQuery(text, opts, steps{start, every, int(end.Sub(start)/every) + 1})
}

// query is one query over both stores.
type query struct {
	m     *Metrics
	text  string
	expr  parser.Expr
	opts  promql.QueryOpts
	steps steps
	local promql.Query // the part of the embedded store, once it runs
}

func (m *Metrics) newQuery(text string, opts promql.QueryOpts, s steps) (*query, error) {
	expr, err := m.parser.ParseExpr(text)
	if err != nil {
		return nil, err
	}
	if t := expr.Type(); s.every > 0 && t != parser.ValueTypeVector && t != parser.ValueTypeScalar {
		return nil, fmt.Errorf("a range query needs a scalar or an instant vector, not a %s", parser.DocumentedType(t))
	}
	// start() and end() are those of the whole query, not of a part.
	fix := func(which *parser.ItemType, at **int64) {
		switch *which {
		case parser.START:
			*which, *at = 0, new(s.start.UnixMilli())
		case parser.END:
			*which, *at = 0, new(s.end().UnixMilli())
		}
	}
	parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.VectorSelector:
			fix(&n.StartOrEnd, &n.Timestamp)
		case *parser.SubqueryExpr:
			fix(&n.StartOrEnd, &n.Timestamp)
		}
		return nil
	})
	return &query{m: m, text: text, expr: expr, opts: opts, steps: s}, nil
}

// reach returns the time of the oldest sample that step i can read.
func (q *query) reach(i int) time.Time {
	at := q.steps.at(i)
	oldest, _ := promql.FindMinMaxTime(&parser.EvalStmt{Expr: q.expr, Start: at, End: at, LookbackDelta: lookback})
	return time.UnixMilli(oldest)
}

// plan returns the first step that the embedded store answers, and the first
// that it may answer if the engine cannot. Each step is evaluated whole in one
// store, so no rate spans the seam.
func (q *query) plan(now time.Time) (seam, fallback int) {
	m, n := q.m, q.steps.n
	within := func(t time.Time) int {
		return sort.Search(n, func(i int) bool { return !q.reach(i).Before(t) })
	}
	switch {
	case len(parser.ExtractSelectors(q.expr)) == 0:
		return 0, 0
	case dialect.All(q.expr, m.own):
		// They must be readable when the engine is what has gone wrong.
		fallback = within(now.Add(-m.o.OwnWindow))
		return max(fallback, q.firstSince(m.o.Store.Oldest())), fallback
	case m.o.Window == 0:
		return n, n
	}
	w := m.fleetWindow(now)
	seam = within(w.from)
	if w.older {
		seam = min(seam, q.firstSince(w.from))
	}
	return seam, min(seam, within(w.retained))
}

func (q *query) firstSince(t time.Time) int {
	return sort.Search(q.steps.n, func(i int) bool { return !q.steps.at(i).Before(t) })
}

// Exec implements promql.Query.
func (q *query) Exec(ctx context.Context) *promql.Result {
	n := q.steps.n
	seam, fallback := q.plan(time.Now())
	if seam == 0 {
		return q.here(ctx, q.steps)
	}
	old := q.there(ctx, q.steps.slice(0, seam))
	away := errors.Is(old.Err, ErrUnavailable)
	switch lack := metrics.Complete(old).Err; {
	case fallback == 0 && (away || errors.Is(lack, metrics.ErrIncomplete)):
		// The window covers the query; the engine was asked because the store is young.
		res := q.here(ctx, q.steps)
		res.Warnings.Add(errors.New("only this manager's own store was read: " + lack.Error()))
		return res
	case away && fallback < n:
		res := q.here(ctx, q.steps.slice(fallback, n))
		res.Warnings.Add(fmt.Errorf("%w before %s: %w", metrics.ErrIncomplete, q.steps.at(fallback).UTC().Format(time.RFC3339), old.Err))
		return res
	case old.Err != nil:
		return &promql.Result{Err: forAPI(old.Err)}
	case seam == n:
		return old
	}
	res := q.here(ctx, q.steps.slice(seam, n))
	recent, err := res.Matrix()
	if err != nil {
		return res
	}
	return &promql.Result{Value: stitch(old.Value.(promql.Matrix), recent), Warnings: res.Warnings.Merge(old.Warnings)}
}

// here evaluates steps in the embedded store.
func (q *query) here(ctx context.Context, s steps) *promql.Result {
	v, text := q.m.local, q.text
	if s.n != q.steps.n {
		text = q.expr.String()
	}
	var local promql.Query
	var err error
	if s.every == 0 {
		local, err = v.Engine.NewInstantQuery(ctx, v.Queryable, q.opts, text, s.start)
	} else {
		local, err = v.Engine.NewRangeQuery(ctx, v.Queryable, q.opts, text, s.start, s.end(), s.every)
	}
	if err != nil {
		return &promql.Result{Err: err}
	}
	q.local = local
	return local.Exec(ctx)
}

// there evaluates steps at the engine. The result has the type that PromQL gives it.
func (q *query) there(ctx context.Context, s steps) *promql.Result {
	text, inParts, err := q.m.dialect.Rewrite(q.expr)
	if err != nil {
		return &promql.Result{Err: err}
	}
	behind := q.m.o.BehindSince() // before the query, during which the backlog may end
	res := q.m.fetch(ctx, text, s)
	if res.Err != nil {
		return res
	}
	want := q.expr.Type()
	if s.every > 0 {
		want = parser.ValueTypeMatrix
	}
	if v, ok := res.Value.(promql.Vector); ok && want == parser.ValueTypeScalar {
		res.Value = scalarOf(v, s.start) // MetricsQL has no scalars
	}
	if got := res.Value.Type(); got != want {
		return &promql.Result{Err: fmt.Errorf("remote storage returned a %s instead of a %s", got, want)}
	}
	if inParts {
		res.Value = assemble(res.Value)
	}
	if !behind.IsZero() && s.end().After(behind) {
		res.Warnings.Add(fmt.Errorf("%w: what arrived since %s has not reached remote storage yet", metrics.ErrIncomplete, behind.UTC().Format(time.RFC3339)))
	}
	return res
}

// unavailable is answered with 503 by Prometheus's API, which would otherwise
// blame the query with 422.
type unavailable struct{ error }

func (e unavailable) Unwrap() []error { return []error{e.error, promql.ErrQueryTimeout("")} }

func forAPI(err error) error {
	if errors.Is(err, ErrUnavailable) {
		return unavailable{err}
	}
	return err
}

// Close implements promql.Query.
func (q *query) Close() {
	if q.local != nil {
		q.local.Close()
	}
}

// Stats implements promql.Query. It has the work of the embedded store only.
func (q *query) Stats() *stats.Statistics {
	if q.local != nil {
		return q.local.Stats()
	}
	return &stats.Statistics{Timers: stats.NewQueryTimers(), Samples: stats.NewQuerySamples(false)}
}

// Statement implements promql.Query.
func (q *query) Statement() parser.Statement {
	return &parser.EvalStmt{Expr: q.expr, Start: q.steps.start, End: q.steps.end(), Interval: q.steps.every, LookbackDelta: lookback}
}

// Cancel implements promql.Query. Callers cancel the context of Exec instead.
func (q *query) Cancel() {}

func (q *query) String() string { return q.text }
