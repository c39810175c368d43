package metrics

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
)

func TestForgetNodeKeepsItsSeries(t *testing.T) {
	s := openStore(t)
	for _, id := range []binnacle.NodeID{"n-1", "n-2"} {
		md, ms := gateway(string(id))
		gauge(ms, "open", now.Add(-time.Second), 1)
		write(t, s, binnacle.Origin{Managed: true, Node: id}, md)
	}
	s.ForgetNode("n-1")
	if got := s.cache.resources.Load(); got != 1 {
		t.Errorf("%d resources are cached; want 1", got)
	}
	if got := query(t, s, "open", now); len(got) != 2 {
		t.Errorf("got %v; want the series of both nodes", got)
	}
}

func TestReadmittedNodeDoesNotStartAtZero(t *testing.T) {
	s := openStore(t, func(o *Options) {
		o.ReadmittedAt = func(id binnacle.NodeID) time.Time { return map[binnacle.NodeID]time.Time{"n-back": now}[id] }
	})
	for id, want := range map[binnacle.NodeID]int{"n-new": 1, "n-back": 0} {
		md, ms := gateway(string(id))
		counter(ms, "calls", now.Add(-10*time.Minute), now, 1000)
		write(t, s, binnacle.Origin{Managed: true, Node: id}, md)
		if got := query(t, s, `increase(calls_total{instance="`+string(id)+`"}[1h])`, now); len(got) != want {
			t.Errorf("%s: got the increases %v; want %d", id, got, want)
		}
	}
}
