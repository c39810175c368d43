package trafficdb

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// IncompleteSince returns the time from which the counts of a group lack exports that are due, or
// the zero time. An empty group stands for all.
func (db *DB) IncompleteSince(g binnacle.Group) (since time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.ahead.Load() {
		since = time.UnixMilli(db.aheadSince)
	}
	for p := range db.awake {
		for _, h := range p.holes {
			if h.open && !p.isService() && (g == "" || g == p.Group) && (since.IsZero() || h.from < since.UnixMilli()) {
				since = time.UnixMilli(h.from)
			}
		}
	}
	return since
}

// Reported returns the end of the newest step that all selected gateways have reported, if they
// export regularly. selects may be nil.
func (db *DB) Reported(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time {
	until := floor(time.Now().UnixMilli(), step)
	db.eachExpected(func(p *process, reported int64) {
		if !p.isService() && (selects == nil || selects(p.Group, p.Node)) {
			until = min(until, reported)
		}
	})
	return time.UnixMilli(until)
}

// resumeWithin is how long after the store's start its senders may take to deliver what it has missed.
const resumeWithin = 15 * second

// eachExpected calls f with each process whose next export is not overdue, and with the end of the
// last step that it has reported.
func (db *DB) eachExpected(f func(p *process, reported int64)) {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	for p := range db.awake {
		// Its clock may be a little behind.
		if patience := p.patience(); now-min(p.heard, p.newest+outage) < patience && (p.Managed || p.before >= p.first) {
			f(p, floor(p.newest, step))
		}
	}
	if now-db.opened > resumeWithin || db.opened-db.closed > longestPause {
		return
	}
	for _, p := range db.senders {
		until := p.newest
		if i := slices.IndexFunc(p.holes, func(h hole) bool { return h.open }); i >= 0 {
			until = p.holes[i].from
		}
		if until < db.opened && db.closed-until < p.patience() && p.before >= p.first {
			f(p, floor(until, step))
		}
	}
}
