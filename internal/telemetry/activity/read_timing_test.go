package activity

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// hourOfFleet returns aggregates of 1,000 nodes, 200 backends and 20,000 pairs
// that are an hour old, and books what another step brings: each node exports
// every ten seconds, a fifth of them in each step, 30 calls for each pair.
func hourOfFleet(b *testing.B) (a *Aggregator, step func() int64) {
	b.Helper()
	a = open(b, Options{})
	const nodes, perNode = 1000, 20
	byPhase := [5][]*key{}
	for n := range nodes {
		node := binnacle.NodeID(fmt.Sprintf("node-%04d", n))
		keys := []*key{a.keyOf(keyID{kind: kindNode, node: node})}
		for j := range perNode {
			backend := binnacle.BackendID(fmt.Sprintf("backend-%03d.internal:8080", (n*7+j)%200))
			keys = append(keys, a.keyOf(keyID{kind: kindNodeBackend, node: node, backend: backend}))
		}
		byPhase[n%5] = append(byPhase[n%5], keys...)
	}
	shared := []*key{a.keyOf(keyID{kind: kindCluster}), a.keyOf(keyID{kind: kindGroup, group: "default"}), a.keyOf(keyID{kind: kindRevision, group: "default", revision: 1})}
	for i := range 200 {
		shared = append(shared, a.keyOf(keyID{kind: kindBackend, backend: binnacle.BackendID(fmt.Sprintf("backend-%03d.internal:8080", i))}))
	}
	for i := range 60 {
		shared = append(shared, a.keyOf(keyID{kind: kindEndpoint, group: "default", method: "GET", route: fmt.Sprint("/", i)}))
	}
	now := aligned(time.Now()) - 3600
	r := rand.New(rand.NewPCG(1, 2))
	step = func() int64 {
		now += refreshSeconds
		at := now*int64(time.Second) - 1
		a.compactor.stepsSince = a.progressAt(at).stepsNeededSince()
		for _, keys := range [][]*key{byPhase[now/refreshSeconds%5], shared} {
			for _, k := range keys {
				inc := increase{count: 30}
				for j, i := 0, -60+r.IntN(20); j < 6; j++ {
					i += r.IntN(4)
					inc.buckets = append(inc.buckets, bucket{i, 5})
				}
				k.touch(at)
				a.in.record([]*key{k}, destination{true, true}, inc.count, a.in.slotOf(&inc, binnacle.OK, traffic.Floor(at+1, storeStep)), true)
			}
		}
		return now
	}
	for range 1800 {
		step()
	}
	return a, step
}

// BenchmarkStep measures what the first reader of a window waits for in each step, for 1,000 nodes,
// 200 backends, 20,000 pairs and 60 endpoints. "cold" is the first read after a long time.
func BenchmarkStep(b *testing.B) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	a, step := hourOfFleet(b)
	runtime.GC()
	runtime.ReadMemStats(&after)
	for i, w := range Windows {
		read := func() time.Duration {
			now, began := step(), cpuTime()
			a.readings.snapshotAt(i, now)
			if m := a.readings.matrixAt(i, now); len(m.rows) != 20_000 {
				b.Fatalf("window %v: %d rows", w, len(m.rows))
			}
			return cpuTime() - began
		}
		b.Run(w.String(), func(b *testing.B) {
			cold, spent := read(), time.Duration(0)
			for b.Loop() {
				spent += read()
			}
			b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "heap-MiB")
			b.ReportMetric(cold.Seconds()*1000, "cold-cpu-ms")
			b.ReportMetric(spent.Seconds()*1000/float64(b.N), "step-cpu-ms")
		})
	}
}
