package traffic

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// sender is one process that exports cumulative metrics.
type sender struct {
	origin  binnacle.Origin
	name    string
	process string
	scope   string
	started time.Time
	streams map[stream]*value
}

// stream is a metric with attributes, written as "key=value,key=value".
type stream struct{ metric, attrs string }

// value is a counter's sum, or so many requests of one duration.
type value struct {
	n, took float64
}

func newSender(name, group, process, scope string) *sender {
	s := &sender{name: name, process: process, scope: scope, started: time.Now(), streams: map[stream]*value{}}
	if group != "" {
		s.origin = binnacle.Origin{Managed: true, Node: binnacle.NodeID(name), Group: binnacle.Group(group), Revision: 1}
	}
	s.origin.Peer = netip.MustParseAddr("192.0.2.1")
	return s
}

func (s *sender) add(metric, attrs string, n, took float64) {
	if s.streams[stream{metric, attrs}] == nil {
		s.streams[stream{metric, attrs}] = &value{took: took}
	}
	s.streams[stream{metric, attrs}].n += n
}

// serve records GET requests as our gateway does. why may be empty.
func (s *sender) serve(route string, status int, why reason.Reason, n, took float64) {
	attrs := fmt.Sprintf("http.request.method=GET,http.route=%s,http.response.status_code=%d", route, status)
	s.add(binnacle.MetricServerDuration, attrs, n, took)
	if why != "" {
		s.add(reason.MetricRequests, attrs+",binnacle.reason="+string(why), n, 0)
	}
}

// call records calls as our gateway does. result is a status or an error type.
func (s *sender) call(route, backend, result string, why reason.Reason, n, took float64) {
	to := "server.address=" + backend + ",server.port=81"
	s.add(binnacle.MetricClientDuration, to+",http.request.method=GET,http.route="+route+","+result, n, took)
	if why != "" {
		s.add(reason.MetricCalls, to+",binnacle.reason="+string(why), n, 0)
	}
}

// export returns the current values. Counters of a process p1 have no start time, so the store
// gives them no zero.
func (s *sender) export() pmetric.Metrics {
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	setAttrs(rm.Resource().Attributes(), fmt.Sprintf("service.name=shop,service.instance.id=%s,binnacle.group=%s,binnacle.process=%s", s.name, s.origin.Group, s.process))
	sm := rm.ScopeMetrics().AppendEmpty()
	sm.Scope().SetName(s.scope)
	start, now := pcommon.NewTimestampFromTime(s.started), pcommon.NewTimestampFromTime(time.Now())
	if s.scope == binnacle.ScopeGateway {
		m := sm.Metrics().AppendEmpty()
		m.SetName("binnacle.gateway.attribute_sets")
		p := m.SetEmptyGauge().DataPoints().AppendEmpty()
		p.SetTimestamp(now)
		p.SetIntValue(1)
	}
	for st, v := range s.streams {
		m := sm.Metrics().AppendEmpty()
		m.SetName(st.metric)
		switch st.metric {
		case binnacle.MetricServerDuration, binnacle.MetricClientDuration:
			m.SetUnit("s")
			m.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			p := m.ExponentialHistogram().DataPoints().AppendEmpty()
			setAttrs(p.Attributes(), st.attrs)
			p.SetStartTimestamp(start)
			p.SetTimestamp(now)
			p.SetCount(uint64(v.n))
			p.SetSum(v.n * v.took)
			p.SetScale(3)
			p.Positive().SetOffset(int32(math.Ceil(8*math.Log2(v.took))) - 1)
			p.Positive().BucketCounts().Append(uint64(v.n))
		case binnacle.MetricKrakendServerDuration, binnacle.MetricKrakendClientDuration:
			m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			p := m.Histogram().DataPoints().AppendEmpty()
			setAttrs(p.Attributes(), st.attrs)
			p.SetStartTimestamp(start)
			p.SetTimestamp(now)
			p.SetCount(uint64(v.n))
			p.SetSum(v.n * v.took)
			p.ExplicitBounds().Append(0.01, 0.02)
			p.BucketCounts().Append(0, uint64(v.n), 0)
		default:
			if strings.HasSuffix(st.metric, "wait") {
				m.SetUnit("s")
			}
			m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			m.Sum().SetIsMonotonic(true)
			p := m.Sum().DataPoints().AppendEmpty()
			setAttrs(p.Attributes(), st.attrs)
			if s.process != "p1" {
				p.SetStartTimestamp(start)
			}
			p.SetTimestamp(now)
			p.SetDoubleValue(v.n)
		}
	}
	return md
}

func setAttrs(to pcommon.Map, attrs string) {
	for pair := range strings.SplitSeq(attrs, ",") {
		if key, value, _ := strings.Cut(pair, "="); value != "" {
			to.PutStr(key, value)
		}
	}
}

// playFleet writes 14 minutes of traffic through the real store and aggregator, in the virtual
// time of its caller. Each sender exports six times a minute. w gets what a remote engine would.
//
//	new    reports reasons. Revision 2 runs from minute 2 to 12, and revision 1 before and after.
//	       It rejects all tokens in minutes 2 and 3. From minute 4 a new worker serves, and until
//	       minute 12 the backend "orders" refuses it.
//	old    is a node that reports no reasons, and fails on TLS.
//	stock  is a KrakenD that restarts at minutes 6 and 9.
//	users  is an instrumented backend, which must not count.
func playFleet(t *testing.T, dir string, w remote.Writer) {
	store := openStore(t, dir)
	defer store.Close()
	live, err := activity.Open(store, activity.Options{Rollups: remote.NewRollups(remote.RollupOptions{Writer: w})})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { _ = live.Run(ctx) })

	const ok, krakend = "http.response.status_code=200", "io.krakend.krakend-otel"
	node, old := newSender("new", "edge", "p1", binnacle.ScopeGateway), newSender("old", "legacy", "p1", binnacle.ScopeGateway)
	stock, backend := newSender("stock", "", "", krakend), newSender("users", "", "", "otelhttp")
	for i := range 14 * 6 {
		minute := i / 6
		time.Sleep(time.Second)
		switch i {
		case 4 * 6:
			node = newSender("new", "edge", "p2", binnacle.ScopeGateway)
		case 6 * 6, 9 * 6:
			stock = newSender("stock", "", "", krakend)
		}
		node.origin.Revision = 1
		if minute >= 2 && minute < 12 {
			node.origin.Revision = 2
		}
		if minute == 2 || minute == 3 {
			node.serve("/users/{id}", 401, reason.UnknownKey, 10, 0.001)
		} else {
			node.serve("/users/{id}", 200, "", 10, 0.010)
			node.call("/users/{id}", "users", ok, "", 10, 0.008)
		}
		if minute >= 4 && minute < 12 {
			node.serve("/orders", 500, reason.ConnectionRefused, 2, 0.002)
			node.call("/orders", "orders", "error.type=connection_error", reason.ConnectionRefused, 2, 0.001)
			node.serve("/home", 200, reason.Incomplete, 1, 0.100)
			node.call("/home", "orders", "error.type=connection_error", reason.ConnectionRefused, 1, 0.070)
			node.call("/home", "users", ok, "", 1, 0.070)
			node.add("binnacle.gateway.response.incomplete", "http.request.method=GET,http.route=/home", 1, 0)
			node.add("binnacle.gateway.backend.wait", "http.request.method=GET,http.route=/home", 0.075, 0)
		}
		old.serve("/pay", 500, "", 1, 0.050)
		old.call("/pay", "bank", "error.type=tls_error", "", 1, 0.040)
		for status, n := range map[string]float64{"200": 5, "401": 1, "500": 3} {
			stock.add(binnacle.MetricKrakendServerDuration, "http.method=GET,http.route=/items/:id,http.status_code="+status, n, 0.015)
		}
		const toItems = "server.address=items,server.port=80,http.route=/v1/items,krakend.endpoint.route=/items/:id,http.response.status_code=0"
		stock.add(binnacle.MetricKrakendClientDuration, toItems, 3, 0.015)
		stock.add("http.client.request.timedout.count", toItems, 2, 0)
		backend.serve("/users/{id}", 500, "", 7, 0.005)

		time.Sleep(9 * time.Second) // Each export covers one step.
		for _, s := range []*sender{node, old, stock, backend} {
			m, err := wire.FromPdata(s.export())
			if err != nil {
				t.Fatal(err)
			}
			if rejected, why, err := store.WriteMetrics(metrics.WithTap(ctx, w.Tap()), s.origin, m); rejected > 0 || err != nil {
				t.Fatalf("%s: %d points rejected: %s, %v", s.name, rejected, why, err)
			}
		}
	}
	time.Sleep(time.Second)
}

func openStore(t *testing.T, dir string) *metrics.Store {
	store, err := metrics.Open(metrics.Options{Dir: dir, History: 100 * 365 * 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return store
}
