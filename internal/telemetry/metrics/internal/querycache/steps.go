package querycache

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
)

// A request is a range query in which each step depends only on its own time. Times are Unix ms.
type request struct {
	key
	start, end int64 // the first and the last step
	// ahead is how far beyond its time a step reads, as with a negative offset.
	ahead int64
	// wanted selects the series of the answer. It may be nil.
	wanted func(labels.Labels) bool

	from storage.Queryable // is also a Source
	opts promql.QueryOpts
}

func (r *request) steps(start, end int64) uint64 { return uint64((end-start)/r.step + 1) }

// answer evaluates the steps of r that the cache lacks, and returns all.
func (c *Cache) answer(ctx context.Context, r request) *promql.Result {
	arrived := c.clock.Add(1)
	return c.inTurn(ctx, r.key, func(*queue) *promql.Result {
		a, err := c.update(ctx, &r, c.get(r.key), arrived)
		if err != nil {
			return &promql.Result{Err: err}
		}
		m := between(a.matrix, r.start, r.end, r.wanted)
		if m.TotalSamples() > c.maxSamples {
			c.put(r.key, a)
			return &promql.Result{Err: promql.ErrTooManySamples("query execution")}
		}
		if c.put(r.key, a) {
			detach(m)
		}
		return &promql.Result{Value: m, Warnings: maps.Clone(a.notes)}
	})
}

// update returns an answer that has all steps of r. old may be nil.
func (c *Cache) update(ctx context.Context, r *request, old *answer, arrived uint64) (*answer, error) {
	// The new watch begins before the old one is asked, so that no change falls between them.
	a := &answer{start: r.start, end: r.end, longest: r.end - r.start, began: c.clock.Add(1)}
	ctx, a.watch = r.from.(Source).Watch(ctx)

	// An annotation does not say which steps it is about, so it holds only for the same start.
	if old == nil || (len(old.notes) > 0 && old.start != r.start) {
		return a, c.evaluate(ctx, r, a, nil)
	}
	validUntil := min(old.end, r.lastStepBefore(old.watch.ValidBefore()))
	hasAll := old.start <= r.start && r.end <= old.end
	if hasAll && (r.end <= validUntil || old.isCurrentFor(arrived)) {
		c.reused.Add(r.steps(r.start, r.end))
		return old, nil
	}
	a.longest = max(a.longest, old.longest)
	kept := &answer{start: max(old.start, r.end-a.longest), end: min(validUntil, r.end)}
	if kept.start > kept.end || kept.end < r.start {
		return a, c.evaluate(ctx, r, a, nil)
	}
	kept.matrix = between(old.matrix, kept.start, kept.end, nil)
	a.start = min(r.start, kept.start)
	a.notes = maps.Clone(old.notes)
	c.reused.Add(r.steps(max(kept.start, r.start), kept.end))
	return a, c.evaluate(ctx, r, a, kept)
}

// lastStepBefore returns the last time on the steps of r that reads only samples before t.
func (r *request) lastStepBefore(t int64) int64 {
	if t <= r.start+r.ahead {
		return math.MinInt64
	}
	last := min(t-1-r.ahead, math.MaxInt64/2) // The subtraction below must not overflow.
	return last - (last-r.start)%r.step
}

// evaluate fills a with the steps of kept and those around them. kept may be nil.
func (c *Cache) evaluate(ctx context.Context, r *request, a, kept *answer) (err error) {
	defer func() { a.ended = c.clock.Add(1) }()
	if kept == nil {
		a.matrix, err = c.run(ctx, r, a, r.start, r.end)
		return err
	}
	head, err := c.run(ctx, r, a, r.start, kept.start-r.step)
	if err != nil {
		return err
	}
	tail, err := c.run(ctx, r, a, kept.end+r.step, r.end)
	a.matrix = concat(head, kept.matrix, tail)
	return err
}

// run evaluates the steps from start to end, and adds their annotations to a. It does not close its
// query, because that would hand the result's memory to another.
func (c *Cache) run(ctx context.Context, r *request, a *answer, start, end int64) (promql.Matrix, error) {
	if start > end {
		return nil, nil
	}
	q, err := c.next.NewRangeQuery(ctx, r.from, r.opts, r.text, time.UnixMilli(start), time.UnixMilli(end), time.Duration(r.step)*time.Millisecond)
	if err != nil {
		return nil, err
	}
	res := q.Exec(ctx)
	c.computed.Add(r.steps(start, end))
	a.addNotes(res.Warnings, r.text)
	return res.Matrix()
}
