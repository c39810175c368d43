package rollout

import (
	"slices"

	"github.com/binnacle-project/binnacle"
)

// PlanWatch follows the plan of one node. It costs no goroutine and no read of the
// state: 10,000 nodes may be watched together.
type PlanWatch struct {
	planner *planner
	id      binnacle.NodeID
	n       *node
	changed func()
}

// watch implements [Service.WatchPlan].
func (pl *planner) watch(id binnacle.NodeID, g binnacle.Group, changed func()) *PlanWatch {
	pl.register(id, g)
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	w := &PlanWatch{planner: pl, id: id, n: pl.db.nodeLocked(id), changed: changed}
	w.n.watches = append(w.n.watches, w)
	pl.waiters.Inc()
	return w
}

// ETag returns the ETag of the current plan, or ErrForgotten.
func (w *PlanWatch) ETag() (string, error) {
	pl := w.planner
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	if w.n.gone {
		return "", ErrForgotten
	}
	return pl.planLocked(w.id, w.n, w.n.group, pl.db.groupLocked(w.n.group)).etag, nil
}

// Stop ends the watch. Call it only once.
func (w *PlanWatch) Stop() {
	pl := w.planner
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	if i := slices.Index(w.n.watches, w); i >= 0 {
		w.n.watches = slices.Delete(w.n.watches, i, i+1)
	}
	pl.waiters.Dec()
}
