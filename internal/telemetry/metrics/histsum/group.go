package histsum

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/util/kahansum"
)

// group sums the series that share the grouping labels, with one histogram per step.
// It uses Kahan summation, as the engine does.
type group struct {
	steps int
	seen  []bool
	// All series must fit the layout. known is false until the first is added.
	known bool
	layout
	// count, sum and zero of each step, and their compensations.
	count, sum, zero    []float64
	countC, sumC, zeroC []float64
	// Buckets lo … lo+width of each step, and their compensations.
	lo, width int
	n, c      []float64
	diff      []float64 // of one series at one step
	spaces    []spacing // of each step

	spareN, spareC []float64 // take the place of n and c when the group widens
}

func (g *group) reset(steps int) {
	g.steps, g.lo, g.width, g.known = steps, 0, 0, false
	g.seen = zeroed(g.seen, steps)
	for _, f := range []*[]float64{&g.count, &g.sum, &g.zero, &g.countC, &g.sumC, &g.zeroC} {
		*f = zeroed(*f, steps)
	}
	g.n, g.c = g.n[:0], g.c[:0]
	g.spaces = zeroed(g.spaces, steps)
}

// cells returns about how many samples would take the group's memory.
func (g *group) cells() int { return 7*g.steps + cap(g.n) + cap(g.spareN) }

// zeroed returns n zeros, in the memory of s if there is enough.
func zeroed[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	s = s[:n]
	clear(s)
	return s
}

// cover widens the group to hold the buckets of r. mixed allows another schema, where buckets do not matter.
func (g *group) cover(r *rows, mixed bool, cells int) error {
	if !g.known {
		g.known, g.layout = true, layout{r.schema, r.threshold, append(g.bounds[:0], r.bounds...)}
	} else if !g.fits(r.schema, r.threshold, r.bounds, mixed) {
		return errUnsupported
	}
	lo, hi := g.lo, g.lo+g.width
	for i, off := range r.off[1:] {
		from, n := int(r.lo[i]), off-r.off[i]
		if n == 0 || from >= lo && from+n <= hi {
			continue
		}
		if lo == hi {
			lo, hi = from, from+n
		}
		lo, hi = min(lo, from), max(hi, from+n)
	}
	if lo == g.lo && hi-lo == g.width {
		return nil
	}
	if hi-lo > maxWidth {
		return errUnsupported
	} else if g.steps*(hi-lo) > cells {
		return errTooLarge
	}
	width := hi - lo
	g.diff = zeroed(g.diff, width)
	if g.width == 0 {
		g.lo, g.width = lo, width
		g.n, g.c = zeroed(g.n, g.steps*width), zeroed(g.c, g.steps*width)
		return nil
	}
	n, c := zeroed(g.spareN, g.steps*width), zeroed(g.spareC, g.steps*width)
	g.spareN, g.spareC = g.n, g.c
	for step, seen := range g.seen {
		if !seen {
			continue
		}
		to := step*width + g.lo - lo
		copy(n[to:], g.n[step*g.width:(step+1)*g.width])
		copy(c[to:], g.c[step*g.width:(step+1)*g.width])
	}
	g.lo, g.width, g.n, g.c = lo, width, n, c
	return nil
}

// add adds the rate or increase between two samples, for a step with the window
// (begin, end] in milliseconds. It divides by perSecond. anew leaves out the first sample's
// value. It computes in the same order as PromQL's rate, to get the same bits.
func (g *group) add(step int, r *rows, first, last sample, anew bool, begin, end int64, perSecond float64) {
	from, to := first.row, last.row
	count, sum, zero := r.count[to], r.sum[to], r.zero[to]
	if !anew {
		count, sum, zero = count-r.count[from], sum-r.sum[from], zero-r.zero[from]
	}
	lo, diff := r.row(to)
	resets := slices.Contains(r.reset[from+1:to+1], true)
	switch loBefore, before := r.row(from); {
	case from == to:
		diff = nil
	case !resets && loBefore == lo && len(before) == len(diff):
		into := g.diff[:len(diff)]
		for i, n := range diff {
			into[i] = n - before[i]
		}
		diff = into
	default:
		lo, diff = g.lo, g.diff[:g.width]
		clear(diff)
		g.plus(diff, r, to, 1)
		if !anew {
			g.plus(diff, r, from, -1)
		}
		for i := from + 1; i <= to; i++ {
			if r.reset[i] && (i > from+1 || !anew) {
				g.plus(diff, r, i-1, 1)
				count, sum, zero = count+r.count[i-1], sum+r.sum[i-1], zero+r.zero[i-1]
			}
		}
	}
	factor := g.spaces[step].factor(first.t, last.t, begin, end, last.index-first.index, r.count[from], count, perSecond)
	n := g.n[step*g.width : (step+1)*g.width]
	if len(diff) > 0 {
		n = n[lo-g.lo:][:len(diff)]
	}
	if !g.seen[step] { // the first series needs no compensation
		g.seen[step] = true
		g.count[step], g.sum[step], g.zero[step] = count*factor, sum*factor, zero*factor
		for i, d := range diff {
			n[i] = d * factor
		}
		return
	}
	g.count[step], g.countC[step] = kahansum.Inc(count*factor, g.count[step], g.countC[step])
	g.sum[step], g.sumC[step] = kahansum.Inc(sum*factor, g.sum[step], g.sumC[step])
	g.zero[step], g.zeroC[step] = kahansum.Inc(zero*factor, g.zero[step], g.zeroC[step])
	if len(diff) == 0 {
		return
	}
	c := g.c[step*g.width+lo-g.lo:][:len(diff)]
	n = n[:len(diff)]
	for i, d := range diff {
		// Branch-free two-sum. For finite values it equals kahansum.Inc.
		x, old := float64(d*factor), n[i]
		sum := float64(old + x)
		part := float64(sum - old)
		n[i] = sum
		c[i] += float64(float64(old-float64(sum-part)) + float64(x-part))
	}
}

// plus adds sign times a row's buckets to diff.
func (g *group) plus(diff []float64, r *rows, row int, sign float64) {
	lo, b := r.row(row)
	if len(b) == 0 {
		return
	}
	into := diff[lo-g.lo:][:len(b)]
	for i, n := range b {
		into[i] += sign * n
	}
}

// histogram writes a step's sum into h, reusing its memory.
func (g *group) histogram(step int, h *histogram.FloatHistogram) {
	h.Schema, h.ZeroThreshold, h.CustomValues = g.schema, g.threshold, g.bounds
	h.Count = g.count[step] + g.countC[step]
	h.Sum = g.sum[step] + g.sumC[step]
	h.ZeroCount = g.zero[step] + g.zeroC[step]
	h.PositiveSpans, h.PositiveBuckets = h.PositiveSpans[:0], h.PositiveBuckets[:0]
	if g.width == 0 {
		return
	}
	h.PositiveSpans = append(h.PositiveSpans, histogram.Span{Offset: int32(g.lo), Length: uint32(g.width)})
	c := g.c[step*g.width:]
	for i, n := range g.n[step*g.width : (step+1)*g.width] {
		h.PositiveBuckets = append(h.PositiveBuckets, n+c[i])
	}
}
