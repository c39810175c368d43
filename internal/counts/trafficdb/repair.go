package trafficdb

import (
	"cmp"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
)

// reopenPause is the time between two attempts to open a store that has failed.
const reopenPause = 10 * second

// repair reopens the store if a table is damaged or a write has failed, and reports whether it did.
func (db *DB) repair() bool {
	due := func() bool {
		return !db.volatile() && db.closing.Err() == nil && (db.dir.NeedsRepair() || db.broken.Load() && time.Now().UnixMilli() >= db.nextOpen.Load())
	}
	if !due() {
		return false
	}
	db.life.Lock()
	defer db.life.Unlock()
	if !due() {
		return true // Another caller was faster.
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	err := db.guard(db.reopenLocked)
	db.broken.Store(err != nil)
	if err != nil {
		db.nextOpen.Store(time.Now().UnixMilli() + reopenPause)
		db.o.Log.Error("could not reopen the store of traffic; will retry", "dir", db.o.Dir, "err", err)
	}
	return err == nil
}

// reopenLocked opens and loads the database, and repairs the tables that prevent that.
func (db *DB) reopenLocked() (err error) {
	for {
		if err := db.closePebble(); err != nil {
			db.o.Log.Warn("the store of traffic did not close cleanly before its repair", "err", err)
		}
		db.dir.RepairTables()
		if db.pebble, err = db.dir.Open(); err != nil {
			return err
		}
		if err = db.loadLocked(); err == nil || !db.dir.NeedsRepair() {
			return err
		}
	}
}

// recoverLocked makes the store consistent after any of its keys may have been lost. No serial
// number or recent ID is used again, and all exports that wait are folded.
func (db *DB) recoverLocked() error {
	m, b := &db.meta, db.newBatch()
	m.damaged = time.Now().UnixMilli()
	var d decoder
	shape, process, oldest := uint32(len(db.shapes.byID)-1), uint32(len(db.processes)-1), m.damaged
	inspect := func(key, data []byte) error {
		k, _ := parseBlockKey(key)
		m.serial = max(m.serial, k.serial)
		if k.cube == fresh || k.start > m.damaged-hour {
			for t := range numTiers {
				db.markDirtyLocked(b, period{t, floor(k.start, lengths[t])})
			}
		}
		return d.decode(data, false, func(r *row) {
			shape, process, oldest = max(shape, r.shape), max(process, r.process), min(oldest, r.at)
		})
	}
	for _, keys := range [][2][]byte{
		{firstKey(minutes, full, m.alive-hour), firstKey(minutes, full+1, 0)},
		{firstKey(minutes, fresh, 0), firstKey(minutes, fresh+1, 0)},
	} {
		if err := eachKey(db.pebble, keys[0], keys[1], inspect); err != nil {
			return err
		}
	}
	db.shapes.byID, db.processes = put(db.shapes.byID, shape+1, nil), put(db.processes, process+1, nil)
	if m.created == 0 && oldest < m.damaged {
		m.created, m.elsewhere = oldest, [][2]int64{{0, oldest}}
	}
	db.repaired = false
	if m.created == 0 {
		return b.Close() // Nothing is left, so it begins as a new store.
	}
	return db.commitLocked(b)
}

// salvage copies the newest entry of each key. Blocks of minutes are written once, so only other
// keys take memory. Expiry deletes again what it had deleted.
func salvage(to *pebble.DB, each pebbledir.Entries) error {
	newest := map[string]pebble.SeqNum{}
	err := each(func(key pebble.InternalKey, _ []byte) error {
		if k, ok := parseBlockKey(key.UserKey); key.Kind() != pebble.InternalKeyKindRangeDelete && (!ok || k.tier != minutes || k.cube == fresh) {
			newest[string(key.UserKey)] = max(newest[string(key.UserKey)], key.SeqNum())
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = each(func(key pebble.InternalKey, stored []byte) error {
		if kind := key.Kind(); kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindSetWithDelete || key.SeqNum() < newest[string(key.UserKey)] {
			return nil
		}
		return to.Set(key.UserKey, stored, pebble.NoSync)
	})
	return cmp.Or(err, to.Flush())
}
