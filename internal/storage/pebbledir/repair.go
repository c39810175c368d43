package pebbledir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// corruptions carries reports of corrupt files from Pebble's goroutines to
// RepairTables.
type corruptions chan pebble.DataCorruptionInfo

// report is Pebble's listener, and must not block. If the channel is full, the next
// reader of the file reports it again.
func (c corruptions) report(info pebble.DataCorruptionInfo) {
	select {
	case c <- info:
	default:
	}
}

// drain returns the reports since the last call, by file.
func (c corruptions) drain() map[string]pebble.DataCorruptionInfo {
	files := map[string]pebble.DataCorruptionInfo{}
	for {
		select {
		case info := <-c:
			files[info.Path] = info
		default:
			return files
		}
	}
}

// repairPause is the delay after a failed repair, for example on a full disk. Each
// attempt closes the store for a moment.
const repairPause = time.Minute

// NeedsRepair reports whether a read has found a damaged table, and RepairTables is due.
func (d *Dir) NeedsRepair() bool {
	return len(d.corruptions) > 0 && time.Now().UnixNano() >= d.nextRepair.Load()
}

// RepairTables quarantines and rewrites the tables that were reported corrupt, and returns
// how many it repaired. The database must be closed.
func (d *Dir) RepairTables() (healed int) {
	for path, info := range d.corruptions.drain() {
		aside, err := d.quarantine(path)
		kept := 0
		if err == nil {
			d.reportLostKeys(info)
			kept, err = d.repairTable(path)
		}
		if err != nil {
			d.o.Log.Error("could not move a corrupt file of the store aside; will retry", "file", path, "err", err)
			d.nextRepair.Store(time.Now().Add(repairPause).UnixNano())
			continue
		}
		healed++
		d.reportDamage(path, aside, fmt.Sprintf("the %s in its damaged parts are missing from queries, %d entries are intact", d.o.Content, kept), info.Details)
	}
	return healed
}

// quarantine keeps a copy of a damaged file beside the store and returns its path.
// It returns "" if the file is missing.
func (d *Dir) quarantine(path string) (string, error) {
	folder := filepath.Clean(d.o.Dir) + ".corrupt-files"
	aside := filepath.Join(folder, fmt.Sprintf("%d-%s", d.o.Now().Unix(), filepath.Base(path)))
	if err := d.o.FS.MkdirAll(folder, 0o700); err != nil {
		return "", err
	}
	err := vfs.LinkOrCopy(d.o.FS, path, aside)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return aside, err
}

// reportDamage reports a damaged file of the store.
func (d *Dir) reportDamage(path, aside, lost string, err error) {
	rel, relErr := filepath.Rel(d.o.Dir, path)
	if relErr != nil {
		rel = path
	}
	d.o.Damaged(damage.Report{Store: d.o.Store, File: rel, KeptAt: aside, Lost: lost, Err: err})
}

// CanReopen reports whether the database has had a fatal error, and its folder takes writes again. Until
// then it is better left open, for reading.
func (d *Dir) CanReopen() bool {
	if d.Err() == nil {
		return false
	}
	path := filepath.Join(d.o.Dir, "probe.tmp")
	f, err := d.o.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return false
	}
	_, err = f.Write([]byte{0})
	return errors.Join(err, f.Sync(), f.Close(), d.o.FS.Remove(path)) == nil
}
