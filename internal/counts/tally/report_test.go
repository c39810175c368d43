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
