package objectives

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/stockmetrics"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func TestMain(m *testing.M) {
	// The first summary starts a goroutine without end, which must not happen in a bubble.
	vm.NewSet().NewSummary("first")
	m.Run()
}

// A shop is a Service on a real store of traffic, which the gateways of one service export to.
type shop struct {
	*Service
	t         *testing.T
	metrics   *metrics.Store
	ofNodes   *consumers.Store
	dir       string
	incidents []api.Incident
}

func openShop(t *testing.T) *shop {
	s := &shop{t: t, dir: t.TempDir()}
	log := slog.New(slog.DiscardHandler)
	s.openStores()
	t.Cleanup(s.closeStores)
	var err error
	s.Service, err = Open(t.Context(), Options{
		Store: s.ofNodes, Fleet: new(Fleet), State: statetest.Memory(t), Log: log, Metrics: vm.NewSet(),
		Traffic:   func() traffic.Reader { return traffic.Reader{Metrics: traffic.Embedded{Store: s.metrics}} },
		Services:  func() services.Directory { return services.Directory{{Service: "shop"}} },
		Incidents: func(context.Context, time.Time, time.Time) ([]api.Incident, error) { return s.incidents, nil },
	})
	s.check(err)
	following, stop := context.WithCancel(t.Context())
	t.Cleanup(stop)
	go s.settings.Run(following)
	return s
}

func (s *shop) openStores() {
	log := slog.New(slog.DiscardHandler)
	var err error
	s.metrics, err = metrics.Open(metrics.Options{Dir: filepath.Join(s.dir, "metrics"), History: 400 * day, Log: log})
	s.check(err)
	s.ofNodes, err = consumers.Open(consumers.Options{Dir: filepath.Join(s.dir, consumers.Folder), Log: log})
	s.check(err)
}

func (s *shop) closeStores() { s.check(errors.Join(s.metrics.Close(), s.ofNodes.Close())) }

func (s *shop) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// pass lets time go by, and has the store do what its loop would.
func (s *shop) pass(d time.Duration) {
	time.Sleep(d)
	s.check(s.metrics.Traffic().(interface{ Maintain(context.Context) error }).Maintain(s.t.Context()))
}

// A series is one histogram of a gateway. A proxy's has no status.
type series struct {
	metric, route string
	status        int
	isComplete    bool
}

// A stockGateway has the cumulative histograms of one process.
type stockGateway struct {
	name    string
	bounds  []float64
	started time.Time
	buckets map[series][]uint64
}

func newStockGateway(name string) *stockGateway {
	return &stockGateway{name: name, bounds: krakend.Bounds(), started: time.Now(), buckets: map[series][]uint64{}}
}

func (g *stockGateway) record(s series, took time.Duration, n uint64) {
	if g.buckets[s] == nil {
		g.buckets[s] = make([]uint64, len(g.bounds)+1)
	}
	i, _ := slices.BinarySearch(g.bounds, took.Seconds())
	g.buckets[s][i] += n
}

// serve records n requests with one call each.
func (g *stockGateway) serve(route string, status, callStatus int, took time.Duration, n uint64) {
	g.record(series{metric: binnacle.MetricKrakendServerDuration, route: route, status: status}, took, n)
	g.record(series{metric: binnacle.MetricKrakendClientDuration, route: route, status: callStatus}, took, n)
	isComplete := callStatus == http.StatusOK
	g.record(series{metric: krakend.MetricProxy, route: route, isComplete: isComplete}, took, n)
}

func (s *shop) export(g *stockGateway) { s.exportAt(g, time.Now()) }

func (s *shop) exportAt(g *stockGateway, at time.Time) {
	md := pmetric.NewMetrics()
	resource := md.ResourceMetrics().AppendEmpty()
	resource.Resource().Attributes().PutStr("service.name", "shop")
	resource.Resource().Attributes().PutStr("service.instance.id", g.name)
	scope := resource.ScopeMetrics().AppendEmpty()
	scope.Scope().SetName(stockmetrics.Scope)
	histograms := map[string]pmetric.Histogram{}
	for of, buckets := range g.buckets {
		if _, isKnown := histograms[of.metric]; !isKnown {
			m := scope.Metrics().AppendEmpty()
			m.SetName(of.metric)
			m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			histograms[of.metric] = m.Histogram()
		}
		p := histograms[of.metric].DataPoints().AppendEmpty()
		of.setAttributes(p.Attributes())
		p.SetStartTimestamp(pcommon.NewTimestampFromTime(g.started))
		p.SetTimestamp(pcommon.NewTimestampFromTime(at))
		p.ExplicitBounds().FromRaw(g.bounds)
		p.BucketCounts().FromRaw(buckets)
		for _, n := range buckets {
			p.SetCount(p.Count() + n)
		}
	}
	batch, err := wire.FromPdata(md)
	s.check(err)
	rejected, why, err := s.metrics.WriteMetrics(s.t.Context(), binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, batch)
	if rejected > 0 || err != nil {
		s.t.Fatalf("%d points were rejected: %s, %v", rejected, why, err)
	}
}

func (s series) setAttributes(to pcommon.Map) {
	to.PutStr("http.request.method", http.MethodGet)
	switch s.metric {
	case krakend.MetricProxy:
		to.PutStr("http.route", s.route)
		to.PutBool("complete", s.isComplete)
	case binnacle.MetricKrakendClientDuration:
		to.PutStr("krakend.endpoint.route", s.route)
		to.PutStr("server.address", "backend")
		to.PutInt("http.response.status_code", int64(s.status))
	default:
		to.PutStr("http.route", s.route)
		to.PutInt("http.response.status_code", int64(s.status))
	}
}

// inShop plays a scene, and returns the trial of an objective for the service with a latency of 500 ms.
func inShop(t *testing.T, play func(*shop)) (trial api.ObjectiveTrial) {
	synctest.Test(t, func(t *testing.T) {
		s := openShop(t)
		play(s)
		s.pass(tally.Step)
		var err error
		trial, err = s.try(t.Context(), setting{Name: api.ServiceObjective, Target: 99, Latency: 0.5}, time.UTC)
		s.check(err)
	})
	return trial
}

func TestASlowIncompleteResponseCountsOnce(t *testing.T) {
	trial := inShop(t, func(s *shop) {
		g := newStockGateway("a")
		for _, route := range []string{"/home", "/orders"} {
			g.serve(route, http.StatusOK, http.StatusOK, 10*time.Millisecond, 100)
		}
		s.pass(tally.Step)
		s.export(g)
		g.serve("/home", http.StatusOK, http.StatusBadGateway, 3*time.Second, 7)
		g.serve("/home", http.StatusOK, http.StatusOK, time.Second, 2)
		g.serve("/orders", http.StatusOK, http.StatusOK, time.Second, 5)
		g.serve("/orders", http.StatusInternalServerError, http.StatusNotFound, time.Second, 3)
		g.serve("/orders", http.StatusNotFound, http.StatusNotFound, time.Second, 1)
		s.pass(tally.Step)
		s.export(g)
	})
	got := fmt.Sprint(trial.ObjectiveCounts, trial.Caveats.MaybeSlow, trial.Caveats.Backend4xx)
	if want := "{218 10 8} 7 3"; got != want {
		t.Errorf("got requests, failed, slow, perhaps slow and 4xx %s; want %s", got, want)
	}
}

func TestLatencyIsJudgedOnlyInKrakenDsBuckets(t *testing.T) {
	var changed time.Time
	trial := inShop(t, func(s *shop) {
		isMeasured := func(want bool) {
			if got, err := s.measuresLatency(t.Context(), setting{Latency: 0.5}); got != want || err != nil {
				t.Errorf("measuresLatency: got %v, %v; want %v", got, err, want)
			}
		}
		time.Sleep(time.Hour - time.Minute)
		other := newStockGateway("other")
		other.bounds = []float64{0.1, 0.3, 1.2, 5}
		other.serve("/orders", http.StatusOK, http.StatusOK, 2*time.Second, 20)
		s.pass(tally.Step)
		s.export(other)
		isMeasured(false)

		s.pass(2 * time.Minute)
		changed = time.Now().Truncate(time.Hour)
		g := newStockGateway("stock")
		g.serve("/orders", http.StatusOK, http.StatusOK, 2*time.Second, 4)
		s.pass(tally.Step)
		s.export(g)
		isMeasured(true)
	})
	if c := trial.Caveats; trial.Requests != 24 || trial.Slow != 4 || c.Untimed != 20 || !c.TimedSince.Equal(changed) {
		t.Errorf("got %+v with %+v; want 4 slow requests of 24, and 20 without a time before %v", trial.ObjectiveCounts, c, changed)
	}
}
