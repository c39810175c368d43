package manager

import (
	"flag"
	"fmt"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var turnover = flag.Int("turnover", 0, "number of nodes that TestTurnoverMemory lets come and go")

// comeAndGo enrolls nodes that each export some series and then leave.
func comeAndGo(t *testing.T, m *Manager, count, exports int, shortLived bool) (ids []binnacle.NodeID) {
	t.Helper()
	created, err := m.tokens.Create(t.Context(), api.NewToken{Kind: membership.KindJoin, ShortLived: shortLived})
	if err != nil {
		t.Fatal(err)
	}
	token, err := membership.ParseJoinToken(created.Secret)
	if err != nil {
		t.Fatal(err)
	}
	peer := netip.MustParseAddr("127.0.0.1")
	for i := range count {
		key, err := pki.NewNodeKey()
		if err != nil {
			t.Fatal(err)
		}
		csr, err := pki.NewCSR(key)
		if err != nil {
			t.Fatal(err)
		}
		const address = "127.0.0.1:1" // never probed, because the node does not serve
		rec, _, err := m.registry.Enroll(t.Context(), api.EnrollRequest{
			TokenID: token.ID, Secret: token.Secret, CSR: string(csr), Name: fmt.Sprint("pod-", i), Address: address,
		}, peer)
		if err != nil {
			t.Fatal(err)
		}
		m.registry.Polled(rec.ID, peer)
		exportRoutes(t, m, rec.ID, exports)
		if err := m.registry.Reported(t.Context(), rec.ID, api.Status{Address: address, Leaving: true}); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, rec.ID)
	}
	return ids
}

// exportRoutes sends one export with a request histogram for each of so many routes.
func exportRoutes(t *testing.T, m *Manager, id binnacle.NodeID, routes int) {
	t.Helper()
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", "binnacle-gateway")
	rm.Resource().Attributes().PutStr("service.instance.id", string(id))
	metric := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	metric.SetName("http.server.request.duration")
	metric.SetUnit("s")
	h := metric.SetEmptyExponentialHistogram()
	h.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	for i := range routes {
		p := h.DataPoints().AppendEmpty()
		p.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-time.Second)))
		p.SetTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		p.Attributes().PutStr("http.route", fmt.Sprint("/r", i))
		p.Attributes().PutStr("http.request.method", "GET")
		p.Attributes().PutInt("http.response.status_code", 200)
		p.SetScale(3)
		p.SetCount(10)
		p.SetSum(0.1)
		p.Positive().SetOffset(-50)
		p.Positive().BucketCounts().FromRaw([]uint64{1, 2, 4, 2, 1})
	}
	batch, err := wire.FromPdata(md)
	if err != nil {
		t.Fatal(err)
	}
	origin := binnacle.Origin{Managed: true, Cluster: m.authority.Cluster(), Node: id, Group: binnacle.DefaultGroup}
	if _, _, err := m.metrics.WriteMetrics(t.Context(), origin, batch); err != nil {
		t.Fatal(err)
	}
}

func TestShortLivedNodeLeavesItsHistory(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.ForgetShortLivedAfter = time.Millisecond })
	stays, goes := comeAndGo(t, m, 1, 1, false)[0], comeAndGo(t, m, 1, 1, true)[0]
	testkit.WaitFor(t, "the node's activity to go", func() bool {
		return !m.registry.IsNode(goes) && m.activity.Nodes(time.Minute)[goes] == nil
	})
	if !m.registry.IsNode(stays) {
		t.Error("a long-lived node was forgotten")
	}
	if got, _ := m.events.List(t.Context(), events.Filter{Node: goes, Kind: events.NodeLeft}); len(got) != 1 {
		t.Errorf("got the events %v; want one node.left", got)
	}
	if got := series(t, m, `http_server_request_duration_seconds_count`, time.Now()); len(got) != 2 {
		t.Errorf("got %v; want the series of both nodes", got)
	}
}

// TestTurnoverMemory logs the live heap after many nodes have come and gone.
func TestTurnoverMemory(t *testing.T) {
	if *turnover == 0 {
		t.Skip("this is a measurement: use -turnover")
	}
	heap := func() float64 {
		runtime.GC()
		runtime.GC() // empties the pools
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return float64(s.HeapAlloc) / (1 << 20)
	}
	for _, shortLived := range []bool{false, true} {
		t.Run(fmt.Sprint("short-lived=", shortLived), func(t *testing.T) {
			m := startTest(t, func(o *Options) { o.SeatHold, o.ForgetShortLivedAfter = time.Nanosecond, 10*time.Second })
			empty := heap()
			comeAndGo(t, m, *turnover, 13, shortLived)
			time.Sleep(75 * time.Second) // Real time: the heap is measured when the roll-ups have ended.
			t.Logf("live heap: %.1f MiB empty, %.1f MiB after %d nodes, of which %d are listed", empty, heap(), *turnover, m.registry.Count())
		})
	}
}
