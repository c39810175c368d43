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
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// evaluator evaluates parts at the steps of one query. Times are Unix
// milliseconds.
type evaluator struct {
	e                *Engine
	from             storage.ChunkQueryable
	samples          storage.Queryable // the same
	traffic          trafficSource     // may be nil
	warnings         *annotations.Annotations
	start, end, step int64
	instant          bool
	batch            int // the most series of a part that are held at once
}

// evalAll returns the results of parts by their names. It first checks that they all fit into memory.
func (ev *evaluator) evalAll(ctx context.Context, parts []part) (map[string][]result, error) {
	var all []*work
	results, cells := map[string][]result{}, 0
	for _, p := range parts {
		ev := ev.at(p)
		steps := int((ev.end-ev.start)/ev.step) + 1
		if steps > ev.e.cells {
			return nil, errTooLarge
		}
		if series, ok, err := ev.evalTraffic(ctx, p, steps); err != nil {
			return nil, err
		} else if ok {
			results[p.name] = series
			cells += len(series) * steps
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
		cells += len(src.groups) * steps
		if cells > ev.e.cells {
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
	part  part
	steps int
	// Each element is written by the goroutine that evaluates its group.
	results []result

	mu   sync.Mutex // guards what follows
	src  *source
	next int   // group
	err  error // the first
}

// eval returns one series per group, in the store's order. A step without a value has a stale marker.
func (w *work) eval(ctx context.Context) ([]result, error) {
	for w.src.more {
		if err := w.addBatch(ctx); err != nil {
			return nil, err
		}
	}
	w.results = make([]result, len(w.src.groups))
	err := w.eachGroup(func(s *scratch, i int) error {
		w.results[i].labels = w.src.groups[i].labels
		return w.evalGroup(ctx, s, i)
	})
	if err != nil {
		return nil, err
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

// load puts the chunks of a series into s.pieces, and returns its marks.
func (w *work) load(s *scratch, series storage.ChunkSeries) (marks []Mark, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.pieces, err = w.src.pieces(series, s.pieces[:0]); err != nil || w.src.marks == nil {
		return nil, err
	}
	return w.src.marks(series.Labels())
}

// scratch is memory for evaluating groups.
type scratch struct {
	pieces []piece
	rows   rows
	group  group

	quantiler quantiler
}

var scratches = sync.Pool{New: func() any { return &scratch{} }}

// release drops references to the store's chunks.
func (s *scratch) release() {
	clear(s.pieces[:cap(s.pieces)])
	s.rows.marks, s.rows.floats = nil, nil
}

// addSeries adds series to g. It holds the chunks of one at a time.
func (w *work) addSeries(ctx context.Context, s *scratch, g *group, all []storage.ChunkSeries) error {
	for _, series := range all {
		marks, err := w.load(s, series)
		if err == nil {
			err = s.add(ctx, w, g, s.pieces, marks, w.start)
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
