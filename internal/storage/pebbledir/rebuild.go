package pebbledir

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
)

// Open opens the database, repairing any damage that prevents it. It does
// not touch a database of a newer format.
func (d *Dir) Open() (*pebble.DB, error) {
	if err := format.Check(d.o.Store, d.o.Dir, d.o.Version); err != nil {
		return nil, err
	}
	there, err := pebble.Peek(d.o.Dir, d.o.FS)
	if err != nil && strings.Contains(err.Error(), "unknown format major version") {
		return nil, fmt.Errorf("%w: %w. Nothing was changed. Start the newer version again, or move that folder away to start without its data", format.ErrNewer, err)
	}
	if _, err := d.repairLogs(false); err != nil {
		return nil, err
	}
	if err == nil {
		if err := d.checkManifest(there); err != nil {
			return d.rebuild(err)
		}
	}
	db, err := d.openDB()
	if err == nil || errors.Is(err, errInUse) || damage.Environmental(err) {
		return db, err
	}
	if missing, unlisted, _ := d.compareFiles(); missing > 0 && unlisted > 0 {
		return d.rebuild(fmt.Errorf("its manifest is outdated: %w", err))
	}
	// Truncated or missing tables are repaired when they are read; see repair.go.
	if db, err := d.openDB(lenient); err == nil {
		return db, nil
	}
	if n, err := d.repairLogs(true); err != nil {
		return nil, err
	} else if n > 0 {
		if db, err := d.openDB(lenient); err == nil {
			return db, nil
		}
	}
	return d.rebuild(err)
}

// checkManifest returns an error if Pebble's manifest is damaged. Pebble would stop
// reading at the damage, and delete the files listed after it.
func (d *Dir) checkManifest(there *pebble.DBDesc) error {
	if !there.Exists {
		if d.hasFiles() {
			return errors.New("its manifest is missing")
		}
		return nil
	}
	if there.FormatMajorVersion < pebble.FormatMinSupported {
		return errors.New("its format marker is missing")
	}
	found, err := readLog(d.o.FS, there.ManifestFilename, 0, func([]byte) error { return nil })
	if err != nil || found.Places > 0 {
		return errors.Join(fmt.Errorf("%s is damaged", filepath.Base(there.ManifestFilename)), err)
	}
	if !found.Torn {
		return nil
	}
	// A torn end is normal if the process was killed while writing.
	if _, unlisted, err := d.compareFiles(); err != nil || unlisted > 0 {
		return errors.Join(fmt.Errorf("%s is truncated", filepath.Base(there.ManifestFilename)), err)
	}
	return nil
}

// compareFiles counts the tables that are in the manifest but not on disk, and those
// on disk but not in the manifest.
func (d *Dir) compareFiles() (missing, unlisted int, err error) {
	db, err := d.openDB(lenient, func(o *pebble.Options) { o.ReadOnly = true })
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, db.Close(), d.lock.Close()) }()
	tables, _, err := d.filesIn(d.o.Dir)
	if err != nil {
		return 0, 0, err
	}
	levels, err := db.SSTables()
	if err != nil {
		return 0, 0, err
	}
	listed := map[string]bool{}
	for _, level := range levels {
		for _, t := range level {
			listed[fmt.Sprintf("%06d.sst", uint64(t.BackingSSTNum))] = true
		}
	}
	for _, name := range tables {
		if !listed[name] {
			unlisted++
		}
		delete(listed, name)
	}
	return len(listed), unlisted, nil
}

// hasFiles reports whether the folder has tables or logs.
func (d *Dir) hasFiles() bool {
	tables, logs, err := d.filesIn(d.o.Dir)
	return err == nil && len(tables)+len(logs) > 0
}

func (d *Dir) filesIn(dir string) (tables, logs []string, err error) {
	names, err := d.o.FS.List(dir)
	for _, name := range names {
		if _, ok := logNumber(name); ok {
			logs = append(logs, name)
		} else if strings.HasSuffix(name, ".sst") {
			tables = append(tables, name)
		}
	}
	return tables, logs, err
}

// rebuild recovers from a damaged manifest. It moves the store aside and copies
// everything readable from its tables and logs into a new one, which can take long.
func (d *Dir) rebuild(cause error) (*pebble.DB, error) {
	aside := fmt.Sprintf("%s.corrupt-%d", filepath.Clean(d.o.Dir), d.o.Now().Unix())
	d.o.Log.Error("could not open the store; rebuilding it from its files", "dir", d.o.Dir, "err", cause)
	if err := d.o.FS.Rename(d.o.Dir, aside); err != nil {
		return nil, fmt.Errorf("move the damaged store %s aside: %w", d.o.Dir, err)
	}
	if err := d.o.FS.MkdirAll(d.o.Dir, 0o700); err != nil {
		return nil, err
	}
	db, err := d.openDB()
	if err != nil {
		return nil, err
	}
	lost, err := d.copyAll(aside, db)
	if err != nil {
		lost = fmt.Sprintf("its %s are missing from queries, because they could not be copied: %v", d.o.Content, err)
	}
	d.reportDamage(d.o.Dir, aside, lost, cause)
	return db, nil
}

// copyAll copies the readable entries of the files in dir to db. It deletes the
// tables that it copied completely.
func (d *Dir) copyAll(dir string, db *pebble.DB) (lost string, err error) {
	tables, logs, err := d.filesIn(dir)
	if err != nil {
		return "", err
	}
	if err := d.checkRoom(dir, tables); err != nil {
		return "", err
	}
	o := d.tableOptions()
	damagedFiles := map[string]bool{}
	each := func(do func(key pebble.InternalKey, value []byte) error) error {
		for _, name := range tables {
			found, err := readTable(d.o.FS, filepath.Join(dir, name), o, do)
			if err != nil {
				return err
			}
			damagedFiles[name] = found != nil
		}
		for _, name := range logs {
			number, _ := logNumber(name)
			_, err := readLog(d.o.FS, filepath.Join(dir, name), number, func(b []byte) error { return eachEntry(b, do) })
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := d.o.Salvage(db, each); err != nil {
		return "", err
	}
	n := 0
	for _, name := range tables {
		if damagedFiles[name] {
			n++
			continue
		}
		if err := d.o.FS.Remove(filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("the store was rebuilt from %d intact files; the %s in the damaged parts of %d others are missing from queries", len(tables)-n, d.o.Content, n), nil
}

// checkRoom returns an error where the disk has no room for a copy of the tables.
func (d *Dir) checkRoom(dir string, tables []string) error {
	need := uint64(max(d.o.MinFreeBytes, 0))
	for _, name := range tables {
		if info, err := d.o.FS.Stat(filepath.Join(dir, name)); err == nil {
			need += uint64(info.Size())
		}
	}
	if u, err := d.o.FS.GetDiskUsage(dir); err == nil && u.AvailBytes < need {
		return fmt.Errorf("%d MiB are free and %d are needed", u.AvailBytes>>20, need>>20)
	}
	return nil
}

// eachEntry calls do with the entries of a batch.
func eachEntry(b []byte, do func(key pebble.InternalKey, value []byte) error) error {
	header, _ := batchrepr.ReadHeader(b) // A batch without one has no entries.
	for r, seq := batchrepr.Read(b), header.SeqNum; ; seq++ {
		kind, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return nil // the checksum was right, so a malformed batch is not ours
		}
		if err := do(pebble.MakeInternalKey(key, seq, kind), value); err != nil {
			return err
		}
	}
}
