package activity

import "time"

// inflowSlack is how far two periods may differ in length, or reach into different slots, for
// a flow to spread their increases as one. Their mean is used, so most of the error cancels out.
const inflowSlack = fineStep * int64(time.Second) / 8

// inflow sums increases whose periods begin in one slot, end in one slot, and are about equally
// long. Each slot's share of such an increase is linear in its start, so spreading the sum over
// the mean period gives the same shares. Spreading costs many times more than adding, and a
// whole fleet feeds the flow of an endpoint.
type inflow struct {
	sum      cumulative
	from, to int64 // of the first increase, Unix ns
	// fromShift and toShift sum each request's distance from these.
	fromShift, toShift float64
}

func (in *inflow) empty() bool { return in.to == 0 }

// fits reports whether an increase of (from, to] may be added.
func (in *inflow) fits(from, to int64) bool {
	const slot = fineStep * int64(time.Second)
	near := func(a, b int64) bool { return max(a-b, b-a) <= inflowSlack }
	together := func(a, b int64) bool { return near(a, b) || a/slot == b/slot }
	return in.empty() || near(to-from, in.to-in.from) && together(from, in.from) && together(to, in.to)
}

func (in *inflow) add(inc *increase, from, to int64) {
	if in.empty() {
		in.from, in.to = from, to
	}
	in.fromShift += float64(inc.count) * float64(from-in.from)
	in.toShift += float64(inc.count) * float64(to-in.to)
	in.sum.add(inc)
}

// drain returns the sum with its mean period, and empties in. The result uses mem, and has
// one bucket for each of the senders' coarser ones.
func (in *inflow) drain(mem []bucket) (inc increase, from, to int64) {
	c := &in.sum
	inc = increase{count: c.count, sum: c.sum, zero: c.zero, coarser: c.coarser, buckets: mem[:0]}
	for i, n := range c.n {
		if n > 0 {
			inc.buckets = append(inc.buckets, bucket{(c.base + i) << c.coarser, n})
		}
	}
	requests := float64(max(c.count, 1))
	from, to = in.from+int64(in.fromShift/requests), in.to+int64(in.toShift/requests)
	*in = inflow{sum: cumulative{counts: counts{n: c.n[:0]}}}
	return inc, from, to
}
