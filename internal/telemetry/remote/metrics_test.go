package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/remotetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func endpoint(t *testing.T, url string) Endpoint {
	return Endpoint{URL: url, Authorize: func(http.Header) error { return nil }, Timeout: time.Minute, Log: testkit.Log(t), Metrics: vm.NewSet()}
}

func openStore(t testing.TB, discard bool) *metrics.Store {
	s := must(metrics.Open(metrics.Options{Dir: t.TempDir(), Discard: discard}))
	t.Cleanup(func() { s.Close() })
	return s
}

// rig has 150 minutes of three nodes in an engine. store is the manager's, with the
// window of them; oracle is an embedded store with all of them.
type rig struct {
	*Metrics
	engine        *remotetest.Engine
	store, oracle *metrics.Store
	now           time.Time
	behind        time.Time
}

func newRig(t *testing.T, classic bool, window time.Duration) *rig {
	r := &rig{engine: remotetest.Start(t), store: openStore(t, window == 0), oracle: openStore(t, false), now: time.Now().Truncate(time.Minute)}
	writer := Writer{Classic: classic, Queue: func(_ int, body []byte) {
		resp := must(http.Post(r.engine.URL+"/v1/metrics", "application/x-protobuf", bytes.NewReader(body)))
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("the engine answered %s: %s", resp.Status, must(io.ReadAll(resp.Body)))
		}
	}}
	write := func(ctx context.Context, s *metrics.Store, md pmetric.Metrics) {
		if n, why, err := s.WriteMetrics(ctx, binnacle.Origin{}, must(wire.FromPdata(md))); n > 0 || err != nil {
			t.Fatal(why, err)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for at := r.now.Add(-150 * time.Minute); !at.After(r.now); at = at.Add(time.Minute) {
		md, tap := export(random, at), metrics.WithTap(t.Context(), writer.Tap())
		if window == 0 {
			write(t.Context(), r.oracle, md)
			write(tap, r.store, md)
			continue
		}
		// The points are deltas, so the window has other counts than the engine.
		write(tap, r.oracle, md)
		if r.now.Sub(at) <= window {
			write(t.Context(), r.store, md)
		}
	}
	r.Metrics = NewMetrics(MetricsOptions{
		Endpoint: endpoint(t, r.engine.URL), Victoria: classic, Store: r.store, Window: window, OwnWindow: 2 * time.Hour,
		File: filepath.Join(t.TempDir(), "remote.json"), BehindSince: func() time.Time { return r.behind },
	})
	r.covered.Remote = r.now.Add(-24 * time.Hour)
	r.store.SetView(r.View())
	return r
}

// export is one minute of deltas: the exponential histogram e_seconds, the explicit
// x_seconds and the counter c_total.
func export(random *rand.Rand, at time.Time) pmetric.Metrics {
	md := pmetric.NewMetrics()
	stamp := func(p interface {
		SetStartTimestamp(pcommon.Timestamp)
		SetTimestamp(pcommon.Timestamp)
		Attributes() pcommon.Map
	}) {
		p.SetStartTimestamp(pcommon.NewTimestampFromTime(at.Add(-time.Minute)))
		p.SetTimestamp(pcommon.NewTimestampFromTime(at))
		p.Attributes().PutStr("http.route", `/ä "{id}"\`+strings.Repeat("x", 130))
	}
	counts := func(n int) (all []uint64, total uint64) {
		for i := range n {
			all = append(all, uint64(1-i/8%2)*(1+random.Uint64N(9))) // with gaps
			total += all[i]
		}
		return all, total
	}
	for node := range 3 {
		rm := md.ResourceMetrics().AppendEmpty()
		rm.Resource().Attributes().PutStr("service.instance.id", fmt.Sprint("n", node))
		rm.Resource().Attributes().PutStr(binnacle.AttrGroup, fmt.Sprint("g", node%2))
		list := rm.ScopeMetrics().AppendEmpty().Metrics()
		metric := func(name, unit string) pmetric.Metric {
			m := list.AppendEmpty()
			m.SetName(name)
			m.SetUnit(unit)
			return m
		}
		e, x, c := metric("e", "s").SetEmptyExponentialHistogram(), metric("x", "s").SetEmptyHistogram(), metric("c", "").SetEmptySum()
		e.SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
		x.SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
		c.SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
		c.SetIsMonotonic(true)
		ep, xp, cp := e.DataPoints().AppendEmpty(), x.DataPoints().AppendEmpty(), c.DataPoints().AppendEmpty()
		stamp(ep)
		stamp(xp)
		stamp(cp)
		all, total := counts(40)
		ep.SetScale(3)
		ep.Positive().SetOffset(-48)
		ep.Positive().BucketCounts().FromRaw(all)
		ep.SetCount(total)
		ep.SetSum(random.Float64())
		all, total = counts(4)
		xp.ExplicitBounds().FromRaw([]float64{0.01, 0.1, 1})
		xp.BucketCounts().FromRaw(all)
		xp.SetCount(total)
		xp.SetSum(random.Float64())
		cp.SetIntValue(random.Int64N(100))
	}
	return md
}

// agree wants the same series from the rig's store as from its oracle.
func (r *rig) agree(t *testing.T, query string, tolerance float64) {
	t.Helper()
	start := r.now.Add(-2 * time.Hour)
	want := must(r.oracle.QueryRange(t.Context(), query, start, r.now, 3*time.Minute))
	got, err := r.store.QueryRange(t.Context(), query, start, r.now, 3*time.Minute)
	if err != nil || len(got) != len(want) || len(want) == 0 {
		t.Errorf("%s: got %d series, %v; want %d", query, len(got), err, len(want))
		return
	}
	sort.Sort(got)
	sort.Sort(want)
	for i := range want {
		g, w := numbers(got[i]), numbers(want[i])
		if !labels.Equal(got[i].Metric, want[i].Metric) || len(g) != len(w) {
			t.Errorf("%s: got %d points of %v; want %d of %v", query, len(g), got[i].Metric, len(w), want[i].Metric)
			return
		}
		for j := range w {
			if g[j].T != w[j].T || !(math.Abs(g[j].F-w[j].F) <= tolerance*math.Abs(w[j].F)) {
				t.Errorf("%s: %v: got %v; want %v", query, want[i].Metric, g[j], w[j])
				return
			}
		}
	}
}

// numbers has, of a histogram, what gates read: count, sum, and the count above a bound.
func numbers(s promql.Series) []promql.FPoint {
	out := s.Floats
	for _, p := range s.Histograms {
		var slow float64
		for it := p.H.PositiveBucketIterator(); it.Next(); {
			if it.At().Lower > 0.088 {
				slow += it.At().Count
			}
		}
		out = append(out, promql.FPoint{T: p.T, F: p.H.Count}, promql.FPoint{T: p.T, F: p.H.Sum}, promql.FPoint{T: p.T, F: slow})
	}
	return out
}

func (r *rig) expect(t *testing.T, call string, status int, text string) {
	t.Helper()
	w := httptest.NewRecorder()
	r.store.Handler("/api").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/"+call, nil))
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%.100s: got %d %.400s; want %d with %s", call, w.Code, w.Body, status, text)
	}
}

func TestEngineBehindOrHanging(t *testing.T) {
	r := newRig(t, false, 0)
	ask := func(query string, ago time.Duration) error {
		_, err := r.store.Query(t.Context(), query, time.Now().Add(-ago))
		return err
	}
	r.behind = r.now.Add(-10 * time.Minute)
	if now, earlier := ask("c_total", 0), ask("c_total", time.Hour); !errors.Is(now, metrics.ErrIncomplete) || earlier != nil {
		t.Errorf("with a backlog: got %v for now and %v for before it; want only the first to fail", now, earlier)
	}
	r.behind = time.Time{}

	r.client.Timeout = 300 * time.Millisecond
	r.engine.Fault.Store(remotetest.Hang)
	r.expect(t, "query?query=c_total", http.StatusServiceUnavailable, "timed out after 300ms")
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { r.Run(t.Context()) })
	testkit.WaitFor(t, "the engine counts as away", func() bool { return !r.Status().AwaySince.IsZero() })
	calls := r.client.calls.Get()
	if err := ask("c_total", 0); !errors.Is(err, ErrUnavailable) || r.client.calls.Get() != calls {
		t.Errorf("got %v; want a failure without a call", err)
	}
	if err := ask("rate(binnacle_forward_retries_total[5m])", 0); err != nil {
		t.Errorf("the manager's own metrics need the engine: %v", err)
	}
	r.engine.Fault.Store(0)
	testkit.WaitFor(t, "it answers again", func() error { return ask("c_total", 0) })
}

func TestCoverage(t *testing.T) {
	path, oldest := filepath.Join(t.TempDir(), "remote.json"), time.Now().Add(-time.Hour)
	open := func(keeps bool) coverage { return openCoverage(path, keeps, oldest, testkit.Log(t)) }
	if err := os.WriteFile(path, []byte("{garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := open(true)
	if again := open(true); !again.Local.Equal(oldest) || !again.Remote.Equal(first.Remote) {
		t.Errorf("after a restart: got %v; want %v", again, first)
	}
	open(false)
	if c := open(true); c.Local.Before(first.Remote) {
		t.Errorf("after a time without a window: got %v; want the local store to begin anew", c)
	}
}

func FuzzDecodeResult(f *testing.F) {
	for _, data := range []string{
		`"scalar","result":[1,"NaN"]`, `"scalar","result":[1]`, `"matrix","result":null`, `"vector","result":[{"value":[1,2,3]}]`,
		`"matrix","result":[{"metric":{"le":"1"},"values":[[1.5,"2"]]},{"metric":{"le":"+Inf"},"values":[[1.5,"3"]]}]`,
		`"vector","result":[{"histogram":[1,{"count":"3","sum":"1","buckets":[[1,"-2","-1","1"],[3,"0","0","1"],null,[0,"4","8","1"]]}]}]`,
	} {
		f.Add([]byte(`{"status":"success","data":{"resultType":` + data + `}}`))
	}
	f.Fuzz(func(_ *testing.T, body []byte) {
		v, _, err := decodeResult(body)
		if _, scalar := v.(promql.Scalar); err == nil && !scalar {
			_, _ = v.String(), assemble(v).String() // walks all buckets
		}
	})
}
