package tally

import (
	"maps"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Two backends of one route fail alike, and each export has one incomplete response.
func TestEachFailureIsBlamedOnce(t *testing.T) {
	var r Report
	blamed := map[binnacle.BackendID]float64{}
	export := func() {
		r.Add(FailedRequests, Count{Key{Route: "/home", Status: 200, Reason: reason.Incomplete}, 1})
		for _, id := range [...]binnacle.BackendID{"a:80", "b:80", "other:80"} {
			r.Add(FailedCalls, Count{Key{Backend: id, Reason: reason.Undecodable}, 1})
		}
		r.Explain(Signals(0).With(FailedRequests).With(FailedCalls), func(id binnacle.BackendID, _ string) bool { return id != "other:80" })
		for _, c := range r.Irregular {
			blamed[c.Backend] += c.N
		}
	}
	export()
	if allocations := testing.AllocsPerRun(98, export); allocations > 0 {
		t.Errorf("got %v allocations for each export; want none", allocations)
	}
	if a := blamed["a:80"]; a < 45 || a > 55 || !maps.Equal(blamed, map[binnacle.BackendID]float64{"a:80": a, "b:80": 100 - a}) {
		t.Errorf("got %v; want 100 failures, shared by the route's two backends", blamed)
	}
}

func TestTwoHostsKeepTheirOwnReasons(t *testing.T) {
	var r Report
	hanging := Key{Route: "/a", Backend: "a", Outcome: binnacle.Error}
	r.Add(Responses, Count{Key{Route: "/a", Status: 500, Outcome: binnacle.Error}, 25})
	r.Add(Calls, Count{hanging, 15})
	r.Add(StockTimeouts, Count{hanging, 15})
	r.Add(Calls, Count{Key{Route: "/a", Backend: "b", Outcome: binnacle.Error}, 10})
	r.Explain(0, func(binnacle.BackendID, string) bool { return true })
	got := map[Key]float64{}
	for _, c := range r.Irregular {
		got[Key{Backend: c.Backend, Reason: c.Reason}] += c.N
	}
	want := map[Key]float64{{Backend: "a", Reason: reason.BackendTimeout}: 15, {Backend: "b", Reason: reason.NoResponse}: 10}
	if !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}
