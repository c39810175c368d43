package activity

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestLiveRatesAfterARestart reads every aggregate as `binnacle status` does, from the
// time that each node has reported again.
func TestLiveRatesAfterARestart(t *testing.T) {
	for seed := range testkit.Size[uint64](24, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			within := func(seconds int) time.Duration { return time.Duration(1+r.IntN(10*seconds)) * 100 * time.Millisecond }
			f := newSteadyFleet(t)
			for i := range 1 + r.IntN(3) {
				f.nodes = append(f.nodes, &steadyNode{id: fmt.Sprint("n", i), managed: true, revision: 1, rate: 40, every: 10 * time.Second, start: f.now, next: f.now.Add(within(10))})
			}
			f.pass(7*time.Minute + within(10))
			away := within(40)
			if killed := seed%3 != 0; killed {
				f.a, f.away = nil, f.now.Add(away)
			} else {
				f.stop(away)
			}
			f.pass(away + 10*time.Second)
			for back := f.now; f.now.Sub(back) < 90*time.Second; f.pass(2 * time.Second) {
				for id, k := range f.a.keys.byID {
					want := 40.0
					if id.node == "" {
						want *= float64(len(f.nodes))
					}
					for _, w := range []int64{30, 60, 300} {
						if got, _ := k.activity(w, aligned(f.now), &f.a.views.reading); math.Abs(got.RequestsPerSecond/want-1) > 0.05 {
							t.Fatalf("%+v over %d s, after %v: got %.1f a second; want %v", id, w, f.now.Sub(back), got.RequestsPerSecond, want)
						}
					}
				}
			}
		})
	}
}
