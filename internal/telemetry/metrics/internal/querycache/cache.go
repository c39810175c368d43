// Package querycache keeps the answers of range queries, so that a dashboard which stays open computes
// each step once. It knows nothing of how answers are made: a Source says up to when they still hold.
//
// Those who ask the same at the same time wait for each other, and share the work. That also holds for
// instant queries, whose answers are not kept.
//
// It is imported by packages histsum and metrics. A remote engine stands above both, so its answers
// never get here.
package querycache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/lru"
)

// A Source is a storage.Queryable that tells of its changes. Queries of any other are not cached.
type Source interface {
	// Watch begins a Watch, and returns the context for the evaluations that it covers. The Watch is nil
	// if answers for ctx must not be shared.
	Watch(ctx context.Context) (context.Context, Watch)
}

// A Watch follows a Source from one moment on. It is safe for concurrent use.
type Watch interface {
	// ValidBefore returns the time, in Unix ms, before which the source still has the samples that it had then.
	ValidBefore() int64
	// Changed reports whether anything has been written or deleted since.
	Changed() bool
}

// maxIdle is how long an answer that nobody asks for is kept.
const maxIdle = 10 * time.Minute

// Cache is a promql.QueryEngine in front of another. It is safe for concurrent use.
type Cache struct {
	next       promql.QueryEngine
	parser     parser.Parser
	maxSamples int
	maxBytes   int64

	clock            atomic.Uint64 // orders arrivals and evaluations
	reused, computed atomic.Uint64 // steps

	mu      sync.Mutex // guards what follows
	answers lru.Cache[key, *answer]
	queues  map[key]*queue
}

// A key names the queries whose steps fall on the same times. An instant query has no step, and its time as phase.
type key struct {
	text        string
	step, phase int64
	lookback    time.Duration
}

// A queue lets one query of a key run at a time.
type queue struct {
	turn    chan struct{} // is full while a query runs
	members int           // guarded by Cache.mu
	instant *answer       // of the last instant query; guarded by turn
}

// New returns a cache that keeps up to maxBytes. maxSamples limits each answer.
func New(next promql.QueryEngine, p parser.Parser, maxSamples, maxBytes int) *Cache {
	return &Cache{next: next, parser: p, maxSamples: maxSamples, maxBytes: int64(maxBytes), queues: map[key]*queue{}}
}

// Stats returns the size of the cache, and how many steps of range queries it has reused and computed.
func (c *Cache) Stats() (bytes int64, reused, computed uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropIdleLocked()
	return c.answers.Weight(), c.reused.Load(), c.computed.Load()
}

// inTurn calls f when no other query of the key runs.
func (c *Cache) inTurn(ctx context.Context, k key, f func(*queue) *promql.Result) *promql.Result {
	c.mu.Lock()
	q := c.queues[k]
	if q == nil {
		q = &queue{turn: make(chan struct{}, 1)}
		c.queues[k] = q
	}
	q.members++
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		q.members--
		if q.members == 0 {
			delete(c.queues, k)
		}
	}()

	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
	}
	switch ctx.Err() {
	case nil:
		return f(q)
	case context.DeadlineExceeded:
		return &promql.Result{Err: promql.ErrQueryTimeout("query queue")}
	}
	return &promql.Result{Err: promql.ErrQueryCanceled("query queue")}
}

// get returns the answer of a key, or nil.
func (c *Cache) get(k key) *answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.answers.Get(k)
	if ok {
		a.used = time.Now()
	}
	return a
}

// put replaces the answer of a key, and reports whether it keeps a. One answer may take half of the cache.
func (c *Cache) put(k key, a *answer) bool {
	bytes := a.bytes() + int64(len(k.text))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answers.Remove(k)
	c.dropIdleLocked()
	if bytes > c.maxBytes/2 {
		return false
	}
	a.used = time.Now()
	c.answers.Put(k, a, bytes)
	c.answers.Trim(c.maxBytes)
	return true
}

func (c *Cache) dropIdleLocked() {
	for {
		k, a, ok := c.answers.Oldest()
		if !ok || time.Since(a.used) < maxIdle {
			return
		}
		c.answers.Remove(k)
	}
}
