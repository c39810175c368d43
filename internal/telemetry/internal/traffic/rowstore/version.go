package rowstore

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
)

// This file tells a cache of answers what has changed in the store.

// A Version is the state of the store at one moment.
type Version struct {
	writes changes.Version
	epoch  epoch
}

// An epoch has what expiry, repairs and cutovers change. Each of them can alter rows of any age.
type epoch struct {
	kept              [numKept]int64
	damaged, switched int64
	cutover           Cutover
}

func (db *DB) epochLocked() epoch {
	e := epoch{kept: db.meta.kept, damaged: db.meta.damaged, switched: db.meta.switched()}
	if n := len(db.cutovers); n > 0 {
		e.cutover = db.cutovers[n-1]
	}
	return e
}

// Version returns the present version.
func (db *DB) Version() Version {
	db.mu.Lock()
	defer db.mu.Unlock()
	return Version{db.changes.Version(), db.epochLocked()}
}

// ChangedSince returns a time before which no row has changed after v. That may be changes.None or changes.All.
func (db *DB) ChangedSince(v Version) int64 {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.epochLocked() != v.epoch {
		return changes.All
	}
	return db.changes.Since(v.writes)
}

// WatchChanges implements tally.History.
func (db *DB) WatchChanges() func() (time.Time, bool) {
	var seen *Version
	return func() (time.Time, bool) {
		present := db.Version() // It is read first, so that no change falls between two calls.
		since := changes.All
		if seen != nil {
			since = db.ChangedSince(*seen)
		}
		seen = &present
		if since == changes.None {
			return time.Time{}, false
		}
		return time.UnixMilli(max(since, 0)), true
	}
}

// NoteHistoryChanged says that rows of any age may now read differently, so that no earlier answer is
// used again. The caller may hold db.mu. If it does not, readers must already see the change.
func (db *DB) NoteHistoryChanged() { db.changes.Add(changes.All) }

// Expired returns the times before which samples and counts have expired. Each is math.MinInt64 until the store
// is old enough to have lost any.
func (db *DB) Expired() (samples, counts int64) {
	m := db.currentMeta()
	samples, counts = math.MinInt64, math.MinInt64
	if m.resolution(m.created) != traffic.Step {
		samples = m.kept[detailKept]
	}
	if m.created < m.kept[daysKept] {
		counts = m.kept[daysKept]
	}
	return samples, counts
}
