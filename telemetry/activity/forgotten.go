package activity

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Readmissions knows the nodes that were forgotten while they ran, and came back.
type Readmissions interface {
	// ReadmittedAt returns when such a node got its new ID, or the zero time.
	ReadmittedAt(binnacle.NodeID) time.Time
}

// countedBefore reports whether the first point of a process repeats what its node has
// reported under an earlier ID.
func (a *Aggregator) countedBefore(p *point) bool {
	if a.o.Readmissions == nil || !a.in.sender.managed {
		return false
	}
	at := a.o.Readmissions.ReadmittedAt(a.in.sender.id)
	return !at.IsZero() && p.start < at.UnixNano()
}

// dropForgottenLocked frees the roll-ups of forgotten nodes. Each stays until the store
// has its last increase and its stale marker.
func (a *Aggregator) dropForgottenLocked(at time.Time) {
	// A node that sends again has targets that point to its roll-ups.
	maps.DeleteFunc(a.forgotten, func(id binnacle.NodeID, _ bool) bool { return a.senders[id] != nil })
	if len(a.forgotten) == 0 {
		return
	}
	waiting := map[binnacle.NodeID]bool{}
	for id, r := range a.rollups {
		switch {
		case !a.forgotten[id.node]:
		case a.o.Rollups == nil || r.finished(at):
			delete(a.rollups, id)
		default:
			waiting[id.node] = true
		}
	}
	a.forgotten = waiting
	a.flows = slices.DeleteFunc(a.flows, func(r *rollup) bool { return a.rollups[r.id] != r })
}

// finished reports whether nothing remains to be written of a series.
func (r *rollup) finished(at time.Time) bool {
	if r.flow != nil && len(r.flow.parts) > 0 {
		return false
	}
	return (r.ended || r.cum.count == 0 && r.wrote == 0) && !r.dirty && r.floor == nil && at.UnixNano()-r.fed > r.life
}
