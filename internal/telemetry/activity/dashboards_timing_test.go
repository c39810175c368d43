package activity

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// BenchmarkDashboards compares panels with plain queries of KrakenD's own series, the
// kind that its public dashboard sends. Both read the same store, and must agree. It
// reports the ratio of their CPU times, without help from the result cache.
func BenchmarkDashboards(b *testing.B) {
	f := stockHour(b)
	const quantile = "histogram_quantile(0.99, sum by (le%s) (rate(http_%s_duration_bucket[2m])))"
	for _, c := range []struct{ dashboard, panel, plain string }{
		{"fleet", "Requests", "sum(rate(http_server_duration_count[2m]))"},
		{"fleet", "Latency p99", fmt.Sprintf(quantile, "", "server")},
		{"fleet", "Latency p99 by backend", fmt.Sprintf(quantile, ", server_address", "client")},
		{"endpoint", "Requests", "sum by (http_route) (rate(http_server_duration_count[2m]))"},
		{"endpoint", "Latency p99", fmt.Sprintf(quantile, ", http_route", "server")},
		{"stock", "Requests", "sum(rate(http_server_duration_count[2m]))"},
		{"stock", "Latency p99", fmt.Sprintf(quantile, "", "server")},
	} {
		panels := grafana.Dashboards()[c.dashboard+".json"].AllPanels()
		panel := panels[slices.IndexFunc(panels, func(p grafana.Panel) bool { return p.Title == c.panel })]
		b.Run(c.dashboard+"/"+strings.ToLower(c.panel), func(b *testing.B) {
			var ours, plain time.Duration
			for b.Loop() {
				f.now = f.now.Add(-time.Millisecond) // steps that are not cached
				got, want := f.timeQuery(b, grafana.Substitute(panel.Targets[0].Expr), &ours), f.timeQuery(b, c.plain, &plain)
				if math.Abs(got/want-1) > 0.1 {
					b.Fatalf("the panel shows %v, and the plain query %v", got, want)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(1000*plain.Seconds()/float64(b.N), "plain-ms")
			b.ReportMetric(ours.Seconds()/plain.Seconds(), "ratio")
		})
	}
}

type stockFleet struct {
	store *metrics.Store
	now   time.Time
}

// timeQuery adds the CPU time of an hour's query to spent, and returns its newest value.
func (f *stockFleet) timeQuery(b *testing.B, expr string, spent *time.Duration) float64 {
	cpu := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := cpu()
	m, err := f.store.QueryRange(b.Context(), expr, f.now.Add(-time.Hour), f.now, 10*time.Second)
	*spent += cpu() - before
	if err != nil || len(m) == 0 {
		b.Fatalf("%s: got %v, %v", expr, m, err)
	}
	return m[0].Floats[len(m[0].Floats)-1].F
}

// stockHour ingests an hour of 20 KrakenDs. Each has 20 endpoints with two status codes
// and five backends, and reports every 30 s.
func stockHour(b *testing.B) *stockFleet {
	store, err := metrics.Open(metrics.Options{Dir: b.TempDir(), History: history})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { store.Close() })
	f := &stockFleet{store, time.Now().Add(-90 * time.Minute)}
	start := f.now
	for range 120 {
		f.now = f.now.Add(30 * time.Second)
		for gateway := range 20 {
			body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(stockReport(gateway, start, f.now))
			if err != nil {
				b.Fatal(err)
			}
			var m wire.Metrics
			if err := m.Read(body, wire.Limits{Elements: 1 << 30, Attributes: 1 << 30, Depth: 100}); err != nil {
				b.Fatal(err)
			}
			if rejected, why, err := f.store.WriteMetrics(b.Context(), binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, &m); rejected > 0 || err != nil {
				b.Fatal(why, err)
			}
		}
	}
	time.Sleep(16 * time.Second) // Real time: then the five minutes are due for a fold.
	if err := store.Traffic().(*rowstore.DB).Maintain(b.Context()); err != nil {
		b.Fatal(err)
	}
	return f
}

func stockReport(gateway int, start, now time.Time) pmetric.Metrics {
	n := &fakeNode{id: fmt.Sprint("k", gateway), service: "krakend", scope: "io.krakend.krakend-otel", form: "krakend", start: start}
	var values []float64
	for range now.Sub(start) / (30 * time.Second) {
		values = append(values, 0.005, 0.015, 0.03, 0.06, 0.09, 0.11, 0.19)
	}
	for i := range 40 {
		route, status := fmt.Sprint("/r", i/2), 200+i%2*204
		n.observe("http.server.duration", map[string]any{"http.route": route, "http.response.status_code": status}, values...)
		n.observe("http.client.duration", map[string]any{"http.route": route, "http.response.status_code": status, "server.address": fmt.Sprint("b", i/8)}, values...)
	}
	return n.export(now)
}
