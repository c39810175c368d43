package querycache

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// This file decides how the cache answers a query.

// NewInstantQuery implements promql.QueryEngine.
func (c *Cache) NewInstantQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	whole, err := c.next.NewInstantQuery(ctx, from, opts, text, at)
	if err != nil || !isCached(ctx, from, opts) || statementOf(whole).Expr.Type() != parser.ValueTypeVector {
		return whole, err
	}
	k := key{text: text, phase: at.UnixMilli(), lookback: statementOf(whole).LookbackDelta}
	return &query{Query: whole, exec: func(ctx context.Context) *promql.Result { return c.share(ctx, k, from.(Source), whole) }}, nil
}

// share runs an instant query, unless an equal one has just done so.
func (c *Cache) share(ctx context.Context, k key, source Source, whole promql.Query) *promql.Result {
	arrived := c.clock.Add(1)
	return c.inTurn(ctx, k, func(q *queue) *promql.Result {
		if q.instant == nil || !q.instant.isCurrentFor(arrived) {
			a := &answer{began: c.clock.Add(1)}
			ctx, a.watch = source.Watch(ctx)
			res := whole.Exec(ctx)
			if res.Err != nil {
				return res
			}
			a.vector, _ = res.Value.(promql.Vector)
			a.addNotes(res.Warnings, k.text)
			a.ended = c.clock.Add(1)
			q.instant = a
		}
		return &promql.Result{Value: cloneVector(q.instant.vector), Warnings: maps.Clone(q.instant.notes)}
	})
}

// NewRangeQuery implements promql.QueryEngine.
func (c *Cache) NewRangeQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, start, end time.Time, step time.Duration) (promql.Query, error) {
	whole, err := c.next.NewRangeQuery(ctx, from, opts, text, start, end, step)
	if err != nil || !isCached(ctx, from, opts) || step < time.Millisecond || end.Before(start) {
		return whole, err
	}
	expr, err := c.parser.ParseExpr(text)
	if err != nil {
		return nil, err
	}
	requestOf := func(e parser.Expr, text string, start time.Time) request {
		r := request{key: key{text: text, step: step.Milliseconds(), lookback: statementOf(whole).LookbackDelta}, from: from, opts: opts}
		r.start = start.UnixMilli()
		r.end = end.UnixMilli() - (end.UnixMilli()-r.start)%r.step
		r.phase = r.start % r.step
		r.ahead = reachAhead(e)
		return r
	}
	if isStepwise(expr) {
		r := requestOf(expr, text, start)
		return &query{Query: whole, exec: func(ctx context.Context) *promql.Result {
			if rank, buckets := asQuantileOfAll(expr); buckets != nil {
				if res := quantileOf(rank, c.answer(ctx, requestOf(buckets, buckets.String(), start))); res != nil {
					return res
				}
			}
			return c.answer(ctx, r)
		}}, nil
	}
	and := asChoiceAtEnd(expr, statementOf(whole))
	if and == nil {
		return whole, nil
	}
	lines, choice := requestOf(and.LHS, and.LHS.String(), start), requestOf(and.RHS, and.RHS.String(), end)
	return &query{Query: whole, exec: func(ctx context.Context) *promql.Result {
		res := c.answerChosen(ctx, lines, choice, and.VectorMatching)
		if _, tooMany := errors.AsType[promql.ErrTooManySamples](res.Err); tooMany { // The chosen lines alone may fit.
			return whole.Exec(ctx)
		}
		return res
	}}, nil
}

// answerChosen returns the series of lines that match one of choice. All lines stay in the cache,
// so that another choice costs nothing.
func (c *Cache) answerChosen(ctx context.Context, lines, choice request, m *parser.VectorMatching) *promql.Result {
	first := c.answer(ctx, choice)
	series, err := first.Matrix()
	if err != nil {
		return first
	}
	signature := func(ls labels.Labels) string { return string(ls.MatchLabels(m.On, m.MatchingLabels...).Bytes(nil)) }
	chosen := map[string]bool{}
	for _, s := range series {
		chosen[signature(s.Metric)] = true
	}
	lines.wanted = func(ls labels.Labels) bool { return chosen[signature(ls)] }
	res := c.answer(ctx, lines)
	res.Warnings.Merge(first.Warnings)
	return res
}

func isCached(ctx context.Context, from storage.Queryable, opts promql.QueryOpts) bool {
	source, ok := from.(Source)
	if !ok || (opts != nil && opts.EnablePerStepStats()) {
		return false
	}
	_, watch := source.Watch(ctx)
	return watch != nil
}

func statementOf(q promql.Query) *parser.EvalStmt { return q.Statement().(*parser.EvalStmt) }

// isStepwise reports whether e reads samples, and only relative to the time of each step.
func isStepwise(e parser.Expr) bool {
	selects, pinned := false, false
	parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.VectorSelector:
			selects = true
			pinned = pinned || n.Timestamp != nil || n.StartOrEnd != 0
		case *parser.SubqueryExpr:
			pinned = pinned || n.Timestamp != nil || n.StartOrEnd != 0
		}
		return nil
	})
	return selects && !pinned
}

// reachAhead returns how far beyond its own time a step of e reads.
func reachAhead(e parser.Expr) int64 {
	_, latest := promql.FindMinMaxTime(&parser.EvalStmt{Expr: e, Start: time.UnixMilli(0), End: time.UnixMilli(0)})
	return max(latest, 0)
}

// asChoiceAtEnd returns e if it is "lines and choice", where the choice is made once, with @ end(). That is
// how a chart picks its top lines. It removes those modifiers. prepared is e as the engine has analyzed it.
func asChoiceAtEnd(e parser.Expr, prepared *parser.EvalStmt) *parser.BinaryExpr {
	and, ok := e.(*parser.BinaryExpr)
	analyzed, _ := prepared.Expr.(*parser.BinaryExpr)
	if !ok || analyzed == nil || and.Op != parser.LAND || !isStepwise(and.LHS) {
		return nil
	}
	_, atEnd := analyzed.RHS.(*parser.StepInvariantExpr)
	parser.Inspect(and.RHS, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.VectorSelector:
			atEnd = atEnd && n.StartOrEnd == parser.END
			n.StartOrEnd = 0
		case *parser.SubqueryExpr:
			atEnd = false
		}
		return nil
	})
	if !atEnd || !isStepwise(and.RHS) {
		return nil
	}
	return and
}

// query is a query that the cache answers. The embedded Query describes it.
type query struct {
	promql.Query
	exec func(context.Context) *promql.Result

	mu     sync.Mutex // guards cancel
	cancel context.CancelFunc
}

// Exec implements promql.Query.
func (q *query) Exec(ctx context.Context) *promql.Result {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q.mu.Lock()
	q.cancel = cancel
	q.mu.Unlock()
	return q.exec(ctx)
}

// Cancel implements promql.Query.
func (q *query) Cancel() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
}
