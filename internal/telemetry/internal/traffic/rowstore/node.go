package rowstore

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file says which exports of a sender are missing. Live activity, incidents and the status ask it.

// A node is a sender with all its processes, which share one spool. After an outage its new exports can
// overtake that spool, which leaves a gap for a while:
//
//	exports  x x x x x x x . . . . . . . x x
//	                     ^ filled        ^ gapEnd
//
// It is not stored. Its processes restore what it needs of the time before the store opened.
type node struct {
	managed   bool
	isGateway bool
	group     binnacle.Group

	// These are the times of exports that have arrived since the store opened.
	newest  int64 // the newest
	idle    int64 // the newest without traffic
	counted int64 // the newest with traffic
	// busy is the time of a worker's last export if that had requests. Otherwise it is 0.
	busy int64

	// reached is newest, or else the time of the newest stored export.
	reached        int64
	filled, gapEnd int64
	// stored is reached without the exports that a full disk has refused, and unstored is the newest of those.
	stored, unstored int64

	// shift is the Export.Shift of the newest export. At setBackAt it last grew, by setBackBy.
	shift, setBackAt, setBackBy int64

	// These are times by the manager's clock.
	heard        int64 // an export has arrived
	delayed      int64 // an export has arrived late, in order or not
	progressed   int64 // the gap has opened or shrunk
	longestPause int64 // between two such moments
	due          int64 // the export after busy is overdue

	// interval is the last known interval of its processes. idleExports stands in for the timeline of a
	// process that has had no traffic.
	interval    int64
	idleExports increases.Timeline

	runs []*run // of an unmanaged gateway, the oldest first
}

// maxOverdue is for how long a silent node is expected to deliver its exports later.
const maxOverdue = 15 * traffic.Minute

// keptFor returns how long a silent sender is remembered.
func (n *node) keptFor() int64 {
	if n.managed || n.isGateway {
		return traffic.Day
	}
	return 2 * increases.MaxInterval
}

func (n *node) lateAfter() int64 {
	return tally.LateAfter(time.Duration(n.interval)*time.Millisecond, n.managed).Milliseconds()
}

// dueAfter returns the longest time between two exports of a node that has none missing. Recent ranges wait that long.
func (n *node) dueAfter() int64 { return n.lateAfter() / 2 }

// Heard notes an export that has no traffic.
func (db *DB) Heard(x *Export) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if !x.Managed && db.nodes[x.Node] == nil && len(db.nodes) >= db.maxNames(false) {
		return
	}
	n := db.heardLocked(x)
	n.idle = max(n.idle, x.Time)
	if x.ServiceName == binnacle.ServiceAgent {
		return
	}
	if n.counted == 0 {
		n.idleExports.First = cmp.Or(n.idleExports.First, x.Time)
		n.idleExports.Arrive(x.Time)
		n.idleExports.CloseGaps()
		n.followInterval(&n.idleExports)
	}
	n.noteIdleRun(x)
	db.exportedLocked(n, *x, false)
}

func (n *node) followInterval(t *increases.Timeline) { n.interval = cmp.Or(t.Interval(), n.interval) }

// heardLocked places an export among the others of its sender.
func (db *DB) heardLocked(x *Export) *node {
	n := db.nodes[x.Node]
	if n == nil {
		n = &node{reached: x.Time}
		db.nodes[x.Node] = n
	}
	at, now := x.Time, time.Now().UnixMilli()
	n.followClock(x)
	n.newest = max(n.newest, at)

	at = min(at, now)
	n.reached = min(n.reached, now) // A clock may have been set back.
	// Even one missing export takes long to come over a slow link.
	isOverdue := x.Managed && now-at > traffic.Step
	switch {
	case at-n.reached > n.lateAfter(), isOverdue && at-n.reached > n.dueAfter():
		if !n.hasGap(now) {
			n.filled = n.reached
			n.longestPause = 0
		}
		if isOverdue {
			n.longestPause = max(n.longestPause, now-at)
		}
		n.gapEnd = at
		n.progressed = now
	case n.filled < at && at < n.gapEnd-increases.ExportSkew:
		n.filled = at
		n.longestPause = max(n.longestPause, now-n.progressed)
		n.progressed = now
	}
	if now-at > n.lateAfter() {
		n.delayed = now
	}
	if at >= n.reached {
		n.reached = at
		n.managed = x.Managed
		n.isGateway = !x.Service
		n.group = x.Group
	}
	if !db.ahead.Load() {
		n.stored = n.reached
	} else {
		n.unstored = n.reached
	}
	n.heard = now
	return n
}

// exportedLocked ends an export that is not an agent's, and tells the follower of its sender.
func (db *DB) exportedLocked(n *node, x Export, hasRequests bool) {
	// A worker that has just replaced a busy one will have requests in its next export.
	followsBusyWorker := x.Time-n.busy < traffic.Step/2
	switch {
	case !n.managed || x.Time < n.busy-traffic.Step:
	case hasRequests || followsBusyWorker:
		if hasRequests {
			n.busy = max(n.busy, x.Time)
		}
		n.due = n.heard + n.dueAfter()
	default:
		n.busy = 0
	}
	if db.follower != nil {
		db.follower.Hear(x, hasRequests)
	}
}

// hasGap reports whether exports before the newest are still awaited. Only a node has a spool, and that may be lost.
func (n *node) hasGap(now int64) bool {
	// The end of a spool gets more time on a slow link, where several new exports can take their turns first.
	const turns = 6
	patience := min(max(reorderPatience, turns*n.longestPause), spoolPatience)
	if n.managed && n.gapEnd-n.filled > n.lateAfter() {
		patience = spoolPatience
	}
	return n.gapEnd != 0 && now >= n.progressed && now-n.progressed <= patience
}

// wasCutOffLocked reports whether a node may have been unable to deliver its exports at some time.
func (db *DB) wasCutOffLocked(id binnacle.NodeID, at int64) bool {
	if wasClosed := db.closed != 0 && at < db.opened; wasClosed {
		return true
	}
	n := db.nodes[id]
	return n != nil && n.newest != 0 && (n.newest < at || n.gapEnd >= at)
}

// isInBacklog reports whether an export of time at belongs to a backlog, even if it is recent.
func (n *node) isInBacklog(at, now int64) bool {
	const transit = 2 * traffic.Second

	isInGap := n.hasGap(now) && at < n.gapEnd+traffic.Second
	followsLateExport := now-n.delayed < reorderPatience && now-at > transit
	// The delay of another sender can be a small error of its clock.
	isOverdue := n.managed && now-at > traffic.Step
	return isInGap || isOverdue || followsLateExport || now-at > n.lateAfter()
}

// missingSinceLocked returns the time from which exports of a gateway are due and have not arrived, or 0.
func (db *DB) missingSinceLocked(id binnacle.NodeID, n *node, now int64) int64 {
	limit := n.lateAfter()
	isSilent := now-n.heard > limit
	isBusyAndOverdue := n.busy != 0 && now >= n.due && now < n.due+limit
	switch {
	case n.hasGap(now):
		return n.filled
	case isBusyAndOverdue && db.mayServe(id):
		return min(n.busy, n.reached)
	case !isSilent && (now-n.reached > limit || n.reached < n.unstored):
		return n.reached
	case !isSilent || now-max(n.heard, db.opened) > maxOverdue:
		return 0
	}
	// Only a node can be known to run. Another gateway is expected if it was running when the store closed.
	mayReturn := !n.managed && now-db.opened < limit && db.closed-n.heard < limit
	if mayReturn || (n.managed && db.mayServe(id)) {
		return n.reached
	}
	return 0
}

// restoreNodesLocked adds the gateways of the stored processes.
func (db *DB) restoreNodesLocked() {
	for _, p := range db.senders {
		known := db.nodes[p.Node]
		isRecent := db.closed-p.Newest < traffic.Day
		if p.isAggregate() || p.isService() || p.Node == tally.Others || !isRecent || (known != nil && known.reached > p.Newest) {
			continue
		}
		n := &node{managed: p.Managed, isGateway: true, group: p.Group, reached: p.Newest, interval: p.Interval()}
		n.heard = n.reached
		n.restoreRun(p)
		db.nodes[p.Node] = n
	}
	for _, p := range db.senders {
		if n := db.nodes[p.Node]; n != nil && p.Managed {
			n.restoreGap(p, db.opened)
		}
	}
}

// restoreGap extends the gap of a node over the open ones of a stored process.
func (n *node) restoreGap(p *process, now int64) {
	for _, g := range p.Gaps {
		if g.Open {
			n.filled = min(cmp.Or(n.filled, g.From), g.From)
			n.gapEnd = max(n.gapEnd, g.To)
			n.progressed = now
		}
	}
}

// Expect sets the function that reports whether a silent node may still be serving, and so deliver that time
// later. Without it, none is expected to. It is called with db locked.
func (db *DB) Expect(mayServe func(binnacle.NodeID) bool) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.mayServe = mayServe
}

// Forget stops expecting the exports of a sender.
func (db *DB) Forget(id binnacle.NodeID) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if n := db.nodes[id]; n != nil {
		n.isGateway = false
	}
}

// Interval implements tally.Store.
func (db *DB) Interval(id binnacle.NodeID) time.Duration {
	db.mu.Lock()
	defer db.mu.Unlock()
	if n := db.nodes[id]; n != nil {
		return time.Duration(n.interval) * time.Millisecond
	}
	return 0
}

// Deliveries returns those of the gateways of the last day, in no order.
func (db *DB) Deliveries() []tally.Delivery {
	db.mu.Lock()
	defer db.mu.Unlock()
	spools := db.spoolsLocked()
	all := make([]tally.Delivery, 0, len(db.nodes))
	for id, n := range db.nodes {
		if n.isGateway {
			all = append(all, tally.Delivery{
				Node: id, Group: n.group, Managed: n.managed,
				Newest: time.UnixMilli(n.reached), Heard: time.UnixMilli(n.heard), SpooledSince: spools[id],
				LateAfter: time.Duration(n.lateAfter()) * time.Millisecond,
			})
		}
	}
	return all
}

// spoolsLocked returns Delivery.SpooledSince by node. A node that was stopped has a gap too, but none of its processes has.
func (db *DB) spoolsLocked() map[binnacle.NodeID]time.Time {
	now := time.Now().UnixMilli()
	since := map[binnacle.NodeID]time.Time{}
	for p := range db.awake {
		n := db.nodes[p.Node]
		if n != nil && p.expectsSpool() && n.hasGap(now) && n.gapEnd-n.filled > n.lateAfter() {
			since[p.Node] = time.UnixMilli(n.filled)
		}
	}
	return since
}

// AwaitsSpools reports whether any gateway has exports under way that newer ones have overtaken.
func (db *DB) AwaitsSpools() bool {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	for _, n := range db.nodes {
		if n.isGateway && n.hasGap(now) {
			return true
		}
	}
	return false
}
