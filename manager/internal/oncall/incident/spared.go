package incident

import (
	"cmp"
	"context"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// sparedOtherNodes reports whether the store shows that late harm was confined to the nodes of its finding. The
// detector keeps the reports of the others only for some minutes, and not across a restart.
func (w *Watcher) sparedOtherNodes(ctx context.Context, f *harm.Finding) (bool, error) {
	if w.o.Traffic == nil || !f.IsLate || f.Place.Node != "" || f.Place.Revision != 0 || len(f.Nodes) == 0 {
		return false, nil
	}
	scope := failures.Scope{Group: f.Place.Group, HasDurations: f.Symptom.Class == harm.Slow}
	edges := []time.Time{f.Beginning.Since.Truncate(tally.Step), f.Until.Truncate(tally.Step).Add(tally.Step)}
	all, err := scope.Read(ctx, w.reader(), edges)
	if err != nil {
		return false, err
	}
	for _, h := range f.Nodes {
		scope.Nodes = append(scope.Nodes, h.Node)
	}
	onNodes, err := scope.Read(ctx, w.reader(), edges)
	if err != nil {
		return false, err
	}
	named := ratioOf(f, onNodes[0].Traffic)
	return named.Spares(ratioOf(f, all[0].Traffic).Minus(named)), nil
}

// ratioOf returns the requests at the endpoints of a finding, and those that have its symptom.
func ratioOf(f *harm.Finding, t failures.Traffic) (r harm.Ratio) {
	for _, h := range f.Endpoints {
		c := cmp.Or(t[h.Endpoint()], new(failures.Counts))
		r = r.Plus(harm.Ratio{Requests: c.All, Harmed: c.Slower(f.Limits[h.Subject])})
		for _, cell := range c.Harmed {
			if f.Symptom.Matches(cell.Status, cell.Reason) {
				r.Harmed += cell.N
			}
		}
	}
	return r
}

func (w *Watcher) reader() tally.Reader { return tally.Reader{Metrics: w.o.Traffic} }
