package gate

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// steady is a history of spells with equal requests, whose shares of errors are as
// given, one after the other.
func steady(rnd *rand.Rand, spells int, requests float64, share func(spell int) float64) *History {
	h := &History{}
	g := simGate{rnd: rnd}
	for i := range spells {
		h.Spells = append(h.Spells, Counts{requests, g.binomial(int(requests), share(i))})
	}
	return h
}

// TestKnownPower computes what the test at 500 requests reaches by six hours at 10
// requests/s of the group, and what it risks: over the shares that were usual, and
// at worst. For comparison, the test without a history.
func TestKnownPower(t *testing.T) {
	shares := []float64{0, 0.001, 0.005}
	if testkit.FullLoad() {
		shares = []float64{0, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.02}
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, p := range shares {
		h := steady(rnd, 180, 1200, func(int) float64 { return p })
		k := &prior{h, Counts{6000, math.Round(6000 * p)}}
		alpha := milestones[0].alpha(k.share())
		for _, m := range []int{500, 2000} {
			got, without := bestTest(500, m, alpha, expected{share: k.share(), prior: k}), mostPowerful(500, m, []float64{p}, riskLimits{alpha: alpha})
			usual := powerOf(got.from, 500, m, p, p)
			worst := 0.0
			for q := 0.00005; q < 0.5; q *= 1.01 {
				worst = max(worst, powerOf(got.from, 500, m, q, q))
			}
			power, before := powerOf(got.from, 500, m, p+exactEffect, p), powerOf(without.from, 500, m, p+exactEffect, p)
			bound := 1.0
			if m == 500 {
				bound = bestPossible(500, m, p, riskLimits{gateBudget, maxCeiling * gateBudget, k})
			}
			t.Logf("control %4d, errors %.2f %%: finds %.1f %% (any test with 1 and 5 %% at most %.1f %%), without a history %.1f %%; fails falsely %.3f %%, at worst %.2f %%", m, 100*p, 100*power, 100*bound, 100*before, 100*usual, 100*worst)
			if power > bound+1e-6 {
				t.Errorf("control %d, errors %g: power %.4f is over the bound %.4f", m, p, power, bound)
			}
			if usual > alpha*1.01 || worst > maxCeiling*alpha*1.002 {
				t.Errorf("control %d, errors %g: fails falsely %.5f, at worst %.5f; want at most %g and %g", m, p, usual, worst, alpha, maxCeiling*alpha)
			}
			if power < before-0.02 {
				t.Errorf("control %d, errors %g: power %.3f; want no less than without a history, %.3f", m, p, power, before)
			}
		}
	}
}

// TestDispersion finds how far spells are apart, and what was going on just before.
func TestDispersion(t *testing.T) {
	rnd := rand.New(rand.NewPCG(5, 6))
	same := steady(rnd, 180, 1000, func(int) float64 { return 0.01 })
	if size := same.effectiveSize(); size < 20_000 {
		t.Errorf("spells that are the same are worth %.0f requests; want most of 180,000", size)
	}
	apart := steady(rnd, 180, 1000, func(spell int) float64 { return 0.01 + 0.009*math.Sin(float64(spell)/20) })
	// Shares of mean 0.01 and deviation 0.0064: 0.01*0.99/0.0064^2 = 242.
	if size := apart.effectiveSize(); size < 150 || size > 400 {
		t.Errorf("spells apart are worth %.0f requests; want some 242", size)
	}
	for _, tc := range []struct {
		h      *History
		recent Counts
		want   bool
	}{{same, Counts{6000, 60}, false}, {same, Counts{6000, 95}, true}, {apart, Counts{6000, 95}, false}, {same, Counts{}, false}} {
		if got := (&prior{tc.h, tc.recent}).departed(); got != tc.want {
			t.Errorf("departed(worth %.0f, %v) = %t; want %t", tc.h.effectiveSize(), tc.recent, got, tc.want)
		}
	}
	if one := (&History{Spells: []Counts{{10, 10}}}); one.Enough() || one.worst() != 1 {
		t.Errorf("one spell of ten requests is enough: %t, worst %g", one.Enough(), one.worst())
	}
}

// TestMilestoneWaits has a backend fail both sides from the look at which the canary
// reaches 500 requests, which the control shows a look later; and a canary that fails
// alone.
func TestMilestoneWaits(t *testing.T) {
	for _, tc := range []struct {
		name  string
		later float64 // errors of the control at the next look
		want  api.VerdictResult
	}{{"both", 18, api.VerdictInconclusive}, {"the canary alone", 0, api.VerdictFail}} {
		g := State{}
		all := Sides{Baseline: Tally{Requests: 5000, Errors: 5}}
		look1 := func(canary, canaryBad, control, controlBad float64) api.Verdict {
			all.Canary.Requests, all.Canary.Errors = canary, canaryBad
			all.Control.Requests, all.Control.Errors = control, controlBad
			return g.Judge(Look{All: all})
		}
		look1(480, 0, 480, 0)
		if v := look1(500, 18, 500, 0); v.Result == api.VerdictFail {
			t.Errorf("%s: fails at the milestone: %s", tc.name, v.Reason)
		}
		v := look1(520, 36, 520, tc.later)
		if v.Result != tc.want {
			t.Errorf("%s: %s: %s; want %s", tc.name, v.Result, v.Reason, tc.want)
		}
		if x := v.Comparisons[0].Exact; x == nil || x.Canary.Requests != 500 || x.Control.Requests != 520 {
			t.Errorf("%s: the test has %+v; want 500 requests of the canary, and 520 of the control", tc.name, x)
		}
	}
}
