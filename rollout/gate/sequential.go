package gate

import "math"

// The sequential test compares two rates, such as the errors of canary and control.
// It stays valid for any number of looks.
//
// Take the requests that came since the last look: n of the canary, m of the
// control, x and y of them bad. If the canary is as good as the control, then,
// given x+y, each bad one is a canary's with probability n/(n+m), whatever the
// share of bad requests is and however it moves in time: a backend that fails
// both sides shifts x+y alone. If the canary is f times as bad, the probability
// is fn/(fn+m). The likelihood ratio of the two, multiplied over all looks and
// averaged over several f, is a martingale of mean one under equal quality, so
// that by Ville's inequality it ever exceeds 1/a with a probability of at most
// a, at any number of looks. Such a number is called an e-value.
//
// The bad requests are drawn without replacement, where the ratio takes them for
// independent. That errs on the side of the canary: the ratio is convex in x, and
// the hypergeometric distribution is below the binomial one of the same mean in
// convex order.
//
// Source: Wald, "Sequential Analysis" (1947); Ville (1939); Hoeffding,
// "Probability inequalities for sums of bounded random variables" (1963),
// theorem 4; Grünwald, de Heide, Koolen, "Safe testing" (2024).

// risks are the values of f. The first is the smallest relative difference that
// matters: for smaller ones, the ratio falls in the long run.
var risks = [...]float64{1.25, 1.5, 2, 3, 5, 10, 30, 100}

// ratios are the logarithms of the likelihood ratios so far, one for each risk.
// The zero value is before the first look.
type ratios [len(risks)]float64

// add accumulates one look's increase. It ignores a look in which either cohort had
// no requests.
func (r *ratios) add(canary, control Counts) {
	if canary.Requests <= 0 || control.Requests <= 0 {
		return
	}
	for i, f := range risks {
		r[i] += logRatio(f, canary, control)
	}
}

// logRatio is the logarithm of the likelihood ratio of f to 1.
func logRatio(f float64, canary, control Counts) float64 {
	if canary.Bad == 0 && control.Bad == 0 {
		return 0
	}
	all := canary.Requests + control.Requests
	weighted := f*canary.Requests + control.Requests
	return canary.Bad*math.Log(f*all/weighted) + control.Bad*math.Log(all/weighted)
}

// log returns the logarithm of the average ratio.
func (r *ratios) log() float64 {
	top := math.Inf(-1)
	for _, l := range r {
		top = max(top, l)
	}
	sum := 0.0
	for _, l := range r {
		sum += math.Exp(l - top)
	}
	return top + math.Log(sum/float64(len(r)))
}

// fixedEvidence returns the log e-value of two fixed samples. It is valid for one look, not
// across looks. It suits a control that does not grow, such as the baseline.
func fixedEvidence(canary, control Counts) float64 {
	var r ratios
	r.add(canary, control)
	return r.log()
}

// exactEvidence is like fixedEvidence, for a canary that is far worse. Given the number of bad
// requests, the canary's part of them is hypergeometric if both are equally good. The alternative
// makes each possible part equally likely. Unlike a relative risk, this keeps growing while every
// request fails, however small the control is.
//
// Source: Gûnel, Dickey, "Bayes factors for independence in contingency tables" (1974).
func exactEvidence(canary, control Counts) float64 {
	whole := func(x float64) int { return int(math.Round(x)) }
	n, m, x, y := whole(canary.Requests), whole(control.Requests), whole(canary.Bad), whole(control.Bad)
	possible := min(n, m, x+y, n+m-x-y) + 1
	return logChoose(n+m, x+y) - logChoose(n, x) - logChoose(m, y) - math.Log(float64(possible))
}

// upperZ is the z-score of the bound that a pass needs. It is a one-sided 97.5 %,
// because an extended bake checks the bound more than once.
const upperZ = 1.96

// upperDifference returns an upper confidence bound on the canary's rate minus the
// control's. It uses Newcombe's method 10, which combines two Wilson intervals.
//
// Source: Newcombe, "Interval estimation for the difference between independent
// proportions" (1998).
func upperDifference(canary, control Counts) float64 {
	pc, pt := canary.Share(), control.Share()
	_, uc := wilson(canary, upperZ)
	lt, _ := wilson(control, upperZ)
	return pc - pt + math.Hypot(uc-pc, pt-lt)
}

// wilson returns the Wilson score interval of a rate, for the z-score z. Without
// requests it is [0, 1].
func wilson(c Counts, z float64) (lower, upper float64) {
	n := c.Requests
	if n <= 0 {
		return 0, 1
	}
	p, z2 := c.Share(), z*z
	mid := (p + z2/(2*n)) / (1 + z2/n)
	half := z / (1 + z2/n) * math.Sqrt(p*(1-p)/n+z2/(4*n*n))
	return max(0, mid-half), min(1, mid+half)
}

// Counts are requests and how many of them were bad.
type Counts struct {
	Requests float64 `json:"n"`
	Bad      float64 `json:"x"`
}

// Share returns the share of bad requests, or 0 without requests.
func (c Counts) Share() float64 {
	if c.Requests <= 0 {
		return 0
	}
	return c.Bad / c.Requests
}

// since returns the increase since an earlier count, or zero after a counter reset.
func (c Counts) since(before Counts) Counts {
	d := Counts{c.Requests - before.Requests, c.Bad - before.Bad}
	if d.Requests < 0 || d.Bad < 0 {
		return Counts{}
	}
	d.Bad = min(d.Bad, d.Requests)
	return d
}
