package activity

import (
	"math"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// FuzzWriteMetrics feeds whatever decodes, twice. Nothing may panic, and no
// window may hold more requests than its total.
func FuzzWriteMetrics(f *testing.F) {
	var enc pmetric.ProtoMarshaler
	now := time.Now()
	for _, form := range []string{"exp", "explicit", "krakend", "delta"} {
		n := newFakeNode("n1")
		n.form = form
		n.start = now.Add(-5 * time.Second)
		n.serve("/users/{id}", 200, 3, 0.01)
		n.call("b", 81, 503, 2, 0.2)
		first, err := enc.MarshalMetrics(n.export(now))
		if err != nil {
			f.Fatal(err)
		}
		n.serve("/users/{id}", 200, 3, 0.02)
		second, err := enc.MarshalMetrics(n.export(now.Add(10 * time.Second)))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(first, second)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a := open(t, Options{MaxStreamsPerSender: 1000, MaxKeys: 1000})
		a.in.now = func() time.Time { return now.Add(10 * time.Second) }
		var dec pmetric.ProtoUnmarshaler
		for _, b := range [][]byte{first, second, first} {
			md, err := dec.UnmarshalMetrics(b)
			if err != nil {
				continue
			}
			feed(t, a, managed("n1", "default", 1), md)
		}
		for _, id := range []keyID{{kind: kindCluster}, {kind: kindNode, node: "n1"}} {
			k := a.keys.get(id)
			if k == nil {
				continue
			}
			act := new(row).fill(k, new(k.slots.sumOf(window{0, math.MaxInt64}, new(dense))), time.Hour, 3600)
			if act != nil && act.Requests > act.RequestsTotal {
				t.Fatalf("%+v: %d requests in the last hour of %d in total", id, act.Requests, act.RequestsTotal)
			}
		}
	})
}

func TestPlaces(t *testing.T) {
	for in, want := range map[string]string{"GET": "GET", "": "", "PROPFIND": "_OTHER", "get": "_OTHER"} {
		if got := tally.Method(in); got != want {
			t.Errorf("tally.Method(%q): got %q; want %q", in, got, want)
		}
	}
}

// krakend-otel names port 80 whatever it is, under the newer names as well.
func TestPortOfKrakend(t *testing.T) {
	md := pmetric.NewMetrics()
	m := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	p := m.SetEmptyHistogram().DataPoints().AppendEmpty()
	p.Attributes().PutStr("server.address", "10.0.0.7")
	p.Attributes().PutInt("server.port", 80)
	got, err := wire.FromPdata(md)
	if err != nil {
		t.Fatal(err)
	}
	attrs := got.Resources[0].Metrics[0].Points[0].Key
	how, _ := meaning.Of("http.client.request.duration", "s")
	for scope, want := range map[string]int{"io.krakend.krakend-otel": 0, "io.opentelemetry.http": 80} {
		if _, got := how.By(scope).Host(attrs); got != want {
			t.Errorf("port of a backend by %s: got %d; want %d", scope, got, want)
		}
	}
}

func TestMilliseconds(t *testing.T) {
	now := time.Now()
	a := open(t, Options{})
	a.in.now = func() time.Time { return now }
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", "old")
	m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("http.server.duration")
	m.SetUnit("ms")
	h := m.SetEmptyExponentialHistogram()
	h.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	s := &fakeStream{attrs: map[string]any{"http.method": "GET", "http.status_code": 200, "http.route": "/a"}, values: []float64{10, 10, 10}}
	exponentialPoint(h.DataPoints().AppendEmpty(), s, now.Add(-time.Second), now, 5)
	feed(t, a, managed("n1", "default", 1), md)
	k := a.keys.get(keyID{kind: kindEndpoint, group: "default", method: "GET", route: "/a"})
	if k == nil {
		t.Fatal("no endpoint")
	}
	act := k.activity()
	if act.Requests != 3 || act.Latency.P50 < 0.009 || act.Latency.P50 > 0.011 {
		t.Errorf("got %+v, %+v; want 3 requests of 10 ms", act, act.Latency)
	}
}
