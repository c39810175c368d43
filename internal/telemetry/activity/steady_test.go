package activity

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func upTo(r *rand.Rand, seconds int) time.Duration {
	return time.Duration(1+r.IntN(10*seconds)) * 100 * time.Millisecond
}

// TestLiveRatesAfterARestart reads the aggregates as `binnacle status` does, from the time that each node has reported again.
func TestLiveRatesAfterARestart(t *testing.T) {
	for seed := range testkit.Bulk[uint64](12, 3) {
		synctest.Test(t, func(t *testing.T) {
			f, r := newSteadyFleet(t, nil), rand.New(rand.NewPCG(seed, 0))
			for range 1 + r.IntN(3) {
				f.add(40, upTo(r, 10))
			}
			f.pass(7*time.Minute + upTo(r, 10))
			f.away(upTo(r, 40), seed%3 != 0)
			f.pass(10 * time.Second)
			for back := time.Now(); time.Since(back) < 90*time.Second; f.pass(2 * time.Second) {
				for _, w := range Windows[:3] {
					for _, got := range []*api.Activity{f.a.Cluster(w), f.a.Backends(w)["b:81"], f.a.Endpoints(w)[Endpoint{"default", "GET", "/a"}]} {
						if want := float64(40 * len(f.nodes)); math.Abs(got.RequestsPerSecond/want-1) > 0.05 {
							t.Fatalf("seed %d, over %v, after %v: got %.1f a second; want %v", seed, w, time.Since(back), got.RequestsPerSecond, want)
						}
					}
				}
			}
			want := f.finish()
			if got := total(f.a.Cluster(time.Hour)); got != want {
				t.Errorf("seed %d: got a total of %d; want %d", seed, got, want)
			}
		})
	}
}

// finish ends the nodes, and returns all that they have served.
func (f *steadyFleet) finish() (served uint64) {
	for _, n := range f.nodes {
		f.tell(n)
		served += n.served(time.Now())
	}
	f.nodes = nil
	f.pass(25 * time.Second)
	return served
}

func TestVersionsOfOneLibraryAreCountedApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, start := open(t, Options{}), time.Now()
		run(t, a)
		for range 4 {
			testkit.Step(10 * time.Second)
			for version, rate := range map[string]int{"1.0": 100, "2.0": 1} {
				md := (&steadyNode{id: "app", rate: rate, start: start}).export(time.Now())
				md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetVersion(version)
				feed(t, a, binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, md)
			}
		}
		testkit.Step(spoolsEndWithin)
		if got := total(a.Nodes(5 * time.Minute)["app"]); got != 40*101 {
			t.Errorf("got %d requests; want %d", got, 40*101)
		}
	})
}
