package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// cluster is a group of Replicators with real stores, and five nodes that send to them.
// It has no sockets, so that minutes pass in a synctest bubble.
type cluster struct {
	t          *testing.T
	began      time.Time
	maxBytes   int64
	dropsSpans bool // for the members that start from now on

	sending sync.Mutex // held during an export; guards member.serving
	mu      sync.Mutex // guards members
	members []*member
}

// member is one manager, and its Group.
type member struct {
	*Replicator
	c       *cluster
	name    string
	dataDir string
	usage   *consumers.Store
	serving bool
	stop    func()

	mux       atomic.Pointer[http.ServeMux] // nil while it is down
	cut, full atomic.Bool                   // its cable, its disk

	spansSeen, sendersSeen atomic.Int64 // spans and their resources, as its sink got them
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	prepareGlobals(t)
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, began: time.Now()}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { c.sendTraffic(ctx) })
		defer func() {
			cancel()
			wg.Wait()
			for _, m := range c.all() {
				m.stop()
			}
		}()
		test(t, c)
	})
}

// prepareGlobals makes the goroutines and channels that the stores' libraries share in a
// process. Those made in one bubble could not be used in the next.
func prepareGlobals(t *testing.T) {
	emptyPools := func() { runtime.GC(); runtime.GC() }
	emptyPools()
	defer emptyPools()
	metrics.NewSet().NewSummary("first")
	c, dir := &cluster{t: t}, t.TempDir()
	for range 2 { // the second time reads a block
		s, err := traces.Open(traces.Options{Dir: dir})
		c.must(err)
		_, td := c.export("node", 1, 1)
		_, _, err = s.WriteTraces(t.Context(), binnacle.Origin{}, td)
		c.must(errors.Join(err, s.Close()))
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) all() []*member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

func (c *cluster) join(name string) *member {
	m := &member{c: c, name: name, dataDir: c.t.TempDir(), stop: func() {}}
	c.mu.Lock()
	c.members = append(c.members, m)
	c.mu.Unlock()
	m.start()
	if !m.Joined() {
		time.Sleep(11 * time.Second) // all series begin before the first copy; see "Limits" in DESIGN.md
	}
	return m
}

func (m *member) Self() peering.Peer                    { return peering.Peer{ID: m.name, Name: m.name, Addr: m.name} }
func (m *member) Joined() bool                          { return m != m.c.all()[0] }
func (m *member) Client() *http.Client                  { return &http.Client{Transport: m} }
func (m *member) Handle(pattern string, h http.Handler) { m.mux.Load().Handle(pattern, h) }
func (m *member) Reachable(id string) bool              { return m.route(id) != nil }

func (m *member) Peers() (peers []peering.Peer) {
	for _, o := range m.c.all() {
		if o != m {
			peers = append(peers, o.Self())
		}
	}
	return peers
}

func (m *member) route(to string) *http.ServeMux {
	for _, o := range m.c.all() {
		if o.name == to && !o.cut.Load() && !m.cut.Load() {
			return o.mux.Load()
		}
	}
	return nil
}

func (m *member) RoundTrip(r *http.Request) (*http.Response, error) {
	w, mux := httptest.NewRecorder(), m.route(r.URL.Host)
	if mux != nil {
		mux.ServeHTTP(w, r)
	}
	if mux == nil || m.route(r.URL.Host) != mux {
		return nil, errors.New("no route to host")
	}
	return w.Result(), nil
}

func (m *member) start() {
	c, log := m.c, testkit.LogAt(m.c.t, slog.LevelWarn).With("manager", m.name)
	m.mux.Store(http.NewServeMux())
	r, err := Open(c.t.Context(), Options{
		Group: m, DataDir: m.dataDir, MaxBytes: c.maxBytes, DropsSpans: c.dropsSpans, MetricsRetention: 24 * time.Hour, TracesRetention: 24 * time.Hour, Log: log, Metrics: metrics.NewSet(),
	})
	c.must(err)
	damaged := func(d damage.Report) { c.t.Errorf("%s: %s", m.name, d.Message()) }
	s := Stores{Files: []string{"metrics/note"}}
	s.Metrics, err = tsmetrics.Open(tsmetrics.Options{Dir: filepath.Join(m.dataDir, metricsDir), History: 24 * time.Hour, Damaged: damaged, Log: log})
	c.must(err)
	s.Traces, err = traces.Open(traces.Options{Dir: filepath.Join(m.dataDir, tracesDir), Damaged: damaged, Log: log})
	c.must(err)
	s.Activity, err = activity.Open(s.Metrics, activity.Options{Dir: filepath.Join(m.dataDir, activityDir), Damaged: damaged, Log: log})
	c.must(err)
	m.usage, err = consumers.Open(consumers.Options{Dir: filepath.Join(m.dataDir, usageDir), Retention: time.Hour, Unreplicated: r.UsageMissingSince, HasPeers: func() bool { return len(m.Peers()) > 0 }, Damaged: damaged, Log: log})
	c.must(err)
	s.Usage = m.usage
	s.Local, s.Own = m.sink(s), m.sink(s)
	r.Attach(s)
	r.Queries(Metrics, s.Metrics.Handler("/api/v1"))
	r.Queries(Traces, s.Traces.Handler())

	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	for _, run := range []func(context.Context) error{s.Metrics.Run, s.Traces.Run, r.Run} {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				c.t.Error(err)
			}
		})
	}
	m.Replicator = r
	m.serve(true)
	m.stop = sync.OnceFunc(func() {
		m.serve(false)
		cancel()
		wg.Wait()
		c.must(errors.Join(m.usage.Close(), s.Traces.Close(), s.Metrics.Close(), r.Close(c.t.Context())))
		m.mux.Store(nil)
	})
}

func (m *member) sink(s Stores) otlp.Sink {
	return otlp.SinkFuncs{
		Metrics: func(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (r otlp.Result, err error) {
			if m.full.Load() {
				return r, otlp.Retry(errors.New("the disk is full"), time.Second)
			}
			r.Rejected, r.Message, err = s.Metrics.WriteMetrics(ctx, o, md)
			return r, err
		},
		Traces: func(ctx context.Context, o binnacle.Origin, td *wire.Traces) (r otlp.Result, err error) {
			m.spansSeen.Add(int64(td.Spans()))
			m.sendersSeen.Add(int64(len(td.Resources)))
			r.Rejected, r.Message, err = s.Traces.WriteTraces(ctx, o, td)
			return r, err
		},
	}
}

func (m *member) serve(on bool) {
	m.c.sending.Lock()
	defer m.c.sending.Unlock()
	m.serving = on
}

// kill leaves the member's files as kill -9 would.
func (m *member) kill() {
	m.serve(false)
	m.mux.Store(nil)
	synctest.Wait()
	image := m.c.t.TempDir()
	m.c.must(os.CopyFS(image, os.DirFS(m.dataDir)))
	m.stop()
	m.dataDir = image
}

// sendTraffic lets each node export its metrics and one span every ten seconds, each
// time to another manager that takes them.
func (c *cluster) sendTraffic(ctx context.Context) {
	const nodes = 5
	var requests [nodes]uint64
	time.Sleep(300 * time.Millisecond) // apart from ticks and from what tests do
	for i := 0; sleep.For(ctx, 10*time.Second/nodes) == nil; i++ {
		o := binnacle.Origin{Managed: true, Node: binnacle.NodeID(fmt.Sprint("node-", i%nodes)), Group: "edge", Revision: binnacle.Revision(1 + i/60)}
		requests[i%nodes] += uint64(1000 + 10*i)
		md, td := c.export(o.Node, requests[i%nodes], uint64(i+1))
		c.sending.Lock()
		members := c.all()
		for j := range members {
			if m := members[(i+j)%len(members)]; m.serving && !m.cut.Load() {
				if _, err := m.WriteMetrics(ctx, o, md); err == nil {
					_, _ = m.WriteTraces(ctx, o, td) // a loss shows in wantSameAs
					break
				}
			}
		}
		c.sending.Unlock()
	}
}

func (c *cluster) export(node binnacle.NodeID, requests, spanID uint64) (*wire.Metrics, *wire.Traces) {
	now, md, td := pcommon.NewTimestampFromTime(time.Now()), pmetric.NewMetrics(), ptrace.NewTraces()
	rm, rs := md.ResourceMetrics().AppendEmpty(), td.ResourceSpans().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", binnacle.ServiceGateway)
	rm.Resource().Attributes().PutStr("service.instance.id", string(node))
	rm.Resource().CopyTo(rs.Resource())

	metric := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	metric.SetName("http.server.request.duration")
	metric.SetUnit("s")
	metric.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	p := metric.ExponentialHistogram().DataPoints().AppendEmpty()
	p.SetStartTimestamp(pcommon.NewTimestampFromTime(c.began))
	p.SetTimestamp(now)
	p.SetCount(requests)
	p.SetSum(float64(requests))
	p.SetScale(5)
	p.Positive().BucketCounts().Append(requests)
	p.Attributes().PutStr("http.route", "/a")
	p.Attributes().PutInt("http.response.status_code", 200)

	span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	id := binary.BigEndian.AppendUint64(make([]byte, 8), spanID)
	span.SetTraceID(pcommon.TraceID(id))
	span.SetSpanID(pcommon.SpanID(id[8:]))
	span.SetName("GET /a")
	span.SetStartTimestamp(now)
	span.SetEndTimestamp(now + 1000)

	m, err1 := wire.FromPdata(md)
	t, err2 := wire.TracesFromPdata(td)
	if err := errors.Join(err1, err2); err != nil {
		panic(err)
	}
	return m, t
}
