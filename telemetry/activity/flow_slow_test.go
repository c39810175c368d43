//go:build slow

package activity

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
)

// TestSteadyTrafficIsDrawnSteady draws a steady flow with the queries of the page and
// of the dashboards, whatever the fleet does meanwhile. Each seed is another history.
func TestSteadyTrafficIsDrawnSteady(t *testing.T) {
	if testing.Short() {
		t.Skip("it checks values, and is too slow under the race detector")
	}
	page, dashboards := drawnByPage(t), drawnByDashboards(t)
	for seed := range testkit.Size[uint64](30, 3) {
		r := rand.New(rand.NewPCG(seed, 0))
		between := func(least, most int) int { return least + r.IntN(most-least+1) }
		store, err := metrics.Open(metrics.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		f := &steadyFleet{t: t, store: store, dir: t.TempDir(), now: time.Now().Add(-30 * time.Minute).Truncate(time.Minute)}
		begin := f.now
		f.start()
		total := 0
		for i := range between(1, 4) {
			n := &steadyNode{id: fmt.Sprint("n", i), managed: true, revision: 1, every: 10 * time.Second, start: f.now}
			n.rate = between(10, 60)
			n.next = f.now.Add(time.Duration(between(1, 100)) * 100 * time.Millisecond)
			if i == 3 { // a stock gateway that nobody manages
				n.managed, n.every = false, time.Minute
			}
			total += n.rate
			f.nodes = append(f.nodes, n)
		}
		if seed%2 == 0 && len(f.nodes) < 4 { // a report per minute needs smoothing
			f.crowded, f.a.rollups.evenPairs = true, maxEvenPairs
		}
		f.pass(3 * time.Minute)
		what := ""
		for range between(1, 8) {
			n := f.nodes[between(0, len(f.nodes)-1)]
			kind := []string{"revision", "all", "restart", "bake", "manager"}[r.IntN(5)]
			what += fmt.Sprintf(" %s@%v", kind, f.now.Sub(begin))
			switch kind {
			case "revision":
				if n.managed {
					f.take(n, n.revision+1)
				}
			case "all":
				for _, n := range f.nodes[:min(3, len(f.nodes))] {
					f.take(n, 1+binnacle.Revision(between(0, 3)))
				}
			case "restart":
				if n.managed {
					f.restart(n)
				}
			case "bake":
				every := []time.Duration{2 * time.Second, 10 * time.Second}[r.IntN(2)]
				f.a.SetBake("default", every < 10*time.Second)
				for _, n := range f.nodes {
					if n.managed {
						f.pace(n, every)
					}
				}
			case "manager":
				f.stop(time.Duration(between(5, 60)) * 100 * time.Millisecond)
				f.pass(20 * time.Second)
			}
			f.pass(time.Duration(between(1, 400)) * 100 * time.Millisecond)
		}
		f.pass(time.Minute)
		if f.a == nil {
			t.Fatal("no manager")
		}
		for _, q := range append(page, dashboards...) {
			want := total
			if q.node {
				want = f.nodes[0].rate
			}
			m, err := store.QueryRange(t.Context(), "sum("+q.expr+")", begin.Add(150*time.Second), f.now, q.step)
			if err != nil || len(m) != 1 {
				t.Fatalf("seed %d: %s: got %v, %v", seed, q.expr, m, err)
			}
			for _, p := range m[0].Floats {
				if off := p.F/float64(want) - 1; math.Abs(off) > 0.05 {
					t.Errorf("seed %d: %s, every %v: %d a second are drawn as %.1f %v after the begin, after%s", seed, q.expr, q.step, want, p.F, time.UnixMilli(p.T).Sub(begin), what)
					break
				}
			}
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestNewestPointsAfterARestart looks at the charts while the manager comes back, not
// afterwards.
func TestNewestPointsAfterARestart(t *testing.T) {
	if testing.Short() {
		t.Skip("it checks values, and is too slow under the race detector")
	}
	queries := append(drawnByPage(t), drawnByDashboards(t)...)
	for _, c := range []struct {
		killed   bool
		at, away time.Duration
	}{
		{false, time.Second, 2 * time.Second}, {false, 7 * time.Second, 15 * time.Second},
		{true, time.Second, 2 * time.Second}, {true, 9 * time.Second, 5 * time.Second},
	} {
		store, err := metrics.Open(metrics.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		api := store.Handler("/api")
		f := &steadyFleet{t: t, store: store, dir: t.TempDir(), now: time.Now().Add(-30 * time.Minute).Truncate(time.Minute)}
		f.start()
		f.nodes = []*steadyNode{{id: "n0", managed: true, revision: 1, rate: 40, every: 10 * time.Second, start: f.now, next: f.now.Add(3 * time.Second)}}
		f.pass(4*time.Minute + c.at)
		if c.killed {
			f.a, f.away = nil, f.now.Add(c.away)
		} else {
			f.stop(c.away)
		}
		f.pass(c.away)
	looking:
		for back := f.now; f.now.Sub(back) < 45*time.Second; f.pass(3 * time.Second) {
			for _, q := range queries {
				points := f.draw(api, q)
				late := f.now.Sub(back) > 20*time.Second && f.now.Sub(points[len(points)-1].Timestamp.Time()) > q.step
				if late || slices.ContainsFunc(points, func(p model.SamplePair) bool { return p.Value < 38 || p.Value > 42 }) {
					t.Errorf("%+v, %v after the start: %s draws 40 a second as %v", c, f.now.Sub(back), q.expr, points)
					break looking
				}
			}
		}
	}
}
