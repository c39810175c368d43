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

	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

const (
	// SampleBytes is what a query holds of a sample, and of a step. A histogram counts as several samples.
	SampleBytes = 16
	// textBytes is what a sample takes in an answer, with the growth of its buffer.
	textBytes = 48
)

// Budgeted is an engine whose queries take their memory from the viewer's share: see membudget.Hold.
//
// How many samples a query needs is not known before it runs, so each takes the most that it may have. That limit
// leaves out its steps, and the text of its answer.
type Budgeted struct {
	Next       promql.QueryEngine
	MaxSamples int
}

// NewInstantQuery implements promql.QueryEngine.
func (e Budgeted) NewInstantQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	return e.budgeted(e.Next.NewInstantQuery(ctx, from, opts, text, at))
}

// NewRangeQuery implements promql.QueryEngine.
func (e Budgeted) NewRangeQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, start, end time.Time, step time.Duration) (promql.Query, error) {
	return e.budgeted(e.Next.NewRangeQuery(ctx, from, opts, text, start, end, step))
}

func (e Budgeted) budgeted(q promql.Query, err error) (promql.Query, error) {
	if err != nil {
		return nil, err
	}
	return &budgetedQuery{Query: q, maxSamples: e.MaxSamples, release: func() {}}, nil
}

type budgetedQuery struct {
	promql.Query
	maxSamples int
	release    func()
}

// Exec implements promql.Query. The answer keeps its memory until Close.
func (q *budgetedQuery) Exec(ctx context.Context) *promql.Result {
	q.release = sync.OnceFunc(membudget.Keep(ctx))
	res := q.evaluate(ctx)
	err := membudget.Cause(ctx, res.Err)
	_, hasTooMany := errors.AsType[promql.ErrTooManySamples](err)
	switch {
	case hasTooMany:
		return &promql.Result{Err: fmt.Errorf("%w: the limit is %s; choose fewer series, a longer step or a shorter range, or give the manager more memory",
			err, words.Exact(q.maxSamples))}
	case membudget.IsBusy(err):
		return &promql.Result{Err: unavailable{err}}
	}
	return res
}

func (q *budgetedQuery) evaluate(ctx context.Context) *promql.Result {
	var steps float64
	if s, ok := q.Statement().(*parser.EvalStmt); ok {
		steps, _ = stepsOf(s, DefaultStep)
	}
	if err := hold(ctx, membudget.Hold, SampleBytes*(q.maxSamples+int(min(steps, float64(Max.Steps))))); err != nil {
		return &promql.Result{Err: err}
	}
	res := q.Query.Exec(ctx)
	if res.Err != nil {
		return res
	}
	if err := hold(ctx, membudget.Exchange, (SampleBytes+textBytes)*samplesOf(res.Value)); err != nil {
		return &promql.Result{Err: err}
	}
	return res
}

func hold(ctx context.Context, take func(context.Context, int64) (func(), error), bytes int) error {
	done, err := take(ctx, int64(bytes))
	done() // See the Keep in Exec.
	if errors.Is(err, context.DeadlineExceeded) {
		return promql.ErrQueryTimeout("the queue for memory")
	}
	return err
}

// Close implements promql.Query.
func (q *budgetedQuery) Close() {
	q.Query.Close()
	q.release()
}

// unavailable is an error to which Prometheus's API responds with 503, as it does only to a timeout.
type unavailable struct{ error }

func (e unavailable) Unwrap() []error { return []error{e.error, promql.ErrQueryTimeout("")} }

// samplesOf returns the size of an answer, with the labels of its series as the samples that take as much text.
func samplesOf(v parser.Value) (samples int) {
	const perSeries = 10

	switch v := v.(type) {
	case promql.Matrix:
		samples = v.TotalSamples()
		for _, s := range v {
			samples += perSeries + int(s.Metric.ByteSize())/SampleBytes
		}
	case promql.Vector:
		samples = v.TotalSamples()
		for _, s := range v {
			samples += perSeries + int(s.Metric.ByteSize())/SampleBytes
		}
	}
	return samples
}
