package histsum

import (
	"context"
	"fmt"
	"math"
	"sync"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
)

// evaluator evaluates parts at the steps of one query. Times are Unix
// milliseconds.
type evaluator struct {
	e                *Engine
	from             storage.ChunkQueryable
	start, end, step int64
}

// eval evaluates a part and returns one series per group, in the store's order. A
// step without a value has a stale marker.
func (ev *evaluator) eval(ctx context.Context, p part) ([]result, error) {
	q, err := ev.from.ChunkQuerier(ev.start-p.window.Milliseconds()+1, ev.end)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	src, err := newSource(ctx, q, p, ev.start, ev.end, ev.step)
	if err != nil {
		return nil, err
	}
	steps := int((ev.end-ev.start)/ev.step) + 1
	if n := len(src.groups); n > 0 && steps > ev.e.cells/n {
		return nil, errUnsupported
	}
	w := &work{
		evaluator: ev, part: p, steps: steps, src: src,
		before: ev.e.cache.get(cacheKey{p.text, ev.step, ev.start % ev.step}),
		groups: make([]*cachedGroup, len(src.groups)),
	}
	ev.e.helpers.run(len(src.groups), func() { w.run(ctx) })
	if w.err != nil {
		return nil, w.err
	}
	after := &panel{key: w.before.key, start: ev.start, groups: make(map[string]*cachedGroup, len(w.groups))}
	var out []result
	for i, g := range w.groups {
		m := src.groups[i]
		after.groups[m.key] = g
		if g.numbers.any() {
			out = append(out, result{m.labels, g.numbers})
		}
	}
	ev.e.cache.put(after)
	return out, nil
}

// work is one evaluation of a part. Its goroutines each take one group at a time.
type work struct {
	*evaluator
	part   part
	steps  int
	before *panel
	groups []*cachedGroup // each is written by the goroutine that evaluates it

	mu  sync.Mutex
	src *source
	err error // the first
}

// nextGroup records the previous group's error and returns the next group, or -1.
func (w *work) nextGroup(ctx context.Context, err error, into [][]piece) (group int, series [][]piece) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		err = ctx.Err()
	}
	if err == nil && w.err == nil {
		if group, series, err = w.src.nextGroup(into[:0]); err == nil {
			return group, series
		}
	}
	if w.err == nil {
		w.err = err
	}
	return -1, into
}

// run evaluates groups until none is left.
func (w *work) run(ctx context.Context) {
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	var err error
	var i int
	for {
		if i, s.series = w.nextGroup(ctx, err, s.series); i < 0 {
			break
		}
		w.groups[i], err = w.evalGroup(ctx, s, w.before.groups[w.src.groups[i].key])
	}
	s.release()
}

// scratch is memory for evaluating groups.
type scratch struct {
	series [][]piece
	rows   rows
	group  group

	quantiler quantiler
}

var scratches = sync.Pool{New: func() any { return &scratch{} }}

// release drops references to the store's chunks.
func (s *scratch) release() {
	s.series = s.series[:cap(s.series)]
	for _, pieces := range s.series {
		clear(pieces[:cap(pieces)])
	}
	s.series = s.series[:0]
}

// evalGroup evaluates the group in s.series at each step, reusing cached steps.
func (w *work) evalGroup(ctx context.Context, s *scratch, before *cachedGroup) (*cachedGroup, error) {
	cache := w.e.cache
	g := &cachedGroup{make([]uint64, w.steps), make(numbers, w.steps)}
	window := w.part.window.Milliseconds()
	digest(cache.seed, s.series)
	windows(g.sums, s.series, w.start, w.step, window)
	first, last := w.before.stale(before, w.start, w.step, g.sums, g.numbers)
	cache.reused.Add(uint64(w.steps - max(last-first+1, 0)))
	if first > last {
		return g, nil
	}
	cache.computed.Add(uint64(last - first + 1))
	start := w.start + int64(first)*w.step
	s.group.reset(last - first + 1)
	for _, pieces := range s.series {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := s.add(w, pieces, start); err != nil {
			return nil, err
		}
	}
	return g, s.numbers(w.part, start, w.step, g.numbers[first:last+1])
}

// add adds a series to the group, whose first step is at start.
func (s *scratch) add(w *work, pieces []piece, start int64) error {
	r, g := &s.rows, &s.group
	window := w.part.window.Milliseconds()
	buckets := w.part.function == "histogram_quantile"
	if err := r.read(pieces, start-window+1, start+int64(g.steps-1)*w.step, buckets, w.e.cells); err != nil {
		return err
	}
	if len(r.t) == 0 {
		return nil
	}
	if err := g.cover(r, w.e.cells); err != nil {
		return err
	}
	divisor := 1.0
	if w.part.rate {
		divisor = float64(window) / 1000
	}
	from, to := 0, -1 // the rows in the window
	for step := range g.steps {
		end := start + int64(step)*w.step
		begin := end - window
		for to+1 < len(r.t) && r.t[to+1] <= end {
			to++
		}
		for from < len(r.t) && r.t[from] <= begin {
			from++
		}
		if to > from {
			g.add(step, r, from, to, begin, end, divisor)
		}
	}
	return nil
}

// numbers applies the part's function to the group's histogram at each step.
func (s *scratch) numbers(p part, start, every int64, out numbers) error {
	g := &s.group
	for step := range out {
		n := &out[step]
		n.t = start + int64(step)*every
		if !g.seen[step] {
			n.v = math.Float64frombits(value.StaleNaN)
			continue
		}
		switch p.function {
		case "histogram_count":
			n.v = g.count[step] + g.countC[step]
		case "histogram_sum":
			n.v = g.sum[step] + g.sumC[step]
		case "histogram_quantile":
			v, err := s.quantiler.of(p.quantile, g, step)
			if err != nil {
				return err
			}
			n.v = v
		default:
			return fmt.Errorf("BUG: histsum evaluates %s", p.function)
		}
	}
	return nil
}
