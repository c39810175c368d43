package harm

import "math"

// A Ratio counts requests and those of them that have a symptom.
type Ratio struct{ Requests, Harmed float64 }

// Share returns the harmed part of the requests, or 0 without any.
func (r Ratio) Share() float64 {
	if r.Requests <= 0 {
		return 0
	}
	return min(1, max(0, r.Harmed/r.Requests))
}

// Plus adds both counts.
func (r Ratio) Plus(o Ratio) Ratio { return Ratio{r.Requests + o.Requests, r.Harmed + o.Harmed} }

// Minus subtracts both counts.
func (r Ratio) Minus(o Ratio) Ratio { return r.Plus(o.Times(-1)) }

// Times scales both counts.
func (r Ratio) Times(f float64) Ratio { return Ratio{r.Requests * f, r.Harmed * f} }

// Excess returns the harmed requests beyond those that come with the others at a usual share.
func (r Ratio) Excess(usual float64) float64 {
	return max(0, r.Harmed-max(0, r.Requests-r.Harmed)*usual/(1-usual))
}

// Evidence is the log-likelihood ratio of r under a share of p against one of q.
func (r Ratio) Evidence(p, q float64) float64 {
	if r.Requests == 0 { // as in most ticks of most subjects
		return 0
	}
	p, q = min(p, 1-Tiny), min(q, 1-Tiny)
	s := r.Share()
	return r.Requests * (s*math.Log(p/q) + (1-s)*math.Log((1-p)/(1-q)))
}

// Above is the evidence that r has its own share, and not the lower share q.
func (r Ratio) Above(q float64) float64 {
	if r.Share() <= q {
		return 0
	}
	return r.Evidence(r.Share(), q)
}

// Differs is the evidence that r has a higher share than o, and not the same.
func (r Ratio) Differs(o Ratio) float64 {
	both := r.Plus(o).Share()
	if r.Share() <= both {
		return 0
	}
	return r.Above(both) + o.Evidence(max(o.Share(), Tiny), both)
}

// Spares reports whether the harm of some nodes has plainly spared the others.
func (r Ratio) Spares(others Ratio) bool {
	// Nodes are spared if their share is this many times lower.
	const sparedRatio = 10

	return others.Share() <= r.Share()/sparedRatio && r.Differs(others) >= AlarmEvidence
}
