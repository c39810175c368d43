package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func countsOf(f *Fleet, from, to time.Duration) Counts {
	counts := Counts{}
	for r := range f.Requests() {
		if r.At >= to {
			break
		} else if r.At >= from {
			counts[r.Key()]++
		}
	}
	return counts
}

func TestSeedDecidesEverything(t *testing.T) {
	a, b, other := New(1, Wide), New(1, Wide), New(2, Wide)
	if string(a.Config(0)) != string(b.Config(0)) || !maps.Equal(countsOf(a, 0, time.Minute), countsOf(b, 0, time.Minute)) {
		t.Error("one seed made two fleets")
	}
	if string(a.Config(0)) == string(other.Config(0)) || maps.Equal(countsOf(a, 0, time.Minute), countsOf(other, 0, time.Minute)) {
		t.Error("two seeds made one fleet")
	}
}

func TestDayAndNight(t *testing.T) {
	f := New(1, Size{Nodes: 1, Endpoints: 1, Backends: 1, Callers: 1, Rate: 1})
	day, night := countsOf(f, 5*time.Hour, 7*time.Hour).Total(), countsOf(f, 17*time.Hour, 19*time.Hour).Total()
	if mean := (day + night) / 2; day < 3*night || mean < 7000 || mean > 7400 {
		t.Errorf("got %d requests in two hours of the day, and %d of the night; want four times as many, and a mean of 7,200", day, night)
	}
}

// points is a sink that keeps the newest value of each process's counters and histograms.
type points struct {
	mu       sync.Mutex
	values   map[[2]string]int64 // by process and series
	revision binnacle.Revision
}

func (p *points) sink() otlp.Sink {
	p.values = map[[2]string]int64{}
	return otlp.SinkFuncs{Metrics: func(_ context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
		body, err := m.AppendRequest(nil)
		if err != nil {
			return otlp.Result{}, err
		}
		md, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)
		if err != nil {
			return otlp.Result{}, err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.revision = from.Revision
		for _, rm := range md.ResourceMetrics().All() {
			process, _ := rm.Resource().Attributes().Get(binnacle.AttrProcess)
			for _, sm := range rm.ScopeMetrics().All() {
				for _, m := range sm.Metrics().All() {
					p.add(process.Str(), m)
				}
			}
		}
		return otlp.Result{}, nil
	}}
}

func (p *points) add(process string, m pmetric.Metric) {
	put := func(attrs pcommon.Map, v int64) {
		p.values[[2]string{process, fmt.Sprint(m.Name(), " ", attrs.AsRaw())}] = v
	}
	switch {
	case m.Type() == pmetric.MetricTypeExponentialHistogram && m.Unit() == "s":
		for _, dp := range m.ExponentialHistogram().DataPoints().All() {
			put(dp.Attributes(), int64(dp.Count()))
		}
	case m.Type() == pmetric.MetricTypeSum && strings.HasPrefix(m.Name(), "binnacle.gateway.") && m.Sum().IsMonotonic():
		for _, dp := range m.Sum().DataPoints().All() {
			if strings.HasPrefix(m.Unit(), "{") {
				put(dp.Attributes(), dp.IntValue())
			} else {
				put(dp.Attributes(), 1) // Bytes and seconds differ a little.
			}
		}
	}
}

// sums returns the value of each series, summed over all processes.
func (p *points) sums() map[string]int64 {
	sums := map[string]int64{}
	for key, v := range p.values {
		sums[key[1]] += v
	}
	return sums
}

func TestSimulationExportsItsCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, got := New(1, Small), new(points)
		s, err := f.Simulate(Options{Sink: got.sink(), Traces: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		time.AfterFunc(time.Minute, func() { s.SetOutage(0, true) })
		time.AfterFunc(3*time.Minute, func() { s.SetOutage(0, false) })
		counts, err := s.Run(t.Context(), 5*time.Minute, Changes(5*time.Minute, 1, 2)...)
		if err != nil || !maps.Equal(counts, countsOf(f, 0, 5*time.Minute)) {
			t.Fatalf("Run: got %d requests, %v; want those of Requests", counts.Total(), err)
		}
		requests := 0
		for series, n := range got.sums() {
			if strings.HasPrefix(series, binnacle.MetricServerDuration) {
				requests += int(n)
			}
		}
		if requests != counts.Total() || got.revision != 3 {
			t.Errorf("exported %d requests, the last under revision %d; want %d and 3", requests, got.revision, counts.Total())
		}
	})
}

// A real engine must respond as the fleet expects, and export the same series and counts as a simulated worker.
func TestSimulationMatchesAnEngine(t *testing.T) {
	const length = 2 * time.Second
	f := New(1, Size{Nodes: 1, Endpoints: 60, Backends: 6, Callers: 8, Rate: 400})
	// Rare outcomes must occur too. One endpoint always times out, and no other can, however busy
	// the machine is.
	slow := slices.IndexFunc(f.Endpoints, func(e *Endpoint) bool { return len(e.Backends) == 1 })
	f.Disturb = func(r *Request) bool {
		for i, c := range r.Calls {
			if r.Endpoint == f.Endpoints[slow] {
				r.Calls[i] = Call{Fault: reason.BackendTimeout}
			} else if i == 0 && r.At%40 == 0 || c.Fault == reason.BackendTimeout {
				r.Calls[i] = Call{Status: 503, Bytes: 2}
			}
		}
		return true
	}
	defer f.Serve()()

	real, simulated, n := new(points), new(points), &node{id: f.Nodes[0]}
	receiver := httptest.NewServer(n.takeUsage(nil, otlp.New(otlp.Options{Sink: real.sink()}).HTTPHandler(n.identify)))
	defer receiver.Close()
	measures, err := telemetry.New(telemetry.Options{Endpoint: receiver.URL, Managed: true})
	if err != nil {
		t.Fatal(err)
	}
	e := engine.New(engine.Options{Telemetry: measures})
	defer e.Close(t.Context())
	var config object
	if err := json.Unmarshal(f.Config(0), &config); err != nil {
		t.Fatal(err)
	}
	config["timeout"], config["endpoints"].([]any)[slow].(object)["timeout"] = "1m", Timeout.String()
	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Apply(t.Context(), text, api.RevisionRef{Number: 1}); err != nil {
		t.Fatal(err)
	}
	gateway := httptest.NewServer(e.Handler())
	counts := f.Drive(t.Context(), length, []string{gateway.URL})
	gateway.Close()
	if err := measures.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(counts)), func(k Key) bool { return k.Reason == reason.BackendTimeout }) {
		t.Error("no request has timed out")
	}
	diff(t, "responses", counts, countsOf(f, 0, length))

	synctest.Test(t, func(t *testing.T) {
		s, err := f.Simulate(Options{Sink: simulated.sink()})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if _, err := s.Run(t.Context(), length); err != nil {
			t.Fatal(err)
		}
	})
	diff(t, "simulated series", simulated.sums(), real.sums())
}

func diff[M ~map[K]V, K, V comparable](t *testing.T, what string, got, want M) {
	t.Helper()
	keys := maps.Clone(got)
	maps.Copy(keys, want)
	for k := range keys {
		if got[k] != want[k] {
			t.Errorf("%s: %v: got %v; want %v", what, k, got[k], want[k])
		}
	}
}
