package tally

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
	query                       string
	since, incomplete, reported int64
	unexpected                  uint64
}

type recentResult struct {
	turn  chan struct{} // holds a token while a query runs; guards value
	value any           // nil until it is known
}

// shared returns the result of read, which other readings of the same range may have computed.
// query identifies it. Callers must not change the result.
func shared[T any](ctx context.Context, r *reading, query string, read func() (T, error)) (value T, err error) {
	var result *recentResult
	if r.Recent != nil {
		result = r.Recent.place(recentKey{query, r.Since.UnixMilli(), r.incomplete.UnixMilli(), min(r.reported.UnixMilli(), r.Until.UnixMilli()), r.unexpected}, r.Until)
	}
	if result == nil {
		return read()
	}
	select {
	case result.turn <- struct{}{}:
		defer func() { <-result.turn }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	if known, ok := result.value.(T); ok {
		return known, nil
	}
	if value, err = read(); err == nil {
		result.value = value
	}
	return value, err
}

// query evaluates expr at the end of the range. Callers must not change the result.
func (r *reading) query(ctx context.Context, expr string) (promql.Vector, error) {
	return shared(ctx, r, expr, func() (promql.Vector, error) { return r.instant(ctx, expr, r.Until) })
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
