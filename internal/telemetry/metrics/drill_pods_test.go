//go:build slow && e2e && drill

package metrics

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillPods plays 400 days of 20 stock gateways. Each day they are new pods, and each of their endpoints
// calls three new backend pods. A day has two exports, because the names and the tiers of hours and days
// decide what the history costs, and the number of exports does not.
func TestDrillPods(t *testing.T) {
	const (
		days, gateways, endpoints, pods = 400, 20, 100, 3
		outageDay                       = 5
		day                             = 24 * time.Hour
		// These are the limits of a manager with 1 GiB.
		memory, maxSeries = 1 << 30, 279_552
	)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(memory))
	options := Options{Dir: t.TempDir(), History: days * day, MaxSeries: maxSeries, Log: testkit.LogAt(t, slog.LevelError)}
	open := func() *Store {
		s, err := Open(options)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	export := func(s *Store, d, g int, start time.Time, n uint64) {
		md, ms := payloadOf("service.name", "krakend", "service.instance.id", fmt.Sprint("gw-", d, "-", g))
		md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName("io.krakend.krakend-otel")
		points := map[string]pmetric.HistogramDataPointSlice{}
		add := func(name string, count uint64, attrs ...string) {
			p := explicitHistogram(ms, name, start, time.Now(), []float64{0.1, 1}, []uint64{count, 0, 0}, 1, attrs...)
			last := ms.At(ms.Len() - 1)
			if _, found := points[name]; !found {
				points[name] = last.Histogram().DataPoints()
				return
			}
			p.MoveTo(points[name].AppendEmpty())
			ms.RemoveIf(func(m pmetric.Metric) bool { return m == last })
		}
		for e := range endpoints {
			status := "200"
			if d == outageDay && e == 0 {
				status = "503"
			}
			route := "/r" + strconv.Itoa(e)
			add(binnacle.MetricKrakendServerDuration, n*pods, "http.route", route, "http.response.status_code", status)
			for p := range pods {
				add(binnacle.MetricKrakendClientDuration, n, "krakend.endpoint.route", route, "http.response.status_code", status, "server.address", fmt.Sprint("pod-", d, "-", e, "-", p))
			}
		}
		write(t, s, stranger, md)
	}

	// The first summary starts a goroutine without end, which must not happen in a bubble.
	vm.NewSet().NewSummary("first")

	end := time.Now().Truncate(day)
	begin := end.Add(-(days - 2) * day)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begin.Add(-day + time.Hour)))
		for d := range days - 1 {
			s, start := open(), time.Now()
			for n := uint64(1); n <= 2; n++ {
				time.Sleep(tally.Step)
				for g := range gateways {
					export(s, d, g, start, n)
				}
			}
			if err := errors.Join(s.traffic.Maintain(t.Context()), s.Close()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Until(start.Add(day)))
		}
	})

	began := time.Now()
	s := open()
	defer s.Close()
	took := time.Since(began)
	if err := s.traffic.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := s.traffic.Resolution(begin.Add(outageDay * day)); got != day {
		t.Fatalf("the outage still has steps of %v", got)
	}
	failing := filter.Filter{Route: filter.IsRoute("/r0")}
	failing.Status.Only = []filter.Status{{Code: 503}}
	count := func(q tally.Query) (n float64, hasOthers bool) {
		q.Since, q.Until = begin.Add(-day), end.Add(day)
		all, err := tally.Reader{Metrics: s}.Read(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		for k, row := range all.Rows {
			for _, outcome := range row.Outcomes {
				n += outcome
			}
			hasOthers = hasOthers || k.Backend == tally.Others
		}
		return n, hasOthers
	}
	const ofEndpointAndDay = gateways * pods * 2
	for _, c := range []struct {
		q    tally.Query
		want float64
	}{
		{tally.Query{By: tally.ByGroup}, (days - 1) * endpoints * ofEndpointAndDay},
		{tally.Query{By: tally.ByEndpoint}, (days - 1) * endpoints * ofEndpointAndDay},
		{tally.Query{By: tally.ByNode}, (days - 1) * endpoints * ofEndpointAndDay},
		{tally.Query{Scope: tally.Scope{Filter: failing}}, ofEndpointAndDay},
		{tally.Query{Scope: tally.Scope{Calls: true, Filter: failing}, By: tally.ByBackend}, ofEndpointAndDay},
	} {
		got, hasOthers := count(c.q)
		if got != c.want || hasOthers != c.q.Calls {
			t.Errorf("%+v: got %v, and others: %v; want %v", c.q, got, hasOthers, c.want)
		}
	}

	var disk int64
	_ = filepath.WalkDir(options.Dir, func(_ string, e fs.DirEntry, _ error) error { // A file that has gone takes no space.
		if info, err := e.Info(); err == nil && !e.IsDir() {
			disk += info.Size()
		}
		return nil
	})
	runtime.GC()
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // The arguments are valid.
	t.Logf("start: %v; heap: %d MiB; peak of the process: %d MiB; disk: %d MiB", took.Round(time.Millisecond), heap.HeapAlloc>>20, usage.Maxrss>>10, disk>>20)
}
