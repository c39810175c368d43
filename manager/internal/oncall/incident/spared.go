package incident

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// sparedOtherNodes reports whether the store shows that late harm was confined to the nodes of its finding. The
// judge keeps the reports of the others only for some minutes, and not across a restart.
func (w *Watcher) sparedOtherNodes(ctx context.Context, f *finding) (bool, error) {
	if w.o.Traffic == nil || !f.isLate || f.Place.Node != "" || f.Place.Revision != 0 || len(f.nodes) == 0 {
		return false, nil
	}
	q := question{scopes: []scope{scopeOf(f)}, endpoints: f.limits, since: f.beginning.since, until: f.until}
	query := q.query()
	query.By |= tally.ByNode
	query.Since, query.Until = q.steps()
	t, err := w.reader().Read(ctx, query)
	if err != nil {
		return false, err
	}
	var named, others ratio
	for k, row := range t.Rows {
		sum := &others
		if slices.ContainsFunc(f.nodes, func(h hit) bool { return h.Node == k.Node }) {
			sum = &named
		}
		*sum = sum.plus(q.ratioOf(k, row))
	}
	return named.spares(others), nil
}

// spares reports whether the harm of some nodes has plainly spared the others.
func (r ratio) spares(others ratio) bool {
	// Nodes are spared if their share is this many times lower.
	const sparedRatio = 10

	return others.share() <= r.share()/sparedRatio && r.differs(others) >= alarmEvidence
}
