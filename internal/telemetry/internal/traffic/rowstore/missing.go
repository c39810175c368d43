package rowstore

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// A process that outlasts an absence makes up for it with its next export. This file finds those that have not.

// minLoss is the shortest time for which lost exports are noted. A gateway that is killed can take the
// requests of one default interval with it, and nobody can know.
const minLoss = traffic.Minute

func (p *process) isGatewayWithoutSpool() bool {
	return !p.Managed && !p.isService() && !p.isAggregate() && p.Node != tally.Others
}

// missedExportsOf reports whether p, whose last export is of one time, was running when an absence began, and
// could not deliver its last export before it ended.
func (db *DB) missedExportsOf(p *process, last, ended int64) bool {
	a, wasRunning := db.absences.interrupting(p, last)
	return wasRunning && ended > a.from && min(ended, a.to)-last > minLoss
}

// unheardUntil returns the time from which the store could have got the export of p after one of time last.
func (db *DB) unheardUntil(p *process, last int64) int64 {
	if a, wasRunning := db.absences.interrupting(p, last); wasRunning {
		return a.to
	}
	return last
}

// isSettledLocked reports whether all absences are settled.
func (db *DB) isSettledLocked() bool {
	return !slices.ContainsFunc(db.absences.all, func(a absence) bool { return !a.settled })
}

// vanishedLocked returns the time that each gateway without a spool lacks if it has not returned from an
// absence that is not settled.
func (db *DB) vanishedLocked(now int64) (all []loss) {
	if db.isSettledLocked() {
		return nil
	}
	for _, p := range db.senders {
		a, wasRunning := db.absences.interrupting(p, p.Newest)
		if !wasRunning || a.settled || !p.isGatewayWithoutSpool() || a.to-p.Newest <= minLoss {
			continue
		}
		isOverdue := now-a.to > p.ExpectedWithin()
		switch {
		case isOverdue:
			all = append(all, loss{p.Newest, a.to, api.GapMissing, p.Group, p.Node})
		case a.to > db.opened: // After a start, missingSinceLocked awaits it.
			all = append(all, loss{p.Newest, a.to, api.GapLate, p.Group, p.Node})
		}
	}
	return all
}

// settleLocked stores the losses of the gateways that have had their time to return.
func (db *DB) settleLocked(now int64) {
	all := db.absences.all
	if db.ahead.Load() || db.isSettledLocked() || now-all[len(all)-1].to <= resumeWithin {
		return
	}
	for _, l := range db.vanishedLocked(now) {
		db.losses.add(l)
	}
	for i := range all {
		all[i].settled = true
	}
	db.absences.changed = true
}

// vanishedNodesLocked returns the long absences from which nodes have not returned. They are never stored as
// losses, because a node can bring its spool at any time.
func (db *DB) vanishedNodesLocked(now int64) (all []loss) {
	if !slices.ContainsFunc(db.absences.all, absence.isLong) {
		return nil
	}
	for _, p := range db.lastWorkersLocked(now + maxAhead) {
		a, wasRunning := db.absences.interrupting(p, p.Newest)
		if wasRunning && a.isLong() && now-a.to > spoolPatience {
			all = append(all, loss{p.Newest, a.to, api.GapMissing, p.Group, p.Node})
		}
	}
	return all
}

// lastWorkersLocked returns the newest worker of each node, among those that have no export after a time.
func (db *DB) lastWorkersLocked(until int64) map[binnacle.NodeID]*process {
	last := map[binnacle.NodeID]*process{}
	for _, p := range db.senders {
		if !p.Managed || p.isAggregate() || p.Node == tally.Others || p.Newest > until {
			continue
		}
		if other := last[p.Node]; other == nil || p.Newest > other.Newest {
			last[p.Node] = p
		}
	}
	return last
}

// noteLostSpoolLocked is for a worker that started in an absence, and whose first exports never came. A spool loses
// its oldest exports first, so the last ones of the worker before it are lost too.
func (db *DB) noteLostSpoolLocked(p *process, start int64) {
	if _, wasAbsent := db.absences.around(start); !wasAbsent {
		return
	}
	before := db.lastWorkersLocked(start + outage)[p.Node]
	if before != nil && db.missedExportsOf(before, before.Newest, start) {
		db.losses.add(loss{before.Newest, start, api.GapMissing, p.Group, p.Node})
	}
}

// neverStoredLocked returns the times of the gateways without a spool that only memory knows, because they
// began on a full disk. noteBeginningLocked takes back those that go on.
func (db *DB) neverStoredLocked() (all []loss) {
	for _, p := range db.senders {
		if p.unstoredSince != 0 && p.isGatewayWithoutSpool() {
			all = append(all, loss{p.unstoredSince, p.Newest, api.GapMissing, p.Group, p.Node})
		}
	}
	return all
}

// noteBeginningLocked notes that a new process counts from a time on. If its first export was due in
// an absence, its sender lacks nothing from then on.
func (db *DB) noteBeginningLocked(p *process, from int64) {
	later := db.absences.endingAfter(from)
	if p.Managed || len(later) == 0 || later[0].from-from > maxFirstInterval {
		return
	}
	for id, l := range db.losses.all {
		isOwn := l.cause == api.GapMissing && l.group == p.Group && l.node == p.Node
		if isOwn && from < l.to && l.to <= later[0].to+increases.ExportSkew {
			db.losses.endAt(id, from)
		}
	}
}

// beganInAbsence reports whether the export is among the first that its process could deliver.
func (w *Writer) beganInAbsence() bool {
	isSinceStart := func(a absence) bool { return a.from <= w.Start }
	return slices.ContainsFunc(w.db.absences.endingAfter(w.Time-maxFirstInterval-1), isSinceStart)
}

// earliestIncrease returns the time before which no request of the export is taken to have ended. A process that is
// silent for longer than checkpointKept is forgotten, unless the store was absent meanwhile.
func (w *Writer) earliestIncrease() int64 {
	earliest := w.Time - checkpointKept
	for _, a := range slices.Backward(w.db.absences.all) {
		if a.to < earliest {
			break
		}
		earliest = min(earliest, a.from-resumeWithin)
	}
	return earliest
}
