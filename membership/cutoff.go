package membership

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// heardWithin is three times the longest poll at a manager that is cut off.
const heardWithin = 15 * time.Second

func (r *Registry) cutOff() bool { return r.o.CutOff != nil && r.o.CutOff() }

// excused returns v, unless it takes for lost a node that may only have moved to the other
// managers. A manager that is cut off sends its nodes there, so their silence proves nothing.
func (n *node) excused(v Verdict, cutOff bool) Verdict {
	if cutOff && (v.State == api.Down || v.State == api.Unreachable) && n.presentForLeader() {
		v.State, v.Cause = api.Suspect, "this manager is cut off from its group, and the node may poll another one"
	}
	return v
}

// HearsMostNodes reports whether at least half of the nodes that the leader last knew as present
// have just polled this manager, or one that it reaches. If a manager without a quorum hears
// them, they have found no better one.
func (r *Registry) HearsMostNodes() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	present, heard := 0, 0
	for _, n := range r.nodes {
		if n.rec.Revoked.IsZero() && n.signs.LeftAt.IsZero() && n.presentForLeader() {
			present++
			if time.Since(n.contact.polled) < heardWithin {
				heard++
			}
		}
	}
	return 2*heard >= present
}
