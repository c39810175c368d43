package activity

import (
	"maps"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := open(t, Options{})
		busy, idle := newFakeNode("busy"), newFakeNode("idle")
		type rates = map[binnacle.NodeID]float64
		expect := func(when string, want rates) {
			t.Helper()
			got := a.Demand(Endpoint{"shop", "GET", "/a"}, []binnacle.NodeID{"busy", "idle", "mute"})
			if (got == nil) != (want == nil) || !maps.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 1e-6 }) {
				t.Fatalf("%s: got %v; want %v", when, got, want)
			}
		}
		interval := func(statuses map[int]int) {
			for status, n := range statuses {
				busy.serve("/a", status, n, 0.01)
			}
			busy.serve("/other", 200, 70, 0.01)
			time.Sleep(10 * time.Second)
			for _, n := range []*fakeNode{busy, idle} {
				feed(t, a, managed(n.id, "shop", 1), n.export(time.Now()))
			}
		}
		expect("at first", nil)
		interval(map[int]int{200: 100})
		expect("before every node can have exported", nil)
		interval(map[int]int{200: 100, 503: 200, 401: 500, 429: 500})
		expect("with refused and rejected requests", rates{"busy": 30, "idle": 0})

		busy.observe(binnacle.MetricClientDuration, map[string]any{
			"http.request.method": "GET", "http.route": "/a", "server.address": "b", "http.response.status_code": 401,
		}, slices.Repeat([]float64{0.01}, 40)...)
		interval(map[int]int{401: 100})
		expect("with the backend's own rejections", rates{"busy": 4, "idle": 0})

		interval(nil)
		expect("one interval after the traffic has left", rates{"busy": 1, "idle": 0})
		for range 7 {
			interval(nil)
		}
		expect("long after", rates{"busy": 0, "idle": 0})
		for range 2 {
			interval(map[int]int{200: 2})
			interval(nil)
		}
		expect("with rare requests", rates{"busy": 4.0 / 80, "idle": 0})

		testkit.Step(demandSilence + time.Second)
		expect("without exports", rates{})
		a.sweep(time.Now().Add(2 * demandKept))
		if len(a.demands.endpoints)+len(a.demands.exported) > 0 {
			t.Errorf("still measured: %+v", a.demands)
		}
	})
}

func TestDemandOfTheCatchAllHasAllMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, n := open(t, Options{}), newFakeNode("n")
		demand := func() float64 { return a.Demand(Endpoint{"shop", "POST", "/__catchall"}, []binnacle.NodeID{"n"})["n"] }
		demand()
		for range 2 {
			n.serve("/__catchall", 200, 50, 0.01) // by GET
			testkit.Step(10 * time.Second)
			feed(t, a, managed("n", "shop", 1), n.export(time.Now()))
		}
		if got := demand(); got != 5 {
			t.Errorf("got %g requests a second; want 5", got)
		}
	})
}
