package rowstore

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file follows when the process runs, so that an absence has all other time and no more.

// shortestPause is the time without a pulse that shows a suspended process.
const shortestPause = traffic.Step

// pulse notes each second that the process runs, until ctx ends.
func (db *DB) pulse(ctx context.Context) {
	db.pulseOnce()
	for sleep.ToTick(ctx, time.Second) == nil {
		db.pulseOnce()
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.pulsed = 0
}

func (db *DB) pulseOnce() {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	db.noticePauseLocked(now)
	db.pulsed = now
}

// noticePauseLocked records the time in which the process was suspended. The exports that have waited for it can come
// before the next pulse. The time of day is compared, because the monotonic clock stands still while a machine sleeps.
func (db *DB) noticePauseLocked(now int64) {
	if db.pulsed == 0 || now-db.pulsed <= shortestPause {
		return
	}
	if !db.ahead.Load() { // Otherwise an absence is under way.
		db.absences.add(absence{from: db.pulsed, to: now, serial: db.meta.serial})
	}
	db.pulsed = now
}

// stayAlive stores that the process runs, if no export has just done so.
func (db *DB) stayAlive(now int64) error {
	// Until then, a refused export may come again, and end the absence by itself.
	const retriesWithin = traffic.Minute

	db.mu.Lock()
	db.noticePauseLocked(now)
	isIdle := now-db.meta.alive >= traffic.Step/2
	hasNoRetry := now-db.lastUnstored > retriesWithin
	db.mu.Unlock()
	switch {
	case db.ahead.Load() && hasNoRetry && !db.o.Full():
		db.broken.Store(true)
		db.repair()
	case db.ahead.Load():
		db.writeFullUntil(now)
	case isIdle && !db.o.Full():
		return db.NoteAlive()
	}
	return nil
}

// fullUntilFile has the last time at which the process ran and refused exports for want of room, as 8 bytes. It is
// overwritten in place, which a full disk allows.
const fullUntilFile = "full-until"

// writeFullUntil ignores errors. After a stop, that time then counts as one in which the process did not run.
func (db *DB) writeFullUntil(at int64) {
	f, err := db.fs.OpenReadWrite(db.fs.PathJoin(db.o.Dir, fullUntilFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.WriteAt(bigEndian.AppendUint64(nil, uint64(at)), 0)
}

// readFullUntil returns 0 if the file cannot be read.
func (db *DB) readFullUntil() int64 {
	f, err := db.fs.Open(db.fs.PathJoin(db.o.Dir, fullUntilFile))
	if err != nil {
		return 0
	}
	defer f.Close()
	var stored [8]byte
	if n, _ := f.ReadAt(stored[:], 0); n < len(stored) {
		return 0
	}
	return int64(bigEndian.Uint64(stored[:]))
}

// unstoredLocked returns the time from the last commit up to one at which the disk was still full.
func (db *DB) unstoredLocked(until int64) loss {
	return loss{from: db.meta.alive, to: until, cause: api.GapUnstored}
}

// noteUnstoredBeforeOpeningLocked notes the time in which the last run could store nothing.
func (db *DB) noteUnstoredBeforeOpeningLocked() {
	until := db.readFullUntil()
	if db.meta.alive != 0 && until <= db.opened {
		db.losses.add(db.unstoredLocked(until))
	}
	if until == 0 {
		db.writeFullUntil(0) // The file gets its block while there is room.
	}
}

// excludeUnstoredLocked takes the time up to a moment out of the gap of a full disk.
func (db *DB) excludeUnstoredLocked(at int64) {
	for id, l := range db.losses.all {
		switch {
		case l.cause != api.GapUnstored || at <= l.from || at > l.to:
		case l.to-at <= shortestSilence:
			db.losses.remove(id)
		default:
			l.from = at
			db.losses.set(id, l)
		}
	}
}
