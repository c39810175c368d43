package metrics

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const serverDuration = "http_server_request_duration_seconds"

func withHistory(o *Options) { o.History = 400 * 24 * time.Hour }

var nodeA = binnacle.Origin{Managed: true, Node: "a", Group: "edge", Revision: 1}

// requestsOfA returns an export of node a with n requests to each route.
func requestsOfA(start, at time.Time, n uint64, routes ...string) (pmetric.Metrics, pmetric.MetricSlice) {
	md, ms := gateway("a")
	for _, route := range routes {
		exponential(ms, binnacle.MetricServerDuration, start, at, 3, -40, []uint64{n}, float64(n)/32, "http.route", route, "http.response.status_code", "200")
	}
	return md, ms
}

// wantCounted compares the requests or calls of the last hour, as "group route backend".
func wantCounted(t *testing.T, s *Store, calls bool, want map[string]float64) {
	t.Helper()
	q := tally.Query{Scope: tally.Scope{Calls: calls}, By: tally.ByGroup | tally.ByEndpoint, Since: time.Now().Add(-time.Hour), Until: time.Now().Add(time.Hour)}
	if calls {
		q.By = tally.ByGroup | tally.ByBackend
	}
	all, err := tally.Reader{Metrics: s}.Read(t.Context(), q)
	got := map[string]float64{}
	for k, row := range all.Rows {
		got[string(k.Group)+" "+k.Route+string(k.Backend)] = row.Requests()
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// TestUnusualTraffic wants the same samples with and without the store of traffic, and each request counted once.
func TestUnusualTraffic(t *testing.T) {
	// These are the times of an older node, whose exports close no step.
	start := time.Now().Add(-50 * time.Second).Truncate(tally.Step).Add(5 * time.Second)
	first := func(ms pmetric.MetricSlice) pmetric.ExponentialHistogramDataPoint {
		return ms.At(0).ExponentialHistogram().DataPoints().At(0)
	}
	explicit := func(ms pmetric.MetricSlice, export int) {
		at := first(ms).Timestamp().AsTime()
		ms.RemoveIf(func(pmetric.Metric) bool { return true })
		explicitHistogram(ms, binnacle.MetricServerDuration, start, at, []float64{0.1, 1}, []uint64{0, uint64(export), uint64(export)}, 1.5*float64(export), "http.route", "/a")
	}
	third := func(change func(pmetric.ExponentialHistogramDataPoint)) func(pmetric.MetricSlice, int) {
		return func(ms pmetric.MetricSlice, export int) {
			if export == 3 {
				change(first(ms))
			}
		}
	}
	for _, c := range []struct {
		name, histograms string
		change           func(ms pmetric.MetricSlice, export int)
		requests         float64
		inTSDB           bool
	}{
		{"plain", Native, func(pmetric.MetricSlice, int) {}, 8, false},
		{"explicit", Native, explicit, 8, false},
		{"classic", Classic, explicit, 8, true},
		{"no value", Native, third(func(p pmetric.ExponentialHistogramDataPoint) { p.SetFlags(p.Flags().WithNoRecordedValue(true)) }), 8, false},
		{"a coarser scale", Native, third(func(p pmetric.ExponentialHistogramDataPoint) { p.SetScale(1); p.Positive().SetOffset(-10) }), 8, false},
		{"no sum", Native, func(ms pmetric.MetricSlice, _ int) { first(ms).RemoveSum() }, 8, true},
		{"deltas", Native, func(ms pmetric.MetricSlice, _ int) {
			ms.At(0).ExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
			first(ms).SetStartTimestamp(first(ms).Timestamp() - 10e9)
		}, 20, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			form := func(o *Options) { o.Histograms = c.histograms }
			plain, s := openStore(t, form), openStore(t, form, withHistory)
			for export := 1; export <= 4; export++ {
				md, ms := requestsOfA(start, start.Add(time.Duration(export)*10*time.Second), uint64(2*export), "/a")
				c.change(ms, export)
				write(t, plain, nodeA, md)
				write(t, s, nodeA, md)
			}
			for _, expr := range []string{"%s_count", "%s_sum", "%s_bucket", "count_over_time(%s[1m])", "histogram_count(sum(increase(%s[30m]))) > bool 0"} {
				for at := start.Add(time.Second); at.Before(time.Now()); at = at.Add(10 * time.Second) {
					expr := fmt.Sprintf(expr, serverDuration)
					wantQuery(t, s, expr, at, query(t, plain, expr, at)...)
				}
			}
			wantCounted(t, s, false, map[string]float64{"edge /a": c.requests})
			if got := s.db.Head().NumSeries() == plain.db.Head().NumSeries(); got != c.inTSDB {
				t.Errorf("got in the TSDB: %t; want %t", got, c.inTSDB)
			}
		})
	}
}

func TestTrafficIsWithinTheSeriesLimit(t *testing.T) {
	s, start := openStore(t, withHistory, func(o *Options) { o.MaxSeriesPerInstance = 3 }), time.Now().Add(-time.Second)
	md, _ := requestsOfA(start, time.Now(), 1, "/a", "/b", "/c", "/d", "/e")
	refused(t, s, nodeA, md, 2, "at most 3 are allowed")
	if senders := s.Senders(); len(senders) != 1 || senders[0].Series != 3 || !strings.Contains(s.Explain(senders[0]), "3 endpoints") {
		t.Errorf("got %+v; want one sender with three endpoints", senders)
	}
}

type countingTap struct{ samples []string }

func (c *countingTap) Add(s Sample) {
	c.samples = append(c.samples, fmt.Sprint(s.Labels, s.T, s.Histogram))
}
func (c *countingTap) Commit() {}

func TestATapGetsTraffic(t *testing.T) {
	md, _ := requestsOfA(time.Now().Add(-time.Second), time.Now(), 1, "/a", "/b")
	var taps [2]countingTap
	stores := []*Store{openStore(t), openStore(t, withHistory)}
	for i, s := range stores {
		if rejected, why, err := send(WithTap(t.Context(), &taps[i]), s, nodeA, md); rejected > 0 || err != nil {
			t.Fatal(why, err)
		}
	}
	if got, want := taps[1].samples, taps[0].samples; !slices.Equal(got, want) || stores[0].Senders()[0].Series != stores[1].Senders()[0].Series {
		t.Errorf("got %v and %d series; want %v and %d", got, stores[1].Senders()[0].Series, want, stores[0].Senders()[0].Series)
	}
}

type exemplarTap struct{ values []float64 }

func (e *exemplarTap) Add(s Sample) {
	for _, ex := range s.Exemplars {
		e.values = append(e.values, ex.Value)
	}
}
func (e *exemplarTap) Commit() {}

// The first export has no tap, as if another manager had received it. The second repeats its exemplar.
func TestATapGetsOnlyNewExemplars(t *testing.T) {
	s := openStore(t, withHistory)
	start := time.Now().Add(-time.Minute)
	export := func(n int) pmetric.Metrics {
		md, ms := requestsOfA(start, start.Add(time.Duration(n)*10*time.Second), uint64(n), "/a")
		for i := range n {
			ex := ms.At(0).ExponentialHistogram().DataPoints().At(0).Exemplars().AppendEmpty()
			ex.SetTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(10*i+5) * time.Second)))
			ex.SetDoubleValue(float64(i + 1))
		}
		return md
	}
	write(t, s, nodeA, export(1))
	var tap exemplarTap
	if rejected, why, err := send(WithTap(t.Context(), &tap), s, nodeA, export(2)); rejected > 0 || err != nil {
		t.Fatal(why, err)
	}
	if !slices.Equal(tap.values, []float64{2}) {
		t.Errorf("got the exemplars %v; want only the second", tap.values)
	}
}

// TestDeclaredTraefik declares a service after its first export, and moves it to another group after its second.
func TestDeclaredTraefik(t *testing.T) {
	var group binnacle.Group
	s, start := openStore(t, withHistory, func(o *Options) { o.Declared = func(string) binnacle.Group { return group } }), time.Now().Add(-time.Minute)
	var i int
	for i, group = range []binnacle.Group{"", "edge", "proxy:edge", "proxy:edge"} {
		n, at := uint64(i+1), start.Add(time.Duration(i+1)*10*time.Second)
		md, ms := payloadOf("service.name", "traefik", "service.instance.id", "t1")
		md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName(dialect.Traefik.Scope)
		explicitHistogram(ms, "traefik_entrypoint_request_duration_seconds", start, at, []float64{1}, []uint64{7 * n, 0}, 1, "code", "404")
		explicitHistogram(ms, binnacle.MetricServerDuration, start, at, []float64{1}, []uint64{7 * n, 0}, 1)
		explicitHistogram(ms, "traefik_service_request_duration_seconds", start, at, []float64{1}, []uint64{4 * n, 0}, 1, "code", "404", "service", "orders@file")
		write(t, s, binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, md)
	}
	wantCounted(t, s, false, map[string]float64{"edge orders@file": 4, "edge ": 3, "proxy:edge orders@file": 8, "proxy:edge ": 6})
	wantCounted(t, s, true, map[string]float64{"edge orders@file": 4, "proxy:edge orders@file": 8})
	wantQuery(t, s, "sum(count_over_time(traefik_service_request_duration_seconds[5m]))", time.Now(), query(t, s, "vector(5)", time.Now())...)
}

func TestTheSizeLimitCoversTraffic(t *testing.T) {
	s, start := openStore(t, withHistory), time.Now().Add(-5*time.Hour)
	md, _ := requestsOfA(start, start.Add(time.Second), 1, "/a")
	write(t, s, nodeA, md)
	s.Close()
	s = openStore(t, withHistory, func(o *Options) { o.Dir = s.opts.Dir })
	for _, c := range []struct {
		room    int64
		samples int
	}{{1 << 20, 1}, {1, 0}} {
		s.opts.MaxBytes = s.db.Head().Size() + c.room
		if err := cmp.Or(s.traffic.Maintain(t.Context()), s.shrink(t.Context()), s.shrink(t.Context())); err != nil {
			t.Fatal(err)
		}
		if got := query(t, s, serverDuration, start.Add(time.Minute)); len(got) != c.samples {
			t.Errorf("with %d bytes beside the log: got %v; want %d samples", c.room, got, c.samples)
		}
	}
}

func TestDiscardKeepsStepsForADay(t *testing.T) {
	vm.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	const day = 24 * time.Hour
	for history, wantKept := range map[time.Duration]time.Duration{day: day + 30*time.Minute, 3 * day: 3*day - 30*time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			o := Options{Dir: t.TempDir(), Retention: time.Hour, History: history, Discard: true}
			s, err := Open(o)
			if err != nil || s.Close() != nil {
				t.Fatal(err)
			}
			time.Sleep(10*day + 30*time.Minute)
			if s, err = Open(o); err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if err := s.traffic.Maintain(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := time.Since(s.traffic.Since()); got != wantKept {
				t.Errorf("history %v: got counts for %v; want %v", history, got, wantKept)
			}
			within, beyond := s.traffic.Resolution(time.Now().Add(-day)), s.traffic.Resolution(time.Now().Add(-day-2*time.Hour))
			if within != tally.Step || beyond != time.Hour {
				t.Errorf("history %v: got steps of %v within a day, and of %v beyond; want 10s and 1h", history, within, beyond)
			}
		})
	}
}

func TestFirstExportWithoutAStartIsABaseline(t *testing.T) {
	first := time.Now()
	for name, start := range map[string]time.Time{"unknown": first, "after a clock was set back": first.Add(time.Hour)} {
		t.Run(name, func(t *testing.T) {
			s, err := Open(Options{Dir: t.TempDir(), History: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			for i := range uint64(4) {
				md, _ := requestsOfA(start, first.Add(time.Duration(i)*tally.Step), 1_000_000+100*i, "/a")
				if rejected := rejectedOf(t, s, nodeA, md); rejected > 0 {
					t.Fatalf("export %d: %d points were rejected", i, rejected)
				}
			}
			wantCounted(t, s, false, map[string]float64{"edge /a": 300})
		})
	}
}

func TestStreamsWeighLessInTheSharedLimit(t *testing.T) {
	const shared, sent = 30, 300
	s, err := Open(Options{Dir: t.TempDir(), History: time.Hour, MaxSeriesUnmanaged: shared, Declared: func(string) binnacle.Group { return "edge" }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var routes []string
	for i := range sent {
		routes = append(routes, fmt.Sprint("/", i))
	}
	md, _ := requestsOfA(time.Now().Add(-tally.Step), time.Now(), 1, routes...)
	stored := sent - rejectedOf(t, s, binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}, md)
	// One sender may take two thirds of the limit.
	if want := shared * 2 / 3 * streamsPerSeries; stored != want {
		t.Errorf("got %d streams; want %d", stored, want)
	}
}

func rejectedOf(t *testing.T, s *Store, from binnacle.Origin, md pmetric.Metrics) int {
	t.Helper()
	m, err := wire.FromPdata(md)
	if err != nil {
		t.Fatal(err)
	}
	rejected, _, err := s.WriteMetrics(t.Context(), from, m)
	if err != nil {
		t.Fatal(err)
	}
	return rejected
}
