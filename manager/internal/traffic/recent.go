package traffic

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/prometheus/promql"
)

// maxRecent bounds the results that are kept for one step.
const maxRecent = 256

type instantQuery = func(ctx context.Context, expr string, at time.Time) (promql.Vector, error)

// Recent shares the results of queries among reads that end at the newest step. The tables of
// an open page need mostly the same queries, and ask more often than a step ends. Its zero
// value is ready to use, and it is safe for concurrent use.
type Recent struct {
	mu      sync.Mutex // guards what follows
	until   time.Time
	results map[recentKey]*recentResult
}

type recentKey struct {
	expr      string
	at, since int64 // since selects the store
}

type recentResult struct {
	turn   chan struct{} // holds a token while a query runs; guards what follows
	known  bool
	vector promql.Vector
}

// sharing wraps the queries of a read from since to until. Callers must not change the results.
func (r *Recent) sharing(query instantQuery, since, until time.Time) instantQuery {
	return func(ctx context.Context, expr string, at time.Time) (_ promql.Vector, err error) {
		result := r.place(recentKey{expr, at.UnixMilli(), since.UnixMilli()}, until)
		if result == nil {
			return query(ctx, expr, at)
		}
		select {
		case result.turn <- struct{}{}:
			defer func() { <-result.turn }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if !result.known {
			result.vector, err = query(ctx, expr, at)
			result.known = err == nil
		}
		return result.vector, err
	}
}

// place returns where a result is kept, or nil. A later step drops those of earlier ones.
func (r *Recent) place(k recentKey, until time.Time) *recentResult {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until.After(r.until) {
		r.until, r.results = until, map[recentKey]*recentResult{}
	}
	if until.Before(r.until) {
		return nil
	}
	if r.results[k] == nil && len(r.results) < maxRecent {
		r.results[k] = &recentResult{turn: make(chan struct{}, 1)}
	}
	return r.results[k]
}
