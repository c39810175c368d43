package activity

import (
	"fmt"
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

// TestSteadyTrafficIsDrawnSteady draws a steady flow, whatever the fleet does meanwhile. Each seed is another history.
func TestSteadyTrafficIsDrawnSteady(t *testing.T) {
	queries := drawnByDashboards(t)
	for seed := range testkit.Size[uint64](10, 2) {
		for name, history := range map[string]time.Duration{"views": history, "written": 0} {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					f, r, begin := newSteadyFleet(t, history), rand.New(rand.NewPCG(seed, 0)), time.Now()
					for i := range 1 + r.IntN(4) {
						if n := f.add(10+r.IntN(50), upTo(r, 10)); i == 3 { // a stock gateway that nobody manages
							n.managed, n.every = false, time.Minute
						}
					}
					f.pass(4 * time.Minute)
					for range 1 + r.IntN(8) {
						f.change(r)
						f.pass(upTo(r, 40))
					}
					f.pass(time.Minute)
					f.wantSteady(queries, begin.Add(210*time.Second), 0.05)
				})
			})
		}
	}
}

func upTo(r *rand.Rand, seconds int) time.Duration {
	return time.Duration(1+r.IntN(10*seconds)) * 100 * time.Millisecond
}

// change does something that leaves the traffic as it is.
func (f *steadyFleet) change(r *rand.Rand) {
	nodes := f.nodes[:min(3, len(f.nodes))]
	n, kind := nodes[r.IntN(len(nodes))], []string{"revision", "all", "restart", "bake", "manager"}[r.IntN(5)]
	switch f.t.Log(kind, "at", time.Now().UTC()); kind {
	case "revision":
		f.take(n, n.revision+1)
	case "all":
		for _, n := range nodes {
			f.take(n, 1+binnacle.Revision(r.IntN(4)))
		}
	case "restart":
		f.restart(n)
	case "bake":
		every := []time.Duration{2 * time.Second, 10 * time.Second}[r.IntN(2)]
		f.a.SetBake("default", every < 10*time.Second)
		for _, n := range nodes {
			f.pace(n, every)
		}
	case "manager":
		f.away(upTo(r, 6), false)
		f.pass(20 * time.Second)
	}
}

// TestNewestPoints looks at the charts at each moment, also while the manager comes back.
func TestNewestPoints(t *testing.T) {
	queries := drawnByDashboards(t)
	for _, killed := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			f := newSteadyFleet(t, history)
			f.add(40, 10*time.Second)
			f.add(40, 9*time.Second)
			slow := f.add(40, 25*time.Second)
			slow.managed, slow.every = false, time.Minute
			f.pass(4*time.Minute + 7*time.Second)
			f.away(15*time.Second, killed)
			for range testkit.Size(20, 5) {
				f.wantSteady(queries, time.Now().Add(-20*time.Second), 0.05)
				f.pass(3300 * time.Millisecond)
			}
		})
	}
}

// TestLiveRatesAfterARestart reads the aggregates as `binnacle status` does, from the time that each node has reported again.
func TestLiveRatesAfterARestart(t *testing.T) {
	for seed := range testkit.Size[uint64](12, 3) {
		inBubble(t, func(t *testing.T) {
			f, r := newSteadyFleet(t, history), rand.New(rand.NewPCG(seed, 0))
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
		for range 4 {
			testkit.Step(10 * time.Second)
			for version, rate := range map[string]int{"1.0": 100, "2.0": 1} {
				md := (&steadyNode{id: "app", rate: rate, start: start}).export(time.Now())
				md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetVersion(version)
				feed(t, a, binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, md)
			}
		}
		if got := total(a.Nodes(time.Minute)["app"]); got != 40*101 {
			t.Errorf("got %d requests; want %d", got, 40*101)
		}
	})
}
