package rollout_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
	"github.com/binnacle-project/binnacle/rollout"
)

// TestReportAddsUp uses the real roll-ups, because they are written with different
// delays. All lines of a report must still cover the same requests.
func TestReportAddsUp(t *testing.T) {
	vm.NewSet().NewSummary("first") // starts a goroutine that never ends, outside the bubble
	synctest.Test(t, func(t *testing.T) {
		log := testkit.LogAt(t, slog.LevelWarn)
		store, err := metrics.Open(metrics.Options{Dir: t.TempDir(), History: 24 * time.Hour, Log: log})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		rollups, err := activity.Open(store, activity.Options{Log: log})
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		wg.Go(func() { rollups.Run(ctx) })

		b := open(t, statetest.Memory(t), nil, func(o *rollout.Options) { o.Telemetry, o.Bakes = store, rollups })
		b.fleet.set(def, "n1")
		defer b.run(t)()
		const interval = 2 * time.Second
		var id string
		for n := 1; n <= 2; n++ {
			revision := b.push(t, def, n).Number
			id = b.start(t, def, revision).ID
			b.apply(t, "n1", def)
			for range 70 {
				testkit.Step(interval)
				origin := binnacle.Origin{Managed: true, Node: "n1", Group: def, Revision: revision}
				if rejected, why, err := store.WriteMetrics(ctx, origin, served(t, interval, map[string]uint64{"/a": 100, "": 1})); rejected > 0 || err != nil {
					t.Fatal(why, err)
				}
			}
		}

		report := b.rollout(t, id).Report
		if report == nil || len(report.Endpoints) != 1 {
			t.Fatalf("got report %+v; want one with one endpoint", report)
		}
		f := func(window string, all, endpoint float64) {
			if want := endpoint + endpoint/100; endpoint < 5000 || all != want {
				t.Errorf("%s: got %g requests in all and %g for the endpoint; want %g in all, including those without a route", window, all, endpoint, want)
			}
		}
		f("before", report.All.Before.Requests, report.Endpoints[0].Before.Requests)
		f("after", report.All.After.Requests, report.Endpoints[0].After.Requests)
	})
}

// served returns a gateway's export of the requests of the last interval, by route.
func served(t *testing.T, interval time.Duration, requests map[string]uint64) *wire.Metrics {
	md := pmetric.NewMetrics()
	resource := md.ResourceMetrics().AppendEmpty()
	resource.Resource().Attributes().PutStr("service.name", binnacle.ServiceGateway)
	m := resource.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("http.server.request.duration")
	m.SetUnit("s")
	h := m.SetEmptyExponentialHistogram()
	h.SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	for route, n := range requests {
		p := h.DataPoints().AppendEmpty()
		p.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-interval)))
		p.SetTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		p.Attributes().PutStr("http.request.method", "GET")
		p.Attributes().PutInt("http.response.status_code", 200)
		if route != "" {
			p.Attributes().PutStr("http.route", route)
		}
		p.SetCount(n)
		p.SetSum(1.5 * float64(n))
		p.Positive().BucketCounts().Append(n)
	}
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(md)
	if err != nil {
		t.Fatal(err)
	}
	var export wire.Metrics
	if err := export.Read(body, wire.Limits{Elements: 1000, Attributes: 1000, Depth: 10}); err != nil {
		t.Fatal(err)
	}
	return &export
}
