package rowstore

import (
	"slices"
	"sort"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file records the times in which the store took no exports, because it was closed, its process was suspended
// or its disk was full.
// presence.go finds them, and missing.go says which requests they have cost.

// An absence is such a time (from, to].
type absence struct {
	from, to int64
	// serial is that of the last export before it.
	serial uint64
	// settled says that the gateways which have not returned from it have their losses.
	settled bool
}

const (
	// longAbsence is the length beyond which the requests of an absence are marked as estimated.
	longAbsence = int64(tally.LongAbsence / time.Millisecond)
	// maxAbsences is room for a restart in each ten hours of 400 days. Beyond it, short ones go first.
	maxAbsences = 1024
)

func (a absence) isLong() bool { return a.to-a.from > longAbsence }

// absences has them in order and without overlaps.
type absences struct {
	all     []absence
	changed bool // since they were stored
}

// add appends an absence. It extends the last one instead if that has just ended, and nothing was stored since.
func (as *absences) add(a absence) {
	// A clock that has been set back leaves times that have not come yet.
	as.all = slices.DeleteFunc(as.all, func(old absence) bool { return old.from >= a.to })
	as.changed = true
	if n := len(as.all); n > 0 {
		last := &as.all[n-1]
		if last.serial == a.serial && a.from-last.to <= shortestSilence {
			last.to = a.to
			last.settled = false
			return
		}
		a.from = max(a.from, last.to)
	}
	if a.from >= a.to {
		return
	}
	if len(as.all) >= maxAbsences {
		i := max(slices.IndexFunc(as.all, func(old absence) bool { return old.settled && !old.isLong() }), 0)
		as.all = slices.Delete(as.all, i, i+1)
	}
	as.all = append(as.all, a)
}

// endingAfter returns the absences that end after a time.
func (as *absences) endingAfter(at int64) []absence {
	return as.all[sort.Search(len(as.all), func(i int) bool { return as.all[i].to > at }):]
}

// around returns the absence that has a time.
func (as *absences) around(at int64) (absence, bool) {
	later := as.endingAfter(at)
	if len(later) == 0 || later[0].from > at {
		return absence{}, false
	}
	return later[0], true
}

// interrupting returns the absence in which p owed the export after one of time last. It includes the absences that
// follow too soon for an export in between.
func (as *absences) interrupting(p *process, last int64) (absence, bool) {
	later := as.endingAfter(last)
	if len(later) == 0 {
		return absence{}, false
	}
	a, patience := later[0], p.ExpectedWithin()
	wasDeliveredLate := last > a.from+outage // A clock that is a little ahead does not explain that.
	hadStopped := a.from-max(last, p.refused) >= patience
	if wasDeliveredLate || hadStopped {
		return absence{}, false
	}
	for _, next := range later[1:] {
		if next.from-a.to >= patience {
			break
		}
		a.to = next.to
	}
	return a, true
}

// exclude takes the time up to a moment out of its absence, and reports whether it has one. What comes long before
// that moment stays.
func (as *absences) exclude(at int64) bool {
	a, found := as.around(at)
	if !found {
		return false
	}
	i := len(as.all) - len(as.endingAfter(at))
	as.all[i].from = at
	as.changed = true
	a.to = at
	if a.isLong() && len(as.all) < maxAbsences {
		as.all = slices.Insert(as.all, i, a)
	}
	return true
}

// forgetAfter drops what a clock that was ahead has left of the time after the present.
func (as *absences) forgetAfter(now int64) {
	if len(as.endingAfter(now+maxAhead)) == 0 {
		return
	}
	as.all = as.all[:len(as.all)-len(as.endingAfter(now))]
	as.changed = true
}

// expire forgets the absences that end before a time.
func (as *absences) expire(before int64) {
	kept := as.endingAfter(before)
	as.changed = as.changed || len(kept) < len(as.all)
	as.all = kept
}

// store adds the changes to a batch.
func (as *absences) store(b batch) {
	if !as.changed {
		return
	}
	var out traffic.Encoder
	for _, a := range as.all {
		out.Int(a.from)
		out.Int(a.to)
		out.Uint(a.serial)
		out.Bool(a.settled)
	}
	b.set([]byte{keyAbsences}, out)
	as.changed = false
}

func decodeAbsences(stored []byte) (as absences, _ error) {
	in := traffic.NewDecoder(stored)
	for in.More() && in.Err() == nil {
		as.all = append(as.all, absence{in.Int(), in.Int(), in.Uint(), in.Bool()})
	}
	return as, in.Err()
}

// noteAbsenceLocked records the time from the last commit up to one at which the store takes exports again.
func (db *DB) noteAbsenceLocked(until int64) {
	if m := &db.meta; m.alive != 0 {
		db.absences.add(absence{from: max(m.alive, m.switched()), to: until, serial: m.serial})
	}
}

// NoteStoredByPeer implements tally.Store.
func (db *DB) NoteStoredByPeer(at time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.absences.exclude(at.UnixMilli()) {
		db.excludeUnstoredLocked(at.UnixMilli())
	}
}

// Absences implements tally.History.
func (db *DB) Absences(since, until time.Time) (spans [][2]time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.noticePauseLocked(time.Now().UnixMilli())
	all := absences{all: slices.Clone(db.absences.endingAfter(since.UnixMilli()))}
	if db.ahead.Load() {
		all.add(absence{from: db.meta.alive, to: time.Now().UnixMilli(), serial: db.meta.serial})
	}
	for _, a := range all.all {
		from, to := max(a.from, since.UnixMilli()), min(a.to, until.UnixMilli())
		if from < to {
			spans = append(spans, [2]time.Time{time.UnixMilli(from), time.UnixMilli(to)})
		}
	}
	return spans
}
