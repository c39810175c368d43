package rowstore

import (
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/increases"
)

// A stock KrakenD sends no final export, so the requests after its last one are lost whenever it stops. An
// agent waits for a further export before it stops the one that it supervises.

func (p *process) losesLastRequests() bool { return p.isKrakenD() && p.isGatewayWithoutSpool() }

func (p *process) expectedInterval() int64 { return p.ExpectedWithin() * 2 / 3 }

// stopLoss returns the time in which p may have served requests after its newest export, which is one interval.
func (p *process) stopLoss() loss {
	return loss{p.Newest, p.Newest + p.expectedInterval(), api.GapStopped, p.Group, p.Node}
}

// noteStop notes the time in which the run before a restart may have served requests after its last export.
func (w *Writer) noteStop() {
	p := w.p
	l := loss{from: w.state.Arrival.Previous, to: w.restart.at, group: p.Group, node: p.Node}
	// Deltas show no restart, but they do show a time that none of them covers.
	if p.losesLastRequests() && w.hasDeltas() && !p.splits() && !w.hasUnknownStart() && l.from >= p.First {
		l.to = w.Start
	}
	hadFinalExport := l.to-l.from < increases.ExportSkew
	switch {
	case l.from == 0, hadFinalExport, !p.isGatewayWithoutSpool():
		return
	case p.refused > l.from:
		l.cause = api.GapRefused
	case w.db.missedExportsOf(p, l.from, l.to):
		l.cause = api.GapMissing
		l.to = min(l.to, w.db.opened)
	case p.losesLastRequests():
		l.cause = api.GapStopped
		l.to = min(l.to, l.from+w.formerInterval)
	default:
		return
	}
	w.db.losses.add(l)
}

// stopsLocked returns that time of each gateway that has not returned. It follows from the stored processes,
// so replicas that come and go take none of maxLosses.
func (db *DB) stopsLocked(now int64) (all []loss) {
	for _, p := range db.senders {
		if !p.losesLastRequests() || p.refused > p.Newest {
			continue
		}
		silentSince := p.Newest
		if wasRunning := db.closed-p.Newest < p.ExpectedWithin(); wasRunning {
			silentSince = max(silentSince, db.opened)
		}
		if now-silentSince > p.ExpectedWithin() {
			all = append(all, p.stopLoss())
		}
	}
	return all
}
