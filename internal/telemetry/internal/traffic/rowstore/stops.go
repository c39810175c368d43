package rowstore

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// A stock KrakenD sends no final export, so the requests after its last one are lost whenever it stops. An
// agent waits for a further export before it stops the one that it supervises.

// shortestRestart is the least time in milliseconds from the last request of a process to the start of the next.
const shortestRestart = 50

func (p *process) losesLastRequests() bool { return p.isKrakenD() && p.isGatewayWithoutSpool() }

func (p *process) expectedInterval() int64 { return p.ExpectedWithin() * 2 / 3 }

// noteStop notes the time in which the run before a restart may have served requests after its last export.
func (w *Writer) noteStop() {
	p := w.p
	l := loss{from: w.state.Arrival.Previous, to: w.restart.at, group: p.Group, node: p.Node}
	// Deltas show no restart, but they do show a time that none of them covers.
	showsUncovered := w.hasDeltas() && !p.splits() && !w.hasUnknownStart() && l.from >= p.First
	if showsUncovered && (p.losesLastRequests() || w.db.missedExportsOf(p, l.from, w.Start)) {
		l.to = w.Start
	}
	// A KrakenD that restarts right after an export has sent that by chance, and may have served more.
	hasRestarted := p.losesLastRequests() && !w.hasDeltas() && l.to-l.from >= shortestRestart
	hadFinalExport := l.to-l.from < increases.ExportSkew && !hasRestarted
	switch {
	case l.from == 0, hadFinalExport, !p.isGatewayWithoutSpool():
		return
	case p.refused > l.from:
		l.cause = api.GapRefused
	case w.db.missedExportsOf(p, l.from, l.to):
		l.cause = api.GapMissing
	case p.losesLastRequests():
		l.cause = api.GapStopped
	default:
		return
	}
	if l.cause != api.GapRefused {
		l.to = min(l.to, w.db.unheardUntil(p, l.from)+w.formerInterval)
	}
	w.db.losses.add(l)
}

// stopsLocked returns that time of each gateway that has not returned. It follows from the stored processes,
// so replicas that come and go take none of maxLosses.
func (db *DB) stopsLocked(now int64) (all []loss) {
	youngest := map[binnacle.Group]int64{}
	for p := range db.awake {
		if p.isGatewayWithoutSpool() {
			youngest[p.Group] = max(youngest[p.Group], db.presentSinceLocked(p))
		}
	}
	for _, p := range db.senders {
		if !p.losesLastRequests() || p.refused > p.Newest {
			continue
		}
		silentSince := db.unheardUntil(p, p.Newest)
		if now-silentSince <= p.ExpectedWithin() {
			continue
		}
		l := loss{p.Newest, silentSince + p.expectedInterval(), api.GapStopped, p.Group, p.Node}
		// A gateway that nothing has replaced may only be cut off.
		isReplaced := tally.Replaces(time.UnixMilli(youngest[p.Group]), time.UnixMilli(db.presentSinceLocked(p)), time.UnixMilli(p.Newest))
		if !isReplaced && now-silentSince <= tally.MaxDelay.Milliseconds() {
			l.to = now
		}
		all = append(all, l)
	}
	return all
}

// presentSinceLocked returns the first export of a gateway, or the one with which its name returned after an absence.
// Deploys can alternate between two addresses.
func (db *DB) presentSinceLocked(p *process) int64 {
	n := db.nodes[p.Node]
	if n == nil {
		return p.First
	}
	for i := len(n.runs) - 1; i > 0; i-- {
		before := n.runs[i-1]
		lateAfter := tally.LateAfter(time.Duration(before.interval)*time.Millisecond, false)
		if n.runs[i].first-before.newest > lateAfter.Milliseconds() {
			return max(p.First, n.runs[i].first)
		}
	}
	return p.First
}
