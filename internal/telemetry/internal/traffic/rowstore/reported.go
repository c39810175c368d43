package rowstore

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// IncompleteSince returns the time from which the counts of a group lack exports that are due, or
// the zero time. An empty group stands for all.
func (db *DB) IncompleteSince(g binnacle.Group) time.Time {
	return db.IncompleteSinceFunc(func(own binnacle.Group) bool { return g == "" || g == own })
}

// IncompleteSinceFunc is IncompleteSince for the groups that a function selects.
func (db *DB) IncompleteSinceFunc(selects func(binnacle.Group) bool) (since time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.ahead.Load() {
		since = time.UnixMilli(db.aheadSince)
	}
	note := func(from int64) {
		if since.IsZero() || from < since.UnixMilli() {
			since = time.UnixMilli(from)
		}
	}
	now := time.Now().UnixMilli()
	for id, n := range db.nodes {
		if !n.isGateway || !selects(n.group) {
			continue
		}
		if from := db.missingSinceLocked(id, n, now); from != 0 {
			note(from)
		}
	}
	for p := range db.awake {
		if p.isService() || !selects(p.Group) {
			continue
		}
		for _, h := range p.Gaps {
			if h.Open && !h.ForParts {
				note(h.From)
			}
		}
	}
	return since
}

// Reported says how far the selected gateways have reported, as far as more is expected of them. whole
// is the end of the newest step that all cover in full, and shown is where a recent range ends. selects may be nil.
func (db *DB) Reported(selects func(binnacle.Group, binnacle.NodeID) bool) (whole, shown time.Time) {
	wholeUntil := traffic.Floor(time.Now().UnixMilli(), traffic.Step)
	shownUntil := wholeUntil
	db.EachExpected(func(p Progress) {
		if !p.Service && (selects == nil || selects(p.Group, p.Node)) {
			wholeUntil = min(wholeUntil, p.Whole())
			shownUntil = min(shownUntil, p.Shown())
		}
	})
	return time.UnixMilli(wholeUntil), time.UnixMilli(shownUntil)
}

// resumeWithin is the longest that a sender can be expected after the store has opened.
const resumeWithin = increases.MaxInterval * 3 / 2

// Progress says how far a process has reported.
type Progress struct {
	Group binnacle.Group
	Node  binnacle.NodeID
	// Service says that the process is no gateway.
	Service bool
	// Until is the time up to which its exports have arrived.
	Until int64
	// Newcomer says that it is no node and has exported once, so it may never do so again.
	Newcomer bool
}

// Whole returns the end of the last step that the exports cover in full.
func (p Progress) Whole() int64 { return traffic.Floor(p.Until, traffic.Step) }

// Shown returns where a recent range ends for the process. A newcomer's export is shown in full.
func (p Progress) Shown() int64 {
	if p.Newcomer {
		return traffic.StartOf(p.Until, traffic.Step) + traffic.Step
	}
	return p.Whole()
}

func (p *process) progress(until int64) Progress {
	return Progress{Group: p.Group, Node: p.Node, Service: p.isService(), Until: until, Newcomer: !p.Managed && !p.HasInterval()}
}

// countedUntil returns the time of the newest export that does not wait for its parts.
func (p *process) countedUntil() int64 {
	if i := slices.IndexFunc(p.Gaps, func(g increases.Gap) bool { return g.ForParts }); i >= 0 {
		return p.Gaps[i].From
	}
	return p.Newest
}

// isExpected reports whether the next export of p, which must be awake, is not overdue.
func (p *process) isExpected(now int64) bool {
	silence := now - min(p.heard, p.Newest+outage) // Its clock may be a little behind.
	return silence < p.ExpectedWithin()
}

// Unexpected implements tally.Store.
func (db *DB) Unexpected() uint64 {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.unexpected
}

// EachExpected calls f with each process whose next export is not overdue.
// f must not call db.
func (db *DB) EachExpected(f func(Progress)) {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	for p := range db.awake {
		if p.isExpected(now) {
			f(p.progress(p.countedUntil()))
		}
	}

	// After a short restart, the store also expects the processes that were running when it closed.
	if now-db.opened > resumeWithin || db.opened-db.closed > increases.MaxInterval {
		return
	}
	for _, p := range db.senders {
		until := p.WholeUntil(p.Newest)
		wasRunning := db.closed-max(until, p.refused) < p.ExpectedWithin()
		if wasRunning && until < db.opened && now-db.opened <= p.ExpectedWithin() {
			f(p.progress(until))
		}
	}
}
