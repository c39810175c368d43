package gate

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func TestLockouts(t *testing.T) {
	served := Counts{Requests: 200}
	spread := func(n int) (uses []Use, changed []string) {
		for i := range n {
			changed = append(changed, fmt.Sprintf("GET /%02d", i))
			uses = append(uses, Use{Consumer: "acme", Endpoint: changed[i], Canary: Counts{1, 1}, Baseline: Counts{Requests: 20}})
		}
		return append(uses, Use{Consumer: "acme", Endpoint: "GET /other", Canary: served, Baseline: served}), changed
	}
	thin, changed := spread(10)
	for name, c := range map[string]struct {
		uses []Use
		want api.VerdictResult
	}{
		"refused":                   {[]Use{{Canary: Counts{8, 8}, Baseline: served}}, api.VerdictFail},
		"refused three times":       {[]Use{{Canary: Counts{3, 3}, Baseline: served}}, api.VerdictInconclusive},
		"once on each changed one":  {thin, api.VerdictFail},
		"over its limit in a burst": {[]Use{{Canary: Counts{100, 95}, Baseline: served}}, api.VerdictPass},
		"refused by the control":    {[]Use{{Canary: Counts{8, 8}, Control: Counts{9, 9}, Baseline: served}}, api.VerdictPass},
		"never served":              {[]Use{{Canary: Counts{80, 80}, Baseline: Counts{200, 190}}}, api.VerdictPass},
	} {
		for i := range c.uses {
			u := &c.uses[i]
			u.Consumer, u.Endpoint, u.Reason = "acme", cmp.Or(u.Endpoint, "GET /a"), reason.Role
		}
		var g State
		for look := 1; look <= forgivenLooks+1; look++ {
			v, want := api.Verdict{Result: api.VerdictPass}, c.want
			if want == api.VerdictFail && look <= forgivenLooks {
				want = api.VerdictInconclusive
			}
			names := g.JudgeLockouts(&v, c.uses, Changes{Changed: changed})
			if v.Result != want || slices.Contains(names, "acme") == (want == api.VerdictPass) {
				t.Errorf("%s, look %d: got %s for %q; want %s", name, look, v.Result, names, want)
			}
		}
	}
}

// TestChanceLocksNobodyOut has thin traffic of many consumers, up to 40 % of which is always refused.
func TestChanceLocksNobodyOut(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		var uses []Use
		for consumer := range 200 {
			share := 0.4 * r.Float64()
			draw := func(n int) Counts {
				c := Counts{Requests: float64(n)}
				for range n {
					if r.Float64() < share {
						c.Bad++
					}
				}
				return c
			}
			for endpoint := range 20 {
				n := r.IntN(6)
				uses = append(uses, Use{fmt.Sprint(consumer), fmt.Sprint("GET /", endpoint), draw(n), draw(4 * n), draw(20 * n), reason.RateLimit})
			}
		}
		v := api.Verdict{Result: api.VerdictPass}
		names := new(State).JudgeLockouts(&v, uses, Changes{})
		if v.Result != api.VerdictPass {
			t.Errorf("seed %d: got %s for %q; want a pass", seed, v.Result, names)
		}
	}
}
