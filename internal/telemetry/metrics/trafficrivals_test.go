package metrics

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// Traefik serves ten requests in each interval, of which three have no route.
func TestSplitExportsOfTraefikCountOnce(t *testing.T) {
	const entrypoint, router, service = 0, 1, 2
	for _, parts := range [][][]int{
		{{entrypoint, router, service}},
		{{entrypoint}, {router, service}},
		{{entrypoint, router}, {service}},
		{{entrypoint}, {router}, {service}},
		{{service}, {router}, {entrypoint}},
		{{service}, {entrypoint}, {router}},
		{{router}, {entrypoint}, {service}},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log("parts:", parts)
			s := openStore(t, withHistory, func(o *Options) { o.Declared = func(string) binnacle.Group { return "edge" } })
			start := time.Now()
			for n := uint64(1); n <= 4; n++ {
				time.Sleep(5 * time.Second)
				at := time.Now()
				for _, part := range parts {
					md, ms := payloadOf("service.name", "traefik", "service.instance.id", "t1")
					md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName(dialect.Traefik.Scope)
					for _, kind := range part {
						name := fmt.Sprintf("traefik_%s_request_duration_seconds", [...]string{"entrypoint", "router", "service"}[kind])
						count := [...]uint64{10, 7, 7}[kind] * n
						explicitHistogram(ms, name, start, at, []float64{1}, []uint64{count, 0}, 1, "code", "404", "router", "shop", "service", "shop")
					}
					write(t, s, stranger, md)
				}
				time.Sleep(5 * time.Second)
				if err := s.traffic.Maintain(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			wantCounted(t, s, false, map[string]float64{"edge shop": 28, "edge ": 12})
			wantCounted(t, s, true, map[string]float64{"edge shop": 28})
		})
	}
}

func TestTwoConventionsCountOnceUnlessTheyAreTwoLibraries(t *testing.T) {
	for scope, want := range map[string]float64{"server": 30, "another library": 60} {
		s := openStore(t, withHistory, func(o *Options) { o.Declared = func(string) binnacle.Group { return "edge" } })
		start := time.Now().Add(-time.Minute)
		for n := uint64(1); n <= 3; n++ {
			at := start.Add(time.Duration(n) * 10 * time.Second)
			md, _ := payloadOf("service.name", "proxy", "service.instance.id", "p1")
			add := func(scope string) pmetric.MetricSlice {
				sm := md.ResourceMetrics().At(0).ScopeMetrics().AppendEmpty()
				sm.Scope().SetName(scope)
				return sm.Metrics()
			}
			old := add(scope)
			explicitHistogram(old, "http.server.duration", start, at, []float64{1}, []uint64{10 * n, 0}, 1, "http.route", "/a")
			old.At(0).SetUnit("ms")
			explicitHistogram(add("server"), binnacle.MetricServerDuration, start, at, []float64{1}, []uint64{10 * n, 0}, 1, "http.route", "/a")
			write(t, s, stranger, md)
		}
		wantCounted(t, s, false, map[string]float64{"edge /a": want})
	}
}
