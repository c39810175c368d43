package rowstore

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/increases"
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
		if p.isService() || (g != "" && g != p.Group) {
			continue
		}
		for _, h := range p.Gaps {
			if h.Open && (since.IsZero() || h.From < since.UnixMilli()) {
				since = time.UnixMilli(h.From)
			}
		}
	}
	return since
}

// Reported returns the end of the newest step that all selected gateways have reported, if they
// export regularly. selects may be nil.
func (db *DB) Reported(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time {
	until := traffic.Floor(time.Now().UnixMilli(), traffic.Step)
	db.EachExpected(func(p Progress) {
		if !p.Service && (selects == nil || selects(p.Group, p.Node)) {
			until = min(until, p.Reported)
		}
	})
	return time.UnixMilli(until)
}

// resumeWithin is the longest that a sender can be expected after the store has opened.
const resumeWithin = increases.MaxInterval * 3 / 2

// Progress says how far a process has reported.
type Progress struct {
	Group binnacle.Group
	Node  binnacle.NodeID
	// Service says that the process is no gateway.
	Service bool
	// Reported is the end of the last step that its exports cover in full.
	Reported int64
}

// EachExpected calls f with each process that exports regularly, and whose next export is not overdue.
// f must not call db.
func (db *DB) EachExpected(f func(Progress)) {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	for p := range db.awake {
		silence := now - min(p.heard, p.Newest+outage) // Its clock may be a little behind.
		if silence < p.ExpectedWithin() && (p.Managed || p.HasInterval()) {
			f(Progress{p.Group, p.Node, p.isService(), traffic.Floor(p.Newest, traffic.Step)})
		}
	}

	// After a short restart, the store also expects the processes that were running when it closed.
	if now-db.opened > resumeWithin || db.opened-db.closed > increases.MaxInterval {
		return
	}
	for _, p := range db.senders {
		until := p.Newest
		if i := slices.IndexFunc(p.Gaps, func(g increases.Gap) bool { return g.Open }); i >= 0 {
			until = p.Gaps[i].From
		}
		wasRunning := db.closed-until < p.Patience() && p.HasInterval()
		if wasRunning && until < db.opened && now-db.opened <= p.Patience() {
			f(Progress{p.Group, p.Node, p.isService(), traffic.Floor(until, traffic.Step)})
		}
	}
}
