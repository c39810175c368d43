package gate

import (
	"math"
	"slices"
)

// riskLimits limits a test's false failures, as a function of the error rate that both
// cohorts share.
type riskLimits struct {
	// alpha is the limit at each usual rate, and on average over their distribution.
	alpha float64
	// ceiling is the limit at all other rates.
	ceiling float64
	// prior describes the usual rates. If it is nil, alpha holds at every rate.
	prior *prior
}

// limits returns the false-failure limit at each error rate, and the weights of the
// average that alpha limits. The weights are nil without history.
func (p riskLimits) limits(shares []float64) (limits, usual []float64) {
	limits = make([]float64, len(shares))
	for i := range limits {
		limits[i] = p.alpha
	}
	if p.prior == nil {
		return limits, nil
	}
	usual, high := p.prior.distribution(shares)
	for i, q := range shares {
		if q > high {
			limits[i] = p.ceiling
		}
	}
	return limits, usual
}

// exactRounds is the number of iterations in the search for good weights.
const exactRounds = 24

// test is a decision rule. With y bad requests in the control, the canary fails at
// from[y] or more, and never if y is beyond the slice. power is its power against 2
// points more errors, and worst its highest false-failure rate.
type test struct {
	from         []int
	power, worst float64
}

// mostPowerful searches for the most powerful test within the limits p. n and m are
// the requests of canary and control. usual holds the control's error rates to
// optimize for.
//
// The weights price the risk at each rate and on average. A risk near its limit gets
// a higher price in the next round.
func mostPowerful(n, m int, usual []float64, p riskLimits) test {
	t := newTable(n, m, usual)
	limits, mix := p.limits(t.shares)
	weights := make([]float64, len(t.shares)+1) // the last is the average's
	for i := range t.shares {
		weights[i] = 1 / float64(len(t.shares))
	}
	if mix != nil {
		weights[len(t.shares)] = 1
	}
	best := test{power: -1}
	for range exactRounds {
		try, risks, mean := t.lowerThresholds(weights, limits, mix, p.alpha)
		if try.power > best.power {
			best = try
		}
		sum := 0.0
		for i, r := range risks {
			weights[i] *= math.Exp(2 * (r/limits[i] - 1))
			sum += weights[i]
		}
		if mix != nil {
			weights[len(risks)] *= math.Exp(2 * (mean/p.alpha - 1))
			sum += weights[len(risks)]
		}
		for i := range weights {
			weights[i] /= sum
		}
	}
	for y, k := range best.from {
		if k > t.most {
			best.from[y] = n + 1
		}
	}
	return best
}

// table holds the precomputed distributions of both cohorts.
type table struct {
	n, m, rows, most int // rows of y; most is the largest threshold looked at
	// gain[y][k] is the power of y together with x >= k.
	gain [][]float64
	// shares is a grid of error rates that both cohorts may have. For each rate,
	// row[y] is P(y) and tail[k] is P(x >= k).
	shares []float64
	row    [][]float64
	tail   [][]float64
}

func newTable(n, m int, usual []float64) *table {
	top := slices.Max(usual)
	t := &table{n: n, m: m}
	t.rows = min(m+1, upperCount(m, top))
	t.most = min(n, upperCount(n, top+exactEffect))
	t.gain = make([][]float64, t.rows)
	for y := range t.gain {
		t.gain[y] = make([]float64, t.most+2)
	}
	for _, p := range usual {
		row, tail := binomials(m, p, t.rows), tails(n, p+exactEffect, t.most)
		for y := range t.gain {
			for k := range tail {
				t.gain[y][k] += row[y] * tail[k] / float64(len(usual))
			}
		}
	}
	// The grid is uniform in arcsin(sqrt(q)), where the standard deviation is
	// constant. Points are a fifth of it apart, so the risk hardly varies between
	// them.
	step := 0.1 / math.Sqrt(float64(n+m))
	for a := step; a < math.Pi/2; a += step {
		q := math.Pow(math.Sin(a), 2)
		row := binomials(m, q, t.rows)
		t.shares = append(t.shares, q)
		t.row = append(t.row, row)
		t.tail = append(t.tail, tails(n, q, t.most))
		if float64(m)*q > float64(t.rows) && sum(row) < 1e-6 {
			break // at higher rates, y is always beyond the rows
		}
	}
	return t
}

// lowerThresholds lowers thresholds greedily while each risk stays within its limit, and
// their average over mix within alpha. It also returns those risks.
func (t *table) lowerThresholds(weights, limits, mix []float64, alpha float64) (try test, risks []float64, mean float64) {
	cost := make([][]float64, t.rows) // of x >= k with y
	for y := range cost {
		cost[y] = make([]float64, t.most+2)
		for i := range t.shares {
			w := weights[i]
			if mix != nil {
				w += weights[len(t.shares)] * mix[i]
			}
			if w *= t.row[i][y]; w < 1e-12 {
				continue
			}
			for k, p := range t.tail[i] {
				cost[y][k] += w * p
			}
		}
	}
	from := make([]int, t.rows)
	done := make([]bool, t.rows)
	for y := range from {
		from[y] = t.most + 1
	}
	risks, more := make([]float64, len(t.shares)), make([]float64, len(t.shares))
	for {
		best, ratio := -1, 0.0
		for y, k := range from {
			// Keep thresholds nondecreasing, and never fail a canary that is no
			// worse.
			if done[y] || k == 0 || y > 0 && from[y-1] > k-1 || (k-1)*t.m <= y*t.n {
				continue
			}
			g, c := t.gain[y][k-1]-t.gain[y][k], cost[y][k-1]-cost[y][k]
			if r := g / (c + 1e-15); g > 0 && (best < 0 || r > ratio) {
				best, ratio = y, r
			}
		}
		if best < 0 {
			try.from, try.worst = from, slices.Max(risks)
			return try, risks, mean
		}
		k := from[best]
		fits, average := true, mean
		for i := range risks {
			more[i] = risks[i] + t.row[i][best]*(t.tail[i][k-1]-t.tail[i][k])
			if mix != nil {
				average += mix[i] * (more[i] - risks[i])
			}
			if more[i] > limits[i] {
				fits = false
				break
			}
		}
		if !fits || mix != nil && average > alpha {
			done[best] = true
			continue
		}
		risks, more, mean = more, risks, average
		try.power += t.gain[best][k-1] - t.gain[best][k]
		from[best] = k - 1
	}
}
