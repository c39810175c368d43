//go:build drill

package e2e

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestControlWrites prints the writes to the control state that a fleet causes,
// for docs/reference/sizing.md.
func TestControlWrites(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("a measurement: make bench-scaling")
	}
	const nodes = 1000
	c := startManager(t, "--gossip-addr", "off")
	measure := func(what string, do func()) {
		writes := func() float64 { return must(c.metric(c.token("admin.token"), "binnacle_state_writes_total")) }
		before, began := writes(), time.Now()
		do()
		t.Logf("%d nodes %s: %.0f writes in %.1f s", nodes, what, writes()-before, time.Since(began).Seconds())
	}
	var f *pollFleet
	measure("join", func() {
		f = newPollFleet(t, c, nodes)
		testkit.WaitFor(t, "all polls wait", func() bool { n, _ := waiting(c); return n == nodes })
	})
	measure("rest", func() { time.Sleep(time.Minute) })
	measure("take a revision", func() {
		rev := must(c.client.CreateRevision(t.Context(), binnacle.DefaultGroup, api.NewRevision{Config: largeConfig("r")}))
		f.expect(rev.SHA256)
		id := must(c.client.StartRollout(t.Context(), binnacle.DefaultGroup, api.NewRollout{Revision: rev.Number, Strategy: "all"})).ID
		testkit.WaitFor(t, "the rollout completes", func() bool { return must(c.client.Rollout(t.Context(), id)).State == api.RolloutCompleted })
	})
}
