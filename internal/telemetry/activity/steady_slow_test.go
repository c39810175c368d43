//go:build slow

package activity

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSteadyTrafficIsDrawnSteady draws a steady flow, whatever the fleet does meanwhile. Each seed is another history.
func TestSteadyTrafficIsDrawnSteady(t *testing.T) {
	queries := drawnByDashboards(t)
	for seed := range testkit.Bulk[uint64](10, 2) {
		for _, name := range []string{"views", "written"} {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var engine *metrics.Store
					if name == "written" {
						engine = openStore(t, metrics.Options{})
					}
					f, r, begin := newSteadyFleet(t, engine), rand.New(rand.NewPCG(seed, 0)), time.Now()
					for i := range 1 + r.IntN(4) {
						n := f.add(10+r.IntN(50), upTo(r, 10))
						if i == 3 { // a stock gateway that nobody manages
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

// change does something that leaves the traffic as it is.
func (f *steadyFleet) change(r *rand.Rand) {
	nodes := f.nodes[:min(3, len(f.nodes))]
	n, kind := nodes[r.IntN(len(nodes))], []string{"revision", "all", "restart", "bake", "manager"}[r.IntN(5)]
	f.t.Log(kind, "at", time.Now().UTC())
	switch kind {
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
		synctest.Test(t, func(t *testing.T) {
			f := newSteadyFleet(t, nil)
			f.add(40, 10*time.Second)
			f.add(40, 9*time.Second)
			slow := f.add(40, 25*time.Second)
			slow.managed, slow.every = false, time.Minute
			f.pass(4*time.Minute + 7*time.Second)
			f.away(15*time.Second, killed)
			for range testkit.Bulk(20, 5) {
				f.wantSteady(queries, time.Now().Add(-20*time.Second), 0.05)
				f.pass(3300 * time.Millisecond)
			}
		})
	}
}

// drawnByDashboards are those of Grafana, of panels 400 and 800 pixels wide, and some with shorter steps.
func drawnByDashboards(t *testing.T) (out []drawn) {
	for _, d := range grafana.Dashboards() {
		for _, p := range d.AllPanels() {
			if p.Type != "timeseries" || p.FieldConfig.Defaults.Unit != "reqps" {
				continue
			}
			for _, q := range p.Targets {
				readsNodes := strings.Contains(q.Expr, "job!=")
				if !strings.Contains(q.Expr, ":http_") || readsNodes || strings.Contains(q.Expr, "_total{") {
					continue
				}
				for step, rate := range map[time.Duration]string{10 * time.Second: "40s", 15 * time.Second: "1m"} {
					out = append(out, drawn{grafana.Substitute(strings.ReplaceAll(q.Expr, "$__rate_interval", rate)), step})
				}
			}
		}
	}
	if len(out) < 12 {
		t.Fatalf("dashboards: got %d queries", len(out))
	}
	for _, name := range []string{binnacle.RollupGroup, binnacle.RollupBackend, binnacle.RollupEndpointEven, binnacle.RollupNodeEven} {
		out = append(out, drawn{"histogram_count(sum(rate(" + name + "[30s])))", 2 * time.Second}, drawn{"rate(" + name + "_count[1m])", 5 * time.Second})
	}
	return out
}

// take has a node serve with another revision.
func (f *steadyFleet) take(n *steadyNode, r binnacle.Revision) {
	f.tell(n)
	n.revision = r
}

// restart has another process go on for a node's.
func (f *steadyFleet) restart(n *steadyNode) {
	f.tell(n)
	n.life++
	n.start = time.Now()
}

// pace changes a node's export interval.
func (f *steadyFleet) pace(n *steadyNode, every time.Duration) {
	n.every = every
	if next := time.Now().Add(every); next.Before(n.next) {
		n.next = next
	}
}
