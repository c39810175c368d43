package gate

import (
	"fmt"
	"math"

	"github.com/binnacle-project/binnacle/api"
)

// At each milestone, a gate also tests whether the canary's error rate is two points
// above the control's. It uses the most powerful test that fails at most a share
// alpha of good canaries.
//
// The alternative hypothesis is that the control has its usual rate and the canary
// two points more. The group's history (usual.go) says which rates both cohorts are
// likely to share, and alpha holds at those. At other rates the test may fail up to
// maxCeiling times alpha, if it needs that to reach wantedPower. Without history,
// alpha holds at every rate.
//
// With x bad requests of the canary and y of the control, a test is a nondecreasing
// threshold on x for each y. lowerThresholds (powerful.go) lowers thresholds greedily, by
// power gained per risk, until a false-failure limit is reached. mostPowerful
// iterates toward the least favorable weights for those risks. The risk is always
// computed exactly, so the weights affect only the power.
//
// Source: Neyman, Pearson (1933) on likelihood ratios; Lehmann, Romano, "Testing
// Statistical Hypotheses", section 3.8, on least favorable mixtures; Barnard,
// "Significance tests for 2x2 tables" (1947) on the unconditional test.

const (
	// exactEffect is the difference for which the test is optimized.
	exactEffect = 0.02
	// maxExactBad is the expected number of bad requests in a cohort above which
	// Fisher's test is as good, and cheaper. maxKnownBad is the same with history.
	maxExactBad, maxKnownBad = 30, 100
	// wantedPower is the share of canaries with 2 points more errors that should
	// fail.
	wantedPower = 0.95
)

// ceilings are the multiples of alpha that a test may reach when both cohorts rise
// to an unusual rate. The lowest that gives wantedPower is used.
var ceilings = [...]float64{1, 1.5, 2, 3, maxCeiling}

const maxCeiling = 5

// milestone is a number of requests per cohort at which the exact test runs once,
// with its share of the false-failure budget.
type milestone struct{ requests, clean, share float64 }

// The first milestone gets nearly all of the budget, because it has the fewest
// requests. In a group without earlier errors (clean), five errors against none in
// 500 must fail, which takes 0.917 %. Other groups leave more for the second
// milestone.
var milestones = [...]milestone{{500, 0.0092, 0.0082}, {2000, 0.00005, 0.0008}, {8000, 0.00003, 0.0002}, {32000, 0.00002, 0.0001}}

// alpha returns the milestone's budget, given the error rate before the step.
func (m milestone) alpha(usual float64) float64 {
	if usual == 0 {
		return m.clean
	}
	return m.share
}

// milestoneAt returns how many milestones are reached, given the requests of the
// smaller cohort.
func milestoneAt(requests float64) int {
	n := 0
	for _, m := range milestones {
		if requests >= m.requests {
			n++
		}
	}
	return n
}

// exactResult is the outcome of the test at one milestone, kept as evidence.
type exactResult struct {
	Canary  Counts  `json:"canary"`
	Control Counts  `json:"control"`
	Alpha   float64 `json:"alpha"`
	// Ceiling is the test's highest false-failure rate, at any error rate that both
	// cohorts share.
	Ceiling float64 `json:"ceiling,omitempty"`
	// Usual is the error rate for which the test was built, and Power its power
	// against 2 points more. Both are zero for Fisher's test.
	Usual float64 `json:"usual,omitempty"`
	Power float64 `json:"power,omitempty"`
	// From is the lowest number of bad canary requests that fails, given the
	// control's. It exceeds the canary's requests if no number fails.
	From   int  `json:"from"`
	Failed bool `json:"failed,omitempty"`
}

// expected is the prior knowledge from which a milestone's test is built.
type expected struct {
	// share is the expected error rate, negative if nothing was served before.
	share float64
	// prior describes the usual error rates. It is nil without enough history.
	prior *prior
	// before means that the baseline serves as the control, which calls for Fisher's
	// test.
	before bool
	// best is bestTest, or a cache of it.
	best func(n, m int, alpha float64, e expected) test
}

// exactTest runs the exact test of a milestone.
func exactTest(canary, control Counts, alpha float64, e expected) exactResult {
	r := exactResult{Canary: canary, Control: control, Alpha: alpha, Ceiling: alpha}
	n, m, y := int(math.Round(canary.Requests)), int(math.Round(control.Requests)), int(math.Round(control.Bad))
	most, bound := max(float64(m)*max(e.share, 0), float64(n)*(max(e.share, 0)+exactEffect)), float64(maxExactBad)
	if e.prior != nil {
		bound = maxKnownBad
	}
	if e.before || most > bound {
		r.From = fisherThreshold(n, m, int(math.Round(canary.Bad)), y, alpha)
	} else {
		t := e.best(n, m, alpha, e)
		r.From, r.Power, r.Usual = thresholdAt(t.from, y, n), t.power, max(e.share, 0)
		r.Ceiling = max(alpha, t.worst)
	}
	r.Failed = int(math.Round(canary.Bad)) >= r.From && canary.Share()-control.Share() >= limitsOf(whatErrors).effect
	return r
}

// bestTest returns the test with the lowest ceiling that reaches wantedPower, or
// else the most powerful one.
func bestTest(n, m int, alpha float64, e expected) test {
	t := mostPowerful(n, m, usualShares(e.share), riskLimits{alpha: alpha})
	if e.prior == nil {
		return t
	}
	for _, c := range ceilings[1:] {
		if t.power >= wantedPower {
			break
		}
		if try := mostPowerful(n, m, usualShares(e.share), riskLimits{alpha, c * alpha, e.prior}); try.power > t.power {
			t = try
		}
	}
	return t
}

func thresholdAt(from []int, y, n int) int {
	if y < len(from) {
		return from[y]
	}
	return n + 1
}

func (r exactResult) note() string {
	limit := fmt.Sprintf("the gate fails at %d", r.From)
	if float64(r.From) > r.Canary.Requests {
		limit = "this is too few requests to fail the gate"
	}
	return fmt.Sprintf("errors: %.0f in %.0f canary requests, %.0f in %.0f control requests; %s",
		r.Canary.Bad, r.Canary.Requests, r.Control.Bad, r.Control.Requests, limit)
}

func (r exactResult) evidence() *api.ExactTest {
	return &api.ExactTest{Canary: api.Sample(r.Canary), Control: api.Sample(r.Control), FailsFrom: r.From, Failed: r.Failed,
		Alpha: r.Alpha, Ceiling: r.Ceiling, Usual: r.Usual, Power: r.Power}
}

// usualShares returns the control's error rates for which to optimize the test. For
// a group without earlier traffic it returns several.
func usualShares(usual float64) []float64 {
	if usual < 0 {
		return []float64{0, 0.002, 0.01}
	}
	return []float64{usual}
}
