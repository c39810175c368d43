//go:build slow

package rollout_test

import (
	"context"
	"flag"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	reference "github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
	"github.com/binnacle-project/binnacle/rollout"
)

var largeNodes = flag.Int("large.nodes", 240, "nodes of the group in TestRolloutsInALargeGroup")

// mostWatched is how many nodes of a large group may export frequently at a time.
const mostWatched = 100

// A largeGroup is a group of workers with their real instruments, which follow their plans and export into a real store.
type largeGroup struct {
	*bench
	t     *testing.T
	fleet *reference.Fleet
	nodes *reference.Simulation
	store *metrics.Store

	revisions []atomic.Uint64

	applied  []*api.LedgerEntry
	isProven []bool
	// stopTraffic returns what the clients have seen.
	stopTraffic func() reference.Counts
}

// A disturbance changes a request that a node with some revision takes.
type disturbance func(r *reference.Request, revision uint64)

func newLargeGroup(t *testing.T, store *metrics.Store, n int, disturb disturbance) *largeGroup {
	g := &largeGroup{t: t, store: store}
	g.revisions = make([]atomic.Uint64, n)
	g.applied = make([]*api.LedgerEntry, n)
	g.isProven = make([]bool, n)
	g.fleet = reference.New(1, reference.Size{Nodes: n, Endpoints: 2, Backends: 2, Callers: 1, Rate: 2 * float64(n)})
	g.fleet.Disturb = func(r *reference.Request) bool {
		disturb(r, g.revisions[r.Node].Load())
		return true
	}
	g.bench = open(t, statetest.Memory(t), nil, func(o *rollout.Options) { o.Telemetry = store })
	g.bench.fleet.set(def, g.fleet.Nodes...)
	g.run(t)

	var err error
	g.nodes, err = g.fleet.Simulate(reference.Options{Sink: otlp.SinkFuncs{Metrics: g.write}})
	if err != nil {
		t.Fatal(err)
	}
	g.rollOut(1, api.NewRollout{Strategy: "all"})
	g.startTraffic()
	g.follow(time.Minute + 10*time.Second)
	return g
}

func (g *largeGroup) write(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
	rejected, message, err := g.store.WriteMetrics(ctx, o, m)
	return otlp.Result{Rejected: rejected, Message: message}, err
}

// harming changes the calls of revision 2, unless harm is nil.
func harming(harm func(*reference.Call)) disturbance {
	return func(r *reference.Request, revision uint64) {
		for i := range r.Calls {
			if harm != nil && revision == 2 {
				harm(&r.Calls[i])
			}
		}
	}
}

func (g *largeGroup) startTraffic() {
	ctx, cancel := context.WithCancel(context.Background())
	var sent reference.Counts
	var playing sync.WaitGroup
	playing.Go(func() {
		var err error
		if sent, err = g.nodes.Run(ctx, time.Hour); err != nil {
			g.t.Error(err)
		}
	})
	g.stopTraffic = sync.OnceValue(func() reference.Counts {
		cancel()
		playing.Wait()
		if err := g.nodes.Close(); err != nil {
			g.t.Error(err)
		}
		return sent
	})
	g.t.Cleanup(func() { g.stopTraffic() })
}

// follow lets the nodes carry out their plans for a time.
func (g *largeGroup) follow(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		var all sync.WaitGroup
		for node := range g.fleet.Nodes {
			all.Go(func() { g.carryOut(node) })
		}
		all.Wait()
	}
}

func (g *largeGroup) carryOut(node int) {
	const proof = 10 * time.Second

	id := g.fleet.Nodes[node]
	p := g.Plan(id, def)
	g.nodes.SetInterval(node, time.Duration(p.Telemetry.Interval)*time.Second)
	var status api.Status
	switch e := g.applied[node]; {
	case e == nil || e.RevisionRef != p.Revision.RevisionRef:
		if err := g.nodes.Apply(g.t.Context(), node, p.Revision.Number); err != nil {
			g.t.Error(err)
		}
		g.revisions[node].Store(uint64(p.Revision.Number))
		g.applied[node] = &api.LedgerEntry{RevisionRef: p.Revision.RevisionRef, Time: time.Now()}
		g.isProven[node] = false
		status.LastGood = e
	case !g.isProven[node] && time.Since(e.Time) >= proof:
		g.isProven[node] = true
		status.LastGood = e
	default:
		return
	}
	status.Attempted = g.applied[node]
	status.Applied = g.applied[node]
	if err := g.Report(g.t.Context(), id, def, status); err != nil {
		g.t.Error(err)
	}
}

// watched returns the nodes that export more often than usual.
func (g *largeGroup) watched() (ids []binnacle.NodeID) {
	for _, id := range g.fleet.Nodes {
		if g.Plan(id, def).Telemetry.Interval < 10 {
			ids = append(ids, id)
		}
	}
	return ids
}

// rollOut pushes an edition, and returns its rollout once that has ended. Meanwhile it checks who is watched.
func (g *largeGroup) rollOut(edition int, how api.NewRollout) api.Rollout {
	g.t.Helper()
	created, err := g.CreateRevision(g.t.Context(), def, api.NewRevision{Config: g.fleet.Config(edition)})
	if err != nil {
		g.t.Fatal(err)
	}
	how.Revision = created.Number
	r, err := g.StartRollout(g.t.Context(), def, how, "ann")
	if err != nil {
		g.t.Fatal(err)
	}
	for deadline := time.Now().Add(10 * time.Minute); !r.State.Ended(); r = g.rollout(g.t, r.ID) {
		if time.Now().After(deadline) {
			g.t.Fatalf("the rollout is still %s: %s", r.State, r.Reason)
		}
		g.checkWatched(r)
		g.follow(time.Second)
	}
	if left := g.watched(); len(left) > 0 {
		g.t.Errorf("%d nodes are still watched after the rollout", len(left))
	}
	return r
}

func (g *largeGroup) checkWatched(r api.Rollout) {
	watched := g.watched()
	if len(watched) > mostWatched {
		g.t.Fatalf("%d nodes are watched; want at most %d", len(watched), mostWatched)
	}
	if r.State != api.RolloutRunning || len(r.Steps) == 0 || r.Steps[r.Step].Verdict == nil {
		return
	}
	v := r.Steps[r.Step].Verdict
	for _, id := range slices.Concat(v.Canaries, v.Controls) {
		if !slices.Contains(watched, id) {
			g.t.Fatalf("the gate of step %d reads %s, which is not watched", r.Step+1, id)
		}
	}
}

// checkCounts ends the traffic, and compares the store with the clients.
func (g *largeGroup) checkCounts() {
	g.t.Helper()
	sent := g.stopTraffic().Total()
	time.Sleep(2 * tally.Step)
	query := tally.Query{Scope: tally.OfGroup(def), Since: time.Now().Add(-time.Hour), Until: time.Now()}
	counted, err := tally.Reader{Metrics: g.store}.Read(g.t.Context(), query)
	if err != nil {
		g.t.Fatal(err)
	}
	if got := counted.Rows[tally.Key{}].Requests(); got != float64(sent) {
		g.t.Errorf("the store has %v requests; want %d", got, sent)
	}
}

func TestRolloutsInALargeGroup(t *testing.T) {
	timesOut := func(c *reference.Call) { c.Fault = reason.BackendTimeout }
	hangs := func(c *reference.Call) { c.Latency = time.Minute }
	atOnce := api.NewRollout{Strategy: "all"}
	inSteps := api.NewRollout{Strategy: "steps", Steps: []api.NewStep{{Percent: 10, Bake: 20}, {Percent: 50, Bake: 20}}}
	for _, c := range []struct {
		name       string
		how        api.NewRollout
		harm       func(*reference.Call)
		wantReason string // of a failure
		within     time.Duration
	}{
		{"a harmless revision in steps", inSteps, nil, "", 2 * time.Minute},
		{"a harmless revision at once", atOnce, nil, "", 15 * time.Second},
		{"timeouts in steps", inSteps, timesOut, api.GateFailed, 20 * time.Second},
		{"timeouts at once", atOnce, timesOut, "backend timeout", 15 * time.Second},
		{"a hang of a minute in steps", inSteps, hangs, "wait for a response", 30 * time.Second},
		{"a hang of a minute at once", atOnce, hangs, "still waiting", 15 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			trafficTest(t, func(t *testing.T, store *metrics.Store) {
				g := newLargeGroup(t, store, *largeNodes, harming(c.harm))
				r := g.rollOut(2, c.how)
				took := r.Ended.Sub(r.Started)
				t.Logf("%s after %v: %s", r.State, took, r.Reason)

				wantState, wantRevision := api.RolloutCompleted, uint64(2)
				if c.harm != nil {
					wantState, wantRevision = api.RolloutFailed, 1
				}
				if r.State != wantState || !strings.Contains(r.Reason, c.wantReason) || took > c.within {
					t.Errorf("want %s within %v, with %q in the reason", wantState, c.within, c.wantReason)
				}
				g.follow(time.Second)
				for node := range g.revisions {
					if got := g.revisions[node].Load(); got != wantRevision {
						t.Fatalf("node %d runs revision %d; want %d", node, got, wantRevision)
					}
				}
				g.checkCounts()
			})
		})
	}
}
