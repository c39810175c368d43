package activity

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// TestRollupsInAnEngine writes to a real store and asks PromQL, as gates and dashboards do.
func TestRollupsInAnEngine(t *testing.T) { synctest.Test(t, testRollupsInAnEngine) }

func testRollupsInAnEngine(t *testing.T) {
	store := openStore(t, metrics.Options{})
	o := Options{Dir: t.TempDir(), Rollups: Engine(store)}
	a := open(t, o)
	now := time.Now()
	n1, n2 := newFakeNode("n1"), newFakeNode("n2")
	n2.form = "krakend"
	n1.start, n2.start = now, now
	for range 12 {
		now = <-time.After(10 * time.Second)
		n1.serve("/a", 200, 50, 0.010)
		n2.serve("/a", 200, 30, 0.120)
		n2.serve("/a", 500, 3, 0.120)
		n2.call("b", 80, 503, 3, 0.1)
		for _, n := range []*fakeNode{n1, n2} {
			feed(t, a, managed(n.id, "default", 1), n.export(now))
		}
		a.tick(now, false)
	}
	now = <-time.After(20 * time.Second) // by then all is shown
	a.tick(now, false)
	for _, tc := range []struct {
		expr string
		want float64
	}{
		{`histogram_count(sum(group:http_server_request_duration_seconds))`, 996},
		{`histogram_count(sum(group:http_server_request_duration_seconds{group="default",revision="1",outcome="error"}))`, 36},
		{`histogram_count(sum(node:http_server_request_duration_seconds{instance="n2"}))`, 396},
		{`histogram_count(sum(node_backend:http_client_request_duration_seconds{server_address="b",instance="n2"}))`, 36},
		{`count(group:http_server_request_duration_seconds)`, 2},
	} {
		got, err := store.Query(t.Context(), tc.expr, now)
		if err != nil || len(got) != 1 {
			t.Fatalf("%s: got %v, %v", tc.expr, got, err)
		}
		if got[0].F != tc.want {
			t.Errorf("%s: got %g; want %g", tc.expr, got[0].F, tc.want)
		}
	}
	// The first increase is read in full: the series began with a zero sample.
	got, err := store.Query(t.Context(), `histogram_sum(sum(rate(node:http_server_request_duration_seconds{instance="n1"}[2m:10s]))) / histogram_count(sum(rate(node:http_server_request_duration_seconds{instance="n1"}[2m:10s])))`, now)
	if err != nil || len(got) != 1 || got[0].F < 0.00999 || got[0].F > 0.01001 {
		t.Errorf("mean: got %v, %v; want 0.010: sums are exact", got, err)
	}
	p99, err := store.Query(t.Context(), `histogram_quantile(0.99, sum(rate(group:http_server_request_duration_seconds[2m])))`, now)
	if err != nil || len(p99) != 1 || p99[0].F < 0.11 || p99[0].F > 0.13 {
		t.Errorf("p99: got %v, %v; want some 0.12", p99, err)
	}

	// A new life reads its windows back.
	closeStore(t, a.store)
	b := open(t, o)
	k := b.keys.get(keyID{kind: kindNode, node: "n2"})
	if k == nil {
		t.Fatal("refill: node n2 is not there")
	}
	act := k.activity()
	if act == nil || act.Requests != 396 || act.Errors != 36 || act.RequestsTotal != 396 {
		t.Errorf("refilled: got %+v; want 396 requests, 36 errors", act)
	}
}
