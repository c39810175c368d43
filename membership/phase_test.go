package membership

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestANodeHasOnePhase(t *testing.T) {
	drains := func(s *api.Status) { s.Draining = true }
	isNew := func(s *api.Status) {
		s.Draining = true
		s.NotReady = true
		s.Attempted = &api.LedgerEntry{Error: "it lacks DB_HOST"}
	}
	isUnavailable := func(s *api.Status) {
		isNew(s)
		s.Unavailable = "it lacks DB_HOST"
	}
	applied := &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 3}}
	for _, tt := range []struct {
		report func(*api.Status)
		ledger *api.Ledger
		want   string
	}{
		{func(*api.Status) {}, &api.Ledger{}, "alive own_file []"},
		{func(*api.Status) {}, nil, "alive unknown []"},
		{func(*api.Status) {}, &api.Ledger{Drain: true, Applied: applied}, "drain_pending revision []"},
		{drains, &api.Ledger{Drain: true, Applied: applied}, "draining revision []"},
		{drains, &api.Ledger{Applied: applied}, "resuming revision []"},
		{isNew, &api.Ledger{}, "not_ready own_file []"},
		{isUnavailable, &api.Ledger{}, "unavailable nothing []"},
		{isUnavailable, &api.Ledger{Drain: true, Applied: applied}, "unavailable nothing []"},
		{func(s *api.Status) { isUnavailable(s); s.Unsaved = "the disk is full" }, &api.Ledger{}, "unavailable nothing [state_unsaved]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, statetest.Memory(t), nil)
			rec, _ := c.enroll("gw-1")
			c.report(rec.ID, tt.report)
			n, _ := c.reg.Get(rec.ID, time.Now())
			n.Ledger = tt.ledger
			ApplyLedger(&n)
			var shown []string
			for _, cond := range n.Conditions {
				if !cond.Implied {
					shown = append(shown, cond.Kind)
				}
			}
			if got := fmt.Sprintf("%s %s %v", n.Phase, n.Runs, shown); got != tt.want || n.State != api.Alive {
				t.Errorf("got %q in the state %s; want %q, and alive", got, n.State, tt.want)
			}
		})
	}
}

// A manager stores that a node takes no traffic, but not why.
func TestThePhaseOfANodeWithoutAReportIsUnknown(t *testing.T) {
	n := node{signs: Signs{DrainingSince: time.Now()}}
	view := n.view(Verdict{State: api.Alive})
	view.Ledger = &api.Ledger{}
	ApplyLedger(&view)
	if view.Phase != api.NodePhaseUnknown || view.Runs != api.RunsUnknown {
		t.Errorf("got %s, running %s; want both unknown", view.Phase, view.Runs)
	}
}
