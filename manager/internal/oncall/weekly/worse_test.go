package weekly

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestWorseEndpoints(t *testing.T) {
	row := func(requests, failed, rejected uint64, p95 float64, within api.DurationRange) []api.TrafficRow {
		return []api.TrafficRow{{
			Method: "GET", Route: "/orders", Requests: requests, Latency: &api.Latency{P95: p95, P95Range: within},
			Reasons: []api.ReasonCount{{Reason: api.Reason{Kind: "failed"}, Count: failed}, {Reason: api.Reason{Kind: "rejected"}, Count: rejected}},
		}}
	}
	f := func(now, before []api.TrafficRow, want string) {
		t.Helper()
		all := facts{now: week{endpoints: now}, before: week{endpoints: before}}
		if got := all.worseEndpoints(); !strings.Contains(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	const none = "No endpoint got worse."
	var exact api.DurationRange
	usual := row(10_000, 10, 0, 0.1, exact)
	f(row(10_000, 60, 0, 0.1, exact), usual, "GET /orders, 99.4 % good (99.9 %).")
	f(row(10_000, 21, 0, 0.1, exact), usual, none)
	f(row(100_000, 100, 0, 0.1, exact), usual, none)
	f(row(15_000, 10, 5000, 0.1, exact), usual, none)
	f(row(10_000, 10, 0, 0.2, exact), usual, "GET /orders, p95 200 ms (100 ms).")
	f(row(50, 0, 0, 2, exact), usual, none)
	f(row(10_000, 10, 0, 3.4, api.DurationRange{Min: 2, Max: 3.5}), row(10_000, 10, 0, 2.1, api.DurationRange{Min: 2, Max: 3.5}), none)
	f(usual, nil, "cannot be compared")
}
