package histsum

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// evaluator evaluates parts at the steps of one query. Times are Unix
// milliseconds.
type evaluator struct {
	e                *Engine
	from             storage.ChunkQueryable
	traffic          trafficSource // may be nil
	start, end, step int64
	instant          bool
	slice            int64 // see cacheKey
	batch            int   // the most series of a part that are held at once
}

// evalAll returns the results of parts by their names. It first checks that they all fit into memory.
func (ev *evaluator) evalAll(ctx context.Context, parts []part) (map[string][]result, error) {
	steps, groups := int((ev.end-ev.start)/ev.step)+1, 0
	var all []*work
	results := map[string][]result{}
	for _, p := range parts {
		if series, ok, err := ev.evalTraffic(ctx, p, steps); err != nil {
			return nil, err
		} else if ok {
			results[p.name], groups = series, groups+len(series)
			continue
		}
		start, end := ev.start-p.offset.Milliseconds(), ev.end-p.offset.Milliseconds()
		q, err := ev.from.ChunkQuerier(start-p.window.Milliseconds()+1, end)
		if err != nil {
			return nil, err
		}
		defer q.Close()
		src := newSource(ctx, q, p, start, end, ev.step)
		if err := src.nextBatch(ev.batch); err != nil {
			return nil, err
		}
		if groups += len(src.groups); groups > ev.e.cells/steps {
			return nil, errTooLarge
		}
		all = append(all, &work{evaluator: ev, part: p, steps: steps, src: src})
	}
	for i, w := range all {
		var err error
		if results[w.part.name], err = w.eval(ctx); err != nil {
			return nil, err
		}
		all[i] = nil
	}
	return results, nil
}

// work is one evaluation of a part. Its goroutines each take one group at a time.
type work struct {
	*evaluator
	part   part
	steps  int
	before *panel // nil if the part is not cached
	// Each element of these is written by the goroutine that evaluates its group.
	groups  []*cachedGroup
	results []result

	mu   sync.Mutex // guards what follows
	src  *source
	next int   // group
	err  error // the first
}

// eval returns one series per group, in the store's order. A step without a value has a stale marker.
func (w *work) eval(ctx context.Context) ([]result, error) {
	whole := !w.src.more
	for w.src.more {
		if err := w.addBatch(ctx); err != nil {
			return nil, err
		}
	}
	w.groups, w.results = make([]*cachedGroup, len(w.src.groups)), make([]result, len(w.src.groups))
	// The cache knows only numbers, and only stored samples.
	if whole && !w.instant && w.src.marks == nil && w.part.function != sumOfHistograms {
		w.before = w.e.cache.get(cacheKey{fmt.Sprint(w.part.text, w.part.window), w.step, w.start % w.step, w.slice})
	}
	evaluate := w.evalGroup
	if w.before != nil {
		evaluate = w.evalCached
	}
	err := w.eachGroup(func(s *scratch, i int) error {
		w.results[i].labels = w.src.groups[i].labels
		return evaluate(ctx, s, i)
	})
	if err != nil {
		return nil, err
	}
	if w.before != nil {
		after := &panel{key: w.before.key, start: w.start, groups: make(map[string]*cachedGroup, len(w.groups))}
		for i, g := range w.groups {
			after.groups[w.src.groups[i].key] = g
		}
		w.e.cache.put(after)
	}
	return slices.DeleteFunc(w.results, func(r result) bool { return r.histograms == nil && !r.numbers.any() }), nil
}

// nextGroup records the previous group's error and returns the next group, or -1.
func (w *work) nextGroup(err error) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err = cmp.Or(w.err, err); w.err != nil || w.next == len(w.src.groups) {
		return -1
	}
	w.next++
	return w.next - 1
}

// eachGroup calls f for each group, in parallel, and returns the first error.
func (w *work) eachGroup(f func(s *scratch, i int) error) error {
	w.next = 0
	w.e.helpers.run(len(w.src.groups), func() {
		s := scratches.Get().(*scratch)
		defer scratches.Put(s)
		defer s.release()
		for i := w.nextGroup(nil); i >= 0; {
			i = w.nextGroup(f(s, i))
		}
	})
	return w.err
}

// addBatch adds a batch of series to the sums of their groups, and reads the next.
func (w *work) addBatch(ctx context.Context) error {
	var held atomic.Int64
	err := w.eachGroup(func(s *scratch, i int) error {
		m := w.src.groups[i]
		if m.sum == nil {
			m.sum = new(group)
			m.sum.reset(w.steps)
		}
		err := w.addSeries(ctx, s, m.sum, m.series)
		if err == nil && !w.instant && held.Add(int64(m.sum.cells())) > int64(w.e.cells) {
			return errTooLarge
		}
		return err
	})
	if err != nil {
		return err
	}
	return w.src.nextBatch(w.batch)
}

// load appends the chunks of a series to s.series, and returns its marks.
func (w *work) load(s *scratch, series storage.ChunkSeries) (marks []Mark, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(s.series)
	s.series = slices.Grow(s.series, 1)[:n+1] // with the memory of an earlier series
	if s.series[n], err = w.src.pieces(series, s.series[n][:0]); err != nil || w.src.marks == nil {
		return nil, err
	}
	return w.src.marks(series.Labels())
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
	s.series, s.rows.marks, s.rows.floats = s.series[:0], nil, nil
}

// addSeries adds series to g. It holds the chunks of one at a time.
func (w *work) addSeries(ctx context.Context, s *scratch, g *group, all []storage.ChunkSeries) error {
	for _, series := range all {
		s.series = s.series[:0]
		marks, err := w.load(s, series)
		if err == nil {
			err = s.add(ctx, w, g, s.series[0], marks, w.start)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// evalGroup evaluates group i at each step.
func (w *work) evalGroup(ctx context.Context, s *scratch, i int) error {
	m := w.src.groups[i]
	g := m.sum
	if g == nil {
		g = &s.group
		g.reset(w.steps)
	}
	if err := w.addSeries(ctx, s, g, m.series); err != nil {
		return err
	}
	if w.part.function == sumOfHistograms {
		w.results[i].histograms = g.histograms(w.start, w.step)
		return nil
	}
	w.results[i].numbers = make(numbers, w.steps)
	return s.numbers(g, w.part, w.start, w.step, w.results[i].numbers)
}

// evalCached evaluates group i at the steps whose chunks have changed.
func (w *work) evalCached(ctx context.Context, s *scratch, i int) error {
	s.series = s.series[:0]
	for _, series := range w.src.groups[i].series {
		if _, err := w.load(s, series); err != nil {
			return err
		}
	}
	cache := w.e.cache
	g := &cachedGroup{make([]uint64, w.steps), make(numbers, w.steps)}
	w.groups[i], w.results[i].numbers = g, g.numbers
	digest(cache.seed, s.series)
	windows(g.sums, s.series, w.start-w.part.offset.Milliseconds(), w.step, w.part.window.Milliseconds())
	first, last := w.before.stale(w.before.groups[w.src.groups[i].key], w.start, w.step, g.sums, g.numbers)
	cache.reused.Add(uint64(w.steps - max(last-first+1, 0)))
	if first > last {
		return ctx.Err()
	}
	cache.computed.Add(uint64(last - first + 1))
	start := w.start + int64(first)*w.step
	s.group.reset(last - first + 1)
	for _, pieces := range s.series {
		if err := s.add(ctx, w, &s.group, pieces, nil, start); err != nil {
			return err
		}
	}
	return s.numbers(&s.group, w.part, start, w.step, g.numbers[first:last+1])
}

// add adds a series to g, whose first step is at start.
func (s *scratch) add(ctx context.Context, w *work, g *group, pieces []piece, marks []Mark, start int64) error {
	r, p := &s.rows, w.part
	start -= p.offset.Milliseconds()
	window := p.window.Milliseconds()
	mint := start - window + 1
	if marks != nil {
		mint -= sparse.MaxAge.Milliseconds()
	}
	r.marks, r.mixed = marks, !p.needsBuckets() || w.steps == 1
	if err := cmp.Or(ctx.Err(), r.read(pieces, p, grid{start: start, step: w.step, window: window}, mint, start+int64(g.steps-1)*w.step, w.e.cells)); err != nil || len(r.t) == 0 {
		return err
	}
	divisor := 1.0
	if p.rate {
		divisor = float64(window) / 1000
	}
	c, covered := cursor{r: r}, false
	for step := int(max(0, (r.t[0]-start)/w.step)); step < g.steps; step++ {
		end := start + int64(step)*w.step
		first, last, ok := c.window(end-window, end)
		switch {
		case !ok && c.passed == len(r.t):
			return nil
		case ok && p.function == countOfSeries && r.info[last.row].stale > end:
			g.seen[step] = true
			g.count[step]++
		case ok && p.function != countOfSeries && first.index < last.index:
			anew := p.function != sumOfCounters && r.startsAnew(first)
			if !covered {
				if err := s.cover(w, g, first, last, anew); err != nil {
					return err
				}
			}
			covered = true
			g.add(step, r, first, last, anew, end-window, end, divisor)
		}
	}
	return nil
}

// cover makes room in the group for the series, whose first window has these samples.
func (s *scratch) cover(w *work, g *group, first, last sample, anew bool) error {
	if w.part.needsBuckets() && s.rows.mixed {
		if anew {
			first.row++
		}
		g.match(&s.rows, first.row, last.row)
	}
	return g.cover(&s.rows, !w.part.needsBuckets(), w.e.cells)
}

// histograms returns the group's histogram at each step.
func (g *group) histograms(start, every int64) histograms {
	out := make(histograms, g.steps)
	for step := range out {
		out[step].T = start + int64(step)*every
		if g.seen[step] {
			h := &histogram.FloatHistogram{CounterResetHint: histogram.GaugeType}
			g.histogram(step, h)
			h.CustomValues = slices.Clone(h.CustomValues)
			out[step].H = h.Compact(0)
		}
	}
	return out
}

// numbers applies the part's function to the group's histogram at each step.
func (s *scratch) numbers(g *group, p part, start, every int64, out numbers) error {
	for step := range out {
		n := &out[step]
		n.t = start + int64(step)*every
		if !g.seen[step] {
			n.v = math.Float64frombits(value.StaleNaN)
			continue
		}
		switch p.function {
		case "histogram_count", sumOfCounters, countOfSeries:
			n.v = g.count[step] + g.countC[step]
		case "histogram_sum":
			n.v = g.sum[step] + g.sumC[step]
		case "histogram_avg":
			n.v = (g.sum[step] + g.sumC[step]) / (g.count[step] + g.countC[step])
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
