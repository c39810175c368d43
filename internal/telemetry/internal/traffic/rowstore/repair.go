package rowstore

import (
	"cmp"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// reopenPause is the time between two attempts to open a store that has failed.
const reopenPause = 10 * traffic.Second

// repair reopens the store if a table is damaged or a write has failed, and reports whether it did.
func (db *DB) repair() bool {
	due := func() bool {
		if db.closing.Err() != nil {
			return false
		}
		hasFailed := db.broken.Load() || db.dir.Err() != nil
		pause := db.nextOpen.Load() - time.Now().UnixMilli()
		mayReopen := hasFailed && (pause <= 0 || pause > reopenPause) // The clock may have been set back.
		return mayReopen || db.dir.NeedsRepair()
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
	neverStored := db.neverStoredLocked()
	if db.ahead.Load() {
		neverStored = append(neverStored, db.unstoredLocked(time.Now().UnixMilli()))
	}
	err := db.guard(db.reopenLocked)
	db.broken.Store(err != nil)
	if err != nil {
		db.nextOpen.Store(time.Now().UnixMilli() + reopenPause)
		db.o.Log.Error("could not reopen the store of traffic; will retry", "dir", db.o.Dir, "err", err)
		return false
	}
	db.noteAbsenceLocked(time.Now().UnixMilli())
	for _, l := range neverStored {
		db.losses.add(l)
	}
	return true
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
// number or recent ID is used again, and all exports that wait are downsampled.
func (db *DB) recoverLocked() error {
	m, b := &db.meta, db.newBatch()
	m.damaged = time.Now().UnixMilli()
	var d blockDecoder
	attrSet := uint32(len(db.attrSets.byID) - 1)
	process := uint32(len(db.processes) - 1)
	oldest := m.damaged
	inspect := func(key, data []byte) error {
		k, _ := parseBlockKey(key)
		m.serial = max(m.serial, k.serial)
		if k.kind == fresh || k.start > m.damaged-traffic.Hour {
			for t := range numTiers {
				db.markDirtyLocked(b, period{t, traffic.Floor(k.start, Lengths[t])})
			}
		}
		return d.decode(data, false, func(r *Row) {
			attrSet = max(attrSet, r.attrSet)
			process = max(process, r.process)
			oldest = min(oldest, r.At)
		})
	}
	for _, keys := range [][2][]byte{
		{firstKey(minutes, full, m.alive-traffic.Hour), firstKey(minutes, full+1, 0)},
		{firstKey(minutes, fresh, 0), firstKey(minutes, fresh+1, 0)},
	} {
		if err := eachKey(db.pebble, keys[0], keys[1], inspect); err != nil {
			return err
		}
	}
	db.attrSets.byID = put(db.attrSets.byID, attrSet+1, nil)
	db.processes = put(db.processes, process+1, nil)
	if m.created == 0 && oldest < m.damaged {
		m.created = oldest
		m.elsewhere = [][2]int64{{0, oldest}}
	}
	db.repaired = false
	db.noteRepairLocked()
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
		k, isBlock := parseBlockKey(key.UserKey)
		isWrittenOnce := isBlock && k.tier == minutes && k.kind != fresh
		if !isWrittenOnce && key.Kind() != pebble.InternalKeyKindRangeDelete {
			newest[string(key.UserKey)] = max(newest[string(key.UserKey)], key.SeqNum())
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = each(func(key pebble.InternalKey, stored []byte) error {
		setsValue := key.Kind() == pebble.InternalKeyKindSet || key.Kind() == pebble.InternalKeyKindSetWithDelete
		if !setsValue || key.SeqNum() < newest[string(key.UserKey)] {
			return nil
		}
		return to.Set(key.UserKey, stored, pebble.NoSync)
	})
	return cmp.Or(err, to.Flush())
}
