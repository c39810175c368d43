package activity

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// steadyNode answers the same number of requests in each second, and tells of them
// now and then.
type steadyNode struct {
	id       string
	managed  bool
	revision binnacle.Revision
	rate     int           // requests per second
	every    time.Duration // between exports
	next     time.Time     // export
	life     int           // of its process
	start    time.Time
	cutOff   bool
	failing  bool // one request and one call in twenty fail
}

func (n *steadyNode) served(now time.Time) uint64 {
	return uint64(now.Sub(n.start).Seconds() * float64(n.rate))
}

// export tells how much was served since the start of the process.
func (n *steadyNode) export(now time.Time) pmetric.Metrics {
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	ra := rm.Resource().Attributes()
	ra.PutStr("service.name", binnacle.ServiceGateway)
	ra.PutStr("service.instance.id", n.id)
	ra.PutStr(binnacle.AttrProcess, fmt.Sprint(n.id, "-", n.life))
	point := func(name string, served uint64, attrs map[string]any) {
		m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName(name)
		m.SetUnit("s")
		h := m.SetEmptyExponentialHistogram()
		h.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		dp := h.DataPoints().AppendEmpty()
		times(dp, n.start, now)
		dp.SetScale(3)
		dp.Positive().SetOffset(-50)
		fast, slow := (served+3)/4, (served+8)/10 // each request is in one bucket for good
		dp.Positive().BucketCounts().FromRaw([]uint64{fast, served - fast - slow, slow})
		dp.SetCount(served)
		dp.SetSum(float64(served) * 0.014)
		_ = dp.Attributes().FromRaw(attrs)
	}
	answered := func(served uint64, status int) {
		point("http.server.request.duration", served, map[string]any{"http.request.method": "GET", "http.route": "/a", "http.response.status_code": status})
		point("http.client.request.duration", served, map[string]any{"server.address": "b", "server.port": 81, "http.response.status_code": status})
	}
	served := n.served(now)
	if failed := served / 20; n.failing && failed > 0 {
		answered(failed, 503)
		served -= failed
		for name, attrs := range map[string]map[string]any{
			reason.MetricRequests: {"http.request.method": "GET", "http.route": "/a", "http.response.status_code": 503},
			reason.MetricCalls:    {"server.address": "b", "server.port": 81},
		} {
			m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
			m.SetName(name)
			m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			m.Sum().SetIsMonotonic(true)
			dp := m.Sum().DataPoints().AppendEmpty()
			dp.SetStartTimestamp(pcommon.NewTimestampFromTime(n.start))
			dp.SetTimestamp(pcommon.NewTimestampFromTime(now))
			dp.SetIntValue(int64(failed))
			attrs[reason.Attribute] = string(reason.BackendStatus)
			_ = dp.Attributes().FromRaw(attrs)
		}
	}
	answered(served, 200)
	return md
}

// steadyFleet is a manager with a real store, and nodes. It runs in a bubble.
type steadyFleet struct {
	t      *testing.T
	engine *metrics.Store // gets the roll-ups as series; nil leaves them to the views
	dir    string
	store  *metrics.Store // nil while the manager is away
	a      *Aggregator
	stop   func()
	terms  []time.Time // when each has begun at the engine
	nodes  []*steadyNode
	spool  []func() // what agents keep for the manager
}

// newSteadyFleet starts a manager. engine may be nil.
func newSteadyFleet(t *testing.T, engine *metrics.Store) *steadyFleet {
	f := &steadyFleet{t: t, engine: engine, dir: t.TempDir()}
	f.start()
	return f
}

// add adds a node that makes its first export after some time.
func (f *steadyFleet) add(rate int, first time.Duration) *steadyNode {
	n := &steadyNode{id: fmt.Sprint("n", len(f.nodes)), managed: true, revision: 1, rate: rate, every: 10 * time.Second, start: time.Now(), next: time.Now().Add(first)}
	f.nodes = append(f.nodes, n)
	return n
}

func (f *steadyFleet) start() {
	stored := countsIn(f.dir)
	o := Options{Dir: filepath.Join(f.dir, "activity"), Log: testkit.LogAt(f.t, slog.LevelWarn)}
	stored.Discard = f.engine != nil
	if f.engine != nil {
		o.Rollups = newTerm(Engine(f.engine))
		f.terms = append(f.terms, time.Now())
	}
	f.store = openStore(f.t, stored)
	f.a = openOn(f.t, f.store, o)
	stop := run(f.t, f.a)
	f.stop = func() {
		stop()
		f.store = nil
	}
	f.deliver(len(f.spool))
}

// deliver sends the oldest n exports of the spool.
func (f *steadyFleet) deliver(n int) {
	for _, send := range f.spool[:n] {
		send()
	}
	f.spool = f.spool[n:]
}

// away stops or kills the manager for a while.
func (f *steadyFleet) away(d time.Duration, killed bool) {
	if killed {
		if err := f.store.SyncTraffic(); err != nil { // as the receiver does before it acknowledges
			f.t.Fatal(err)
		}
		f.dir = copyOf(f.t, f.dir)
	}
	f.stop()
	f.pass(d)
	f.start()
}

func (f *steadyFleet) tell(n *steadyNode) {
	o := managed(n.id, "default", n.revision)
	if !n.managed {
		o = binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")}
	}
	m, _ := onWire(f.t, n.export(time.Now()))
	send := func() {
		if rejected, why, err := f.store.WriteMetrics(f.t.Context(), o, m); rejected > 0 || err != nil {
			f.t.Fatalf("%d points were rejected: %s, %v", rejected, why, err)
		}
	}
	if f.store == nil || n.cutOff {
		f.spool = append(f.spool, send)
	} else {
		send()
	}
}

// pass lets time go by.
func (f *steadyFleet) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		testkit.Step(100 * time.Millisecond)
		for _, n := range f.nodes {
			if !time.Now().Before(n.next) {
				f.tell(n)
				n.next = n.next.Add(n.every)
			}
		}
	}
}

// drawn is a query for the requests or calls per second of all nodes.
type drawn struct {
	expr string
	step time.Duration
}

var windowOfRate = regexp.MustCompile(`\[(\w+)\]\)`)

// atNewTerm returns by how much an engine can misjudge a rate at some time. Where one term follows another, it
// extrapolates the ended series, or misses its last step.
func (f *steadyFleet) atNewTerm(q drawn, at time.Time) float64 {
	window, err := time.ParseDuration(windowOfRate.FindStringSubmatch(q.expr)[1])
	if err != nil {
		f.t.Fatal(err)
	}
	isInWindow := func(began time.Time) bool {
		return at.After(began.Add(-rollupStep)) && at.Before(began.Add(window+rollupStep))
	}
	if !slices.ContainsFunc(f.terms, isInWindow) {
		return 0
	}
	return float64(rollupStep) / float64(window)
}

// wantSteady wants each query to draw the rate of the nodes from a time up to now, within a tolerance.
func (f *steadyFleet) wantSteady(queries []drawn, since time.Time, tolerance float64) {
	f.t.Helper()
	want := 0
	for _, n := range f.nodes {
		want += n.rate
	}
	for _, q := range queries {
		from := since.Truncate(q.step)
		m, err := cmp.Or(f.engine, f.store).QueryRange(f.t.Context(), "sum("+q.expr+")", from, time.Now(), q.step)
		if err != nil || len(m) != 1 || len(m[0].Floats) <= int(time.Since(from)/q.step) {
			f.t.Fatalf("%s: got %.300v, %v; want a point at each step", q.expr, m, err)
		}
		for _, p := range m[0].Floats {
			if math.Abs(p.F/float64(want)-1) > tolerance+f.atNewTerm(q, time.UnixMilli(p.T)) {
				f.t.Fatalf("at %v, %d a second are drawn as %.1f for %v, every %v, by %s", time.Now().UTC(), want, p.F, time.UnixMilli(p.T).UTC(), q.step, q.expr)
			}
		}
	}
}
