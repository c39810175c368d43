package querylimit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"golang.org/x/sync/semaphore"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

// Turns is an engine whose large queries wait for each other.
//
// The limit of samples leaves out two costs of a query: its steps while it is evaluated, and the text of its answer,
// which is several times the samples. All queries together get as much of each as the largest one may have.
// A query never waits for one while it holds the other, so none can block all.
type Turns struct {
	next           promql.QueryEngine
	steps, samples share
}

// NewTurns returns an engine in front of next, whose answers have at most maxSamples samples.
func NewTurns(next promql.QueryEngine, maxSamples int) *Turns {
	return &Turns{next: next, steps: newShare(Max.Steps), samples: newShare(maxSamples)}
}

// A share is an amount that queries divide among them.
type share struct {
	size int
	left *semaphore.Weighted
}

func newShare(size int) share { return share{size, semaphore.NewWeighted(int64(size))} }

// smallPart of a share is never waited for, so that dashboards pass a queue of large queries.
const smallPart = 32

// take waits for an amount. The caller must call release, also after an error.
func (s share) take(ctx context.Context, amount int) (release func(), _ error) {
	if amount <= s.size/smallPart {
		return func() {}, nil
	}
	weight := int64(min(amount, s.size))
	if s.left.Acquire(ctx, weight) != nil {
		return func() {}, promql.ErrQueryTimeout("the queue of large queries")
	}
	return sync.OnceFunc(func() { s.left.Release(weight) }), nil
}

// NewInstantQuery implements promql.QueryEngine.
func (t *Turns) NewInstantQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	return t.inTurn(t.next.NewInstantQuery(ctx, from, opts, text, at))
}

// NewRangeQuery implements promql.QueryEngine.
func (t *Turns) NewRangeQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, start, end time.Time, step time.Duration) (promql.Query, error) {
	return t.inTurn(t.next.NewRangeQuery(ctx, from, opts, text, start, end, step))
}

func (t *Turns) inTurn(q promql.Query, err error) (promql.Query, error) {
	if err != nil {
		return nil, err
	}
	return &queryInTurn{Query: q, turns: t, releaseAnswer: func() {}}, nil
}

type queryInTurn struct {
	promql.Query
	turns         *Turns
	releaseAnswer func()
}

// Exec implements promql.Query. The answer keeps its turn until Close.
func (q *queryInTurn) Exec(ctx context.Context) *promql.Result {
	res := q.evaluate(ctx)
	if _, tooMany := errors.AsType[promql.ErrTooManySamples](res.Err); tooMany {
		return &promql.Result{Err: fmt.Errorf("%w: the limit is %s; choose fewer series, a longer step or a shorter range, or give the manager more memory",
			res.Err, words.Exact(q.turns.samples.size))}
	}
	if res.Err != nil {
		return res
	}
	var err error
	if q.releaseAnswer, err = q.turns.samples.take(ctx, samplesOf(res.Value)); err != nil {
		return &promql.Result{Err: err}
	}
	return res
}

func (q *queryInTurn) evaluate(ctx context.Context) *promql.Result {
	var steps float64
	if s, ok := q.Statement().(*parser.EvalStmt); ok {
		steps, _ = stepsOf(s, DefaultStep)
	}
	release, err := q.turns.steps.take(ctx, int(min(steps, float64(Max.Steps))))
	defer release()
	if err != nil {
		return &promql.Result{Err: err}
	}
	return q.Query.Exec(ctx)
}

// Close implements promql.Query.
func (q *queryInTurn) Close() {
	q.Query.Close()
	q.releaseAnswer()
}

// samplesOf returns the size of an answer. The labels of a series take about as much text as some samples.
func samplesOf(v parser.Value) int {
	const perSeries = 10

	switch v := v.(type) {
	case promql.Matrix:
		return v.TotalSamples() + perSeries*len(v)
	case promql.Vector:
		return v.TotalSamples() + perSeries*len(v)
	}
	return 0
}
