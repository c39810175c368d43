//go:build drill

package e2e

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillRegions is `make drill-regions`. Two clusters with equal names write to one Cortex.
// One has an outage, loses its leader and falls silent, while the other stays healthy.
func TestDrillRegions(t *testing.T) {
	const euPace, usPace = 5, 3
	ring := startCortexRing(t)
	// Without a retention, alert rules read the engine, where the clusters could meet.
	eu := startRegion(t, ring, "eu", 300*time.Millisecond, "--metrics-retention", "0")
	us := startRegion(t, ring, "us", 900*time.Millisecond, "--metrics-retention", "0", "--alert-page-url", "https://us.example.com/")
	stopEU, stopUS := eu.drive(euPace), us.drive(usPace)
	eu.expectHealthy(euPace)
	us.expectHealthy(usPace)

	t.Log("the backend of eu fails")
	eu.outage.Store(true)
	leader := eu.await("any one may fail", eu.except()...)
	testkit.WaitFor(t, "an incident of eu fires an alert", func() bool {
		firing := must(eu.by[leader].client.Alerts(t.Context())).Firing
		return slices.ContainsFunc(firing, func(a api.Alert) bool { return a.Labels["incident"] != "" })
	})
	eu.expectRow("Clusters", map[string]bounds{"Failed": {0.98, 1}})
	eu.expectIncidentsOf(leader)
	us.expectUntroubled()
	stopEU()
	eu.expectTotals(0)

	// TestDrillDistributed has the change under traffic, which may cost some seconds of roll-ups.
	t.Log("the leader of eu is killed, and then its clients return")
	eu.by[leader].manager.kill(t)
	survivors := eu.except(leader)
	leader = eu.await("one more failure", survivors...)
	stopEU = eu.drive(euPace)
	time.Sleep(20 * time.Second) // Real time: the outage goes on under the new leader.
	eu.outage.Store(false)
	time.Sleep(10 * time.Second) // Real time: healthy traffic after it.
	stopEU()
	eu.expectTotals(0)
	eu.expectIncidentsOf(leader)

	t.Log("a node of eu is killed")
	lost := eu.by[leader].nodes[0]
	lost.kill(t)
	delete(eu.gateways, "http://"+lost.addr)
	eu.drive(euPace)
	rate := float64(euPace * len(eu.gateways))
	eu.expectRow("Clusters", map[string]bounds{"Nodes": exactly(3), "Nodes lost": exactly(1), "Requests": plusMinus(rate, rate/50)})

	t.Log("all managers of eu are killed")
	silenced := time.Now()
	for _, name := range survivors {
		eu.by[name].manager.kill(t)
	}
	eu.expectSilent(silenced, eu.by[leader].base, rate)
	if row := must(ring.row("Clusters", "unused", time.Hour)); !maps.Equal(row.cells, map[string]float64{"State": 0}) {
		t.Errorf("a tenant that never reported has %v; want it silent", row)
	}

	if row := us.expectHealthy(usPace); row.page != "https://us.example.com" {
		t.Errorf("us links to %q; want its --alert-page-url", row.page)
	}
	us.expectUntroubled()
	stopUS()
	us.expectTotals(0)
}

// expectHealthy waits until the dashboard shows what the clients see at a steady pace.
func (r *region) expectHealthy(perSecond int) dashboardRow {
	r.t.Helper()
	gateways := float64(len(r.gateways))
	rate := float64(perSecond) * gateways
	row := r.expectRow("Clusters", map[string]bounds{
		"State": exactly(1), "Requests": plusMinus(rate, rate/50), "Failed": exactly(0),
		"Nodes": exactly(gateways), "Nodes lost": exactly(0), "Open incidents": exactly(0),
	})
	// Traefik's buckets are wide, and the clients also measure the way to the gateway.
	p99 := r.recentP99(int(60 * rate))
	r.t.Logf("the clients of %s send %v requests a second, with a p99 of %.3f s", r.tenant, rate, p99)
	if got := row.cells["Latency p99"]; !(bounds{p99 / 2, p99 * 2}).contain(got) {
		r.t.Errorf("%s has a p99 of %v s; want about %v s", r.tenant, got, p99)
	}
	return row
}

// expectIncidentsOf waits until the dashboard counts the open incidents that a manager lists. There must be some.
func (r *region) expectIncidentsOf(manager string) {
	r.t.Helper()
	var open []api.Incident
	testkit.WaitFor(r.t, "the dashboard has the open incidents of "+manager, func() bool {
		open = must(r.by[manager].client.Incidents(r.t.Context(), time.Now(), time.Time{}))
		row, err := r.ring.row("Clusters", r.tenant, time.Hour)
		return err == nil && len(open) > 0 && row.cells["Open incidents"] == float64(len(open))
	})
	r.t.Logf("manager %s of %s and the dashboard have %d open incidents", manager, r.tenant, len(open))
}

// expectUntroubled fails if the region has ever had an incident or an alert.
func (r *region) expectUntroubled() {
	r.t.Helper()
	for name, c := range r.by {
		incidents := must(c.client.Incidents(r.t.Context(), time.Time{}, time.Time{}))
		firing := must(c.client.Alerts(r.t.Context())).Firing
		if len(incidents) > 0 || len(firing) > 0 {
			r.t.Fatalf("manager %s of %s has the incidents %+v and the alerts %+v; want none", name, r.tenant, incidents, firing)
		}
		c.expectNumber("max(max_over_time(binnacle_alerts_firing[1h]))", 0, 0)
	}
	r.t.Logf("%s has had no incident and no alert", r.tenant)
}

// expectSilent wants a row with a link and no figures, and lines that end without sinking below the clients' rate.
func (r *region) expectSilent(since time.Time, page string, rate float64) {
	r.t.Helper()
	lastReport := bounds{float64(since.Add(-30 * time.Second).UnixMilli()), float64(since.UnixMilli())}
	r.expectRow("Clusters", map[string]bounds{"State": exactly(0), "Last report": lastReport})
	r.t.Logf("%s is shown as silent after %v", r.tenant, time.Since(since).Round(time.Second))
	const withinSilence = 20 * time.Second
	for _, span := range []time.Duration{time.Hour, withinSilence} {
		if row := must(r.ring.row("Clusters", r.tenant, span)); len(row.cells) != 2 || row.page != page {
			r.t.Errorf("over %v, %s has %v; want only its state, its last report and %s", span, r.tenant, row, page)
		}
	}
	if row := must(r.ring.row("Totals", r.tenant, withinSilence)); len(row.cells) > 0 {
		r.t.Errorf("%s has the totals %v within its silence; want none", r.tenant, row)
	}
	for _, chart := range []string{"Requests", "Failed", "Latency p99"} {
		points := r.ring.line(r.t, chart, r.tenant, since)
		last := points[len(points)-1]
		sinks := chart == "Requests" && float64(last.Value) < 0.95*rate
		if sinks || last.Timestamp.Time().After(since.Add(withinSilence)) {
			r.t.Errorf("the chart %s has %v after %d; want it to end there", chart, points, since.Unix())
		}
	}
}
