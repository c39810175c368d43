package activity

// point is the state of a histogram stream that is needed to compute the next
// increase. An exponential point is kept at our scale, or at the sender's if that is
// coarser.
type point struct {
	start, t int64 // Unix ns; start 0 is unknown
	sum      float64
	zero     uint64
	// n counts by bucket: the explicit ones of bounds, or exponential ones from
	// offset at exp when bounds is nil.
	n      []uint64
	bounds *bounds
	exp    int8
	offset int32
}

// coarser returns how many steps coarser than scale the point's buckets are.
func (p *point) coarser() uint8 {
	if p.bounds != nil {
		return p.bounds.coarser
	}
	return uint8(min(scale-int(p.exp), maxCoarser))
}

func (p *point) count() uint64 {
	c := p.zero
	for _, n := range p.n {
		c += n
	}
	return c
}

// verdict says how a point relates to the previous one of its stream.
type verdict uint8

const (
	// next continues the stream: the increase is the difference.
	next verdict = iota
	// reset restarts the stream, so the whole point is the increase.
	reset
	// duplicate was seen already.
	duplicate
	// outOfOrder is older than what was seen and contained in it.
	outOfOrder
	// conflict comes from an older process with the same identity. The newer one
	// wins, because following both would recount everything at each switch.
	conflict
	numVerdicts
)

func (v verdict) String() string {
	return [numVerdicts]string{"next", "reset", "duplicate", "out_of_order", "conflict"}[v]
}

// judge classifies p relative to prev. grown means that no count fell.
//
// A later start time is a reset if counts fell, or if it is after the previous
// point. Otherwise the sender is only imprecise about its start, and a reset would
// count everything twice.
//
// Source: OTLP metrics data model, "Resets and gaps", "Overlap".
func judge(prev, p *point, grown bool) verdict {
	switch {
	case p.t == prev.t && p.start == prev.start:
		return duplicate
	case p.t <= prev.t:
		return outOfOrder
	case p.start < prev.start && p.start != 0:
		return conflict
	case p.start == prev.start, p.start == 0, prev.start == 0:
		if grown {
			return next
		}
		return reset
	case p.start >= prev.t, !grown:
		return reset
	}
	return next
}

// subtract returns the increase from prev to p in our buckets, or false if a count
// fell. A nil prev is an empty point. If the bounds changed, it subtracts the totals
// and distributes the difference like p.
func subtract(prev, p *point, scratch *scratch) (increase, bool) {
	inc := increase{buckets: scratch.buckets[:0], coarser: p.coarser()}
	defer func() { scratch.buckets = inc.buckets[:0] }()
	inc.sum = p.sum
	if prev != nil {
		inc.sum = max(0, p.sum-prev.sum)
	}
	switch {
	case prev == nil:
		p.distribute(p.zero, p.n, int(p.exp), int(p.offset), &inc)
	case p.bounds != prev.bounds:
		return subtractTotals(prev, p, &inc)
	case p.bounds != nil:
		diff, ok := subtractCounts(prev.n, p.n, scratch)
		if !ok {
			return inc, false
		}
		p.distribute(0, diff, 0, 0, &inc)
		if len(p.bounds.upper) == 0 && inc.count > 0 && inc.sum > 0 {
			// A histogram without buckets: the mean is all that is known.
			inc.buckets = append(inc.buckets[:0], bucket{indexOf(inc.sum / float64(inc.count)), inc.count})
		}
	default:
		if p.zero < prev.zero {
			return inc, false
		}
		exp := min(p.exp, prev.exp)
		po, pn := align(prev, exp, &scratch.a)
		co, cn := align(p, exp, &scratch.b)
		diff, ok := subtractExponential(po, pn, co, cn, scratch)
		if !ok {
			return inc, false
		}
		p.distribute(p.zero-prev.zero, diff, int(exp), co, &inc)
	}
	return inc, true
}

// scratch is the memory for subtract's result, which is valid until the next call.
type scratch struct {
	buckets []bucket
	a, b, d []uint64
}

// distribute converts counts in p's layout to our buckets and adds them to inc. exp and
// offset apply to an exponential layout.
func (p *point) distribute(zero uint64, n []uint64, exp, offset int, inc *increase) {
	inc.zero += zero
	inc.count += zero
	for j, c := range n {
		switch {
		case c == 0:
		case p.bounds != nil:
			p.bounds.spread[j].distribute(c, inc)
		case exp == scale:
			inc.count += c
			inc.buckets = append(inc.buckets, bucket{clampIndex(offset + j), c})
		default:
			distributeExponential(offset+j, exp, c, inc)
		}
	}
}

// align returns p's buckets at scale exp, which is at most p's own.
func align(p *point, exp int8, mem *[]uint64) (int, []uint64) {
	if p.exp == exp {
		return int(p.offset), p.n
	}
	offset, n := downscale(*mem, int(p.offset), p.n, int(p.exp-exp))
	*mem = n
	return offset, n
}

func subtractCounts(prev, n []uint64, scratch *scratch) ([]uint64, bool) {
	d := scratch.d[:0]
	for j, c := range n {
		if j < len(prev) {
			if c < prev[j] {
				return nil, false
			}
			c -= prev[j]
		}
		d = append(d, c)
	}
	scratch.d = d
	return d, len(prev) <= len(n)
}

// subtractExponential subtracts at one scale; the result begins at co.
func subtractExponential(po int, prev []uint64, co int, n []uint64, scratch *scratch) ([]uint64, bool) {
	for j, c := range prev { // what lies outside of n must be empty
		if i := po + j - co; c > 0 && (i < 0 || i >= len(n)) {
			return nil, false
		}
	}
	d := scratch.d[:0]
	for j, c := range n {
		if i := co + j - po; i >= 0 && i < len(prev) {
			if c < prev[i] {
				return nil, false
			}
			c -= prev[i]
		}
		d = append(d, c)
	}
	scratch.d = d
	return d, true
}

// subtractTotals is subtract for points with different layouts.
func subtractTotals(prev, p *point, inc *increase) (increase, bool) {
	before, now := prev.count(), p.count()
	if now < before {
		return *inc, false
	}
	all := increase{}
	p.distribute(p.zero, p.n, int(p.exp), int(p.offset), &all)
	n := now - before
	inc.count = n
	var seen, given uint64
	share := func(c uint64) uint64 { // runs over all buckets, so that the shares add up to n
		seen += c
		upTo := n
		if seen < now {
			upTo = min(n, uint64(float64(n)*(float64(seen)/float64(now))+0.5))
		}
		got := upTo - min(upTo, given)
		given += got
		return got
	}
	inc.zero = share(all.zero)
	for _, b := range all.buckets {
		if got := share(b.n); got > 0 {
			inc.buckets = append(inc.buckets, bucket{b.index, got})
		}
	}
	return *inc, true
}
