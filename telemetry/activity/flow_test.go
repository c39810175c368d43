package activity

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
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
	before   uint64 // requests at earlier rates; see speed
	since    time.Time
	failing  bool // one request and one call in twenty fail
}

func (n *steadyNode) served(now time.Time) uint64 {
	if n.since.After(n.start) {
		return n.before + uint64(now.Sub(n.since).Seconds()*float64(n.rate))
	}
	return uint64(now.Sub(n.start).Seconds() * float64(n.rate))
}

// speed changes the rate.
func (n *steadyNode) speed(now time.Time, rate int) {
	n.before, n.since, n.rate = n.served(now), now, rate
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

// steadyFleet is a manager with a real store, and nodes, in a time of its own.
type steadyFleet struct {
	t     testing.TB
	store *metrics.Store
	dir   string
	a     *Aggregator
	now   time.Time
	nodes []*steadyNode
	away  time.Time // until when there is no manager
	spool []func()  // what agents keep for it

	crowded bool // other pairs have taken all even roll-ups
}

func newSteadyFleet(t testing.TB) *steadyFleet {
	store, err := metrics.Open(metrics.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	f := &steadyFleet{t: t, store: store, dir: t.TempDir(), now: time.Now().Add(-90 * time.Minute).Truncate(time.Minute)}
	f.start()
	return f
}

func (f *steadyFleet) start() {
	a, err := Open(Options{Dir: f.dir, Rollups: OnStore(f.store, nil)})
	if err != nil {
		f.t.Fatal(err)
	}
	a.started = f.now
	if f.crowded {
		a.rollups.evenPairs = maxEvenPairs
	}
	a.in.now = func() time.Time { return f.now }
	a.refillOnce(f.t.Context())
	f.a = a
	for _, tell := range f.spool {
		tell()
	}
	f.spool = nil
}

// stop is an orderly stop, as that of Run.
func (f *steadyFleet) stop(away time.Duration) {
	f.a.tick(f.now, writes{all: true, news: true, checkpoint: true}, nil)
	f.a, f.away = nil, f.now.Add(away)
}

func (f *steadyFleet) tell(n *steadyNode) {
	o := managed(n.id, "default", n.revision)
	if !n.managed {
		o = binnacle.Origin{}
	}
	md := n.export(f.now)
	if n.failing { // The page reads the node's own series of failures too.
		m, _ := onWire(f.t, md)
		if rejected, why, err := f.store.WriteMetrics(f.t.Context(), o, m); rejected > 0 || err != nil {
			f.t.Fatalf("%d points were rejected: %s, %v", rejected, why, err)
		}
	}
	tell := func() { feedBytes(f.t, f.a, o, md, nil) }
	if f.a == nil {
		f.spool = append(f.spool, tell)
		return
	}
	tell()
}

// pass lets time go by.
func (f *steadyFleet) pass(d time.Duration) {
	const step = 100 * time.Millisecond
	for end := f.now.Add(d); f.now.Before(end); {
		f.now = f.now.Add(step)
		if f.a == nil && !f.now.Before(f.away) {
			f.start()
		}
		for _, n := range f.nodes {
			if !f.now.Before(n.next) {
				f.tell(n)
				n.next = n.next.Add(n.every)
			}
		}
		if f.a != nil && f.now.Truncate(fineStep*time.Second).Equal(f.now) {
			all := f.now.Unix()%10 == 0
			f.a.tick(f.now, writes{all: all, news: all, checkpoint: all}, nil)
		}
	}
}

// take has a node serve with another revision.
func (f *steadyFleet) take(n *steadyNode, r binnacle.Revision) {
	f.tell(n)
	n.revision = r
}

// restart has another process go on for a node's.
func (f *steadyFleet) restart(n *steadyNode) {
	f.tell(n)
	n.life++
	n.start = f.now
}

// pace changes a node's export interval.
func (f *steadyFleet) pace(n *steadyNode, every time.Duration) {
	n.every = every
	if next := f.now.Add(every); next.Before(n.next) {
		n.next = next
	}
}

// drawn is a query for requests or calls per second.
type drawn struct {
	expr string
	step time.Duration
	node bool // of n0, not of all
}

// pageQueries returns the queries of the page by their names.
func pageQueries(t *testing.T) (sent map[string]string) {
	b, err := os.ReadFile("../../web/testdata/queries.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &sent); err != nil {
		t.Fatal(err)
	}
	return sent
}

// drawnByPage are the queries of the page, at 5 and at 15 minutes.
func drawnByPage(t *testing.T) (out []drawn) {
	sent := pageQueries(t)
	for _, name := range []string{"fleet", "node", "backend", "nodes"} {
		for _, step := range []time.Duration{2 * time.Second, 5 * time.Second} {
			out = append(out, drawn{sent[name], step, name == "node"})
		}
	}
	return out
}

// drawnByDashboards are those of Grafana, of panels 400 and 800 pixels wide.
func drawnByDashboards(t *testing.T) (out []drawn) {
	for _, d := range grafana.Dashboards() {
		for _, p := range d.AllPanels() {
			if p.Type != "timeseries" || p.FieldConfig.Defaults.Unit != "reqps" {
				continue
			}
			for _, q := range p.Targets {
				readsNodes := strings.Contains(q.Expr, "job!=") // these tests store only roll-ups
				if !strings.Contains(q.Expr, ":http_") || readsNodes || strings.Contains(q.Expr, "client_error") {
					continue
				}
				for step, rate := range map[time.Duration]string{10 * time.Second: "40s", 15 * time.Second: "1m"} {
					out = append(out, drawn{grafana.Substitute(strings.ReplaceAll(q.Expr, "$__rate_interval", rate)), step, false})
				}
			}
		}
	}
	if len(out) < 12 {
		t.Fatalf("dashboards: got %d queries", len(out))
	}
	return out
}

// TestChartsGoOnOverAnUpgrade: a release that knew no even roll-ups wrote the first half.
func TestChartsGoOnOverAnUpgrade(t *testing.T) {
	store, err := metrics.Open(metrics.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	f := &steadyFleet{t: t, store: store, dir: t.TempDir(), now: time.Now().Add(-30 * time.Minute).Truncate(time.Minute)}
	f.start()
	begin := f.now
	f.nodes = []*steadyNode{{id: "n0", managed: true, revision: 1, rate: 40, every: 10 * time.Second, start: begin, next: begin.Add(3 * time.Second)}}
	f.pass(5 * time.Second) // told, and not written yet
	even := func(r *rollup) bool { return r.id.kind >= rollupNodeEven }
	hidden := slices.DeleteFunc(slices.Clone(f.a.rollups.flows), func(r *rollup) bool { return !even(r) })
	f.a.rollups.flows = slices.DeleteFunc(f.a.rollups.flows, even)
	f.pass(4 * time.Minute)
	f.a.rollups.flows = append(f.a.rollups.flows, hidden...)
	f.a.rollups.drop(even)
	f.stop(2 * time.Second)
	f.pass(4 * time.Minute)
	for _, q := range append(drawnByPage(t), drawnByDashboards(t)...) {
		m, err := store.QueryRange(t.Context(), "sum("+q.expr+")", begin.Add(time.Minute), f.now, q.step)
		if err != nil || len(m) != 1 {
			t.Fatalf("%s: got %v, %v", q.expr, m, err)
		}
		if got, want := len(m[0].Floats), int(f.now.Sub(begin.Add(time.Minute))/q.step)+1; got != want {
			t.Errorf("%s: got %d points; want %d", q.expr, got, want)
		}
		for _, p := range m[0].Floats {
			if p.F < 28 || p.F > 54 { // the old roll-ups wave
				t.Errorf("%s: 40 a second are drawn as %.1f %v after the begin", q.expr, p.F, time.UnixMilli(p.T).Sub(begin))
			}
		}
	}
}

// TestShareOfFailuresIsDrawnSteady: one request in twenty fails, while the traffic begins, leaps and falls.
func TestShareOfFailuresIsDrawnSteady(t *testing.T) {
	sent := pageQueries(t)
	for phase := 500 * time.Millisecond; phase < 10*time.Second; phase += 3 * time.Second {
		f := newSteadyFleet(t)
		begin := f.now
		n := &steadyNode{id: "n0", managed: true, revision: 1, failing: true, every: 10 * time.Second, start: begin, next: begin.Add(phase)}
		f.nodes = []*steadyNode{n}
		f.pass(7 * time.Second)
		for _, rate := range []int{100, 5000, 100} {
			n.speed(f.now, rate)
			f.pass(93 * time.Second)
		}
		for _, name := range []string{"fleetFailed", "endpointFailed", "backendFailed"} {
			m, err := f.store.QueryRange(t.Context(), sent[name], begin, f.now, 2*time.Second)
			if err != nil || len(m) != 1 || len(m[0].Floats) < 130 {
				t.Fatalf("%s: got %v, %v; want a point at most steps", name, m, err)
			}
			for _, p := range m[0].Floats {
				if !(math.Abs(p.F-0.05) < 0.025) { // PromQL extrapolates a new series differently.
					t.Errorf("%s, exports at %v: a share of 0.05 is drawn as %.3f %v after the begin", name, phase, p.F, time.UnixMilli(p.T).Sub(begin))
				}
			}
		}
	}
}

// draw asks for the last minute of q over HTTP, as a browser does.
func (f *steadyFleet) draw(api http.Handler, q drawn) []model.SamplePair {
	end := f.now.Truncate(q.step).Unix()
	form := url.Values{"query": {"sum(" + q.expr + ")"}, "start": {fmt.Sprint(end - 60)}, "end": {fmt.Sprint(end)}, "step": {q.step.String()}}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/query_range?"+form.Encode(), nil))
	var answer struct{ Data struct{ Result model.Matrix } }
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || len(answer.Data.Result) != 1 {
		f.t.Fatalf("%s: got %s, %v", q.expr, w.Body, err)
	}
	return answer.Data.Result[0].Values
}

func TestPairIsEvenForAllOutcomesOrNone(t *testing.T) {
	a, err := Open(Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := &sender{}
	admit := func(s *sender, port int, o binnacle.Outcome) bool {
		id := rollupID{kind: rollupNodeBackendEven, port: port, outcome: o}
		return a.rollups.admitPair(s, id) && a.rollups.rollupOf(id) != nil
	}
	for port := range maxEvenPairs {
		admit(s, port, 0)
	}
	if admit(s, maxEvenPairs, 0) || !admit(s, 0, 1) {
		t.Error("at the bound, want no new pair but every outcome of a known one")
	}
	a.rollups.countPairsLocked(time.Now()) // none was fed
	if admit(s, maxEvenPairs, 1) || !admit(&sender{}, maxEvenPairs+1, 0) {
		t.Error("with room again, want the refused pair to stay out and a new sender to get in")
	}
}
