package incident

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// sparedOtherNodes reports whether the store shows that late harm was confined to the nodes of its finding. The
// detector keeps the reports of the others only for some minutes, and not across a restart.
func (w *Watcher) sparedOtherNodes(ctx context.Context, f *harm.Finding) (bool, error) {
	if w.o.Traffic == nil || !f.IsLate || f.Place.Node != "" || f.Place.Revision != 0 || len(f.Nodes) == 0 {
		return false, nil
	}
	q := question{scopes: []history.Scope{scopeOf(f)}, endpoints: f.Limits, since: f.Beginning.Since, until: f.Until}
	query := q.query()
	query.By |= tally.ByNode
	query.Since, query.Until = q.steps()
	t, err := w.reader().Read(ctx, query)
	if err != nil {
		return false, err
	}
	var named, others harm.Ratio
	for k, row := range t.Rows {
		sum := &others
		if slices.ContainsFunc(f.Nodes, func(h harm.Hit) bool { return h.Node == k.Node }) {
			sum = &named
		}
		*sum = sum.Plus(q.ratioOf(query.Since, k, row))
	}
	return named.Spares(others), nil
}
