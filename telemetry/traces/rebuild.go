package traces

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/binnacle-project/binnacle/state/damage"
	"github.com/binnacle-project/binnacle/state/format"
	"github.com/binnacle-project/binnacle/telemetry/traces/internal/block"
)

// formatVersion is the store's format on disk. It covers the keys, the blocks and
// pebbleFormat.
const formatVersion = 1

// openRepaired opens the database, repairing any damage that prevents it. It does
// not touch a database of a newer format.
func (s *Store) openRepaired() (*pebble.DB, error) {
	if err := format.Check("traces", s.o.Dir, formatVersion); err != nil {
		return nil, err
	}
	there, err := pebble.Peek(s.o.Dir, s.o.fs)
	if err != nil && strings.Contains(err.Error(), "unknown format major version") {
		return nil, fmt.Errorf("%w: %w. Nothing was changed. Start the newer version again, or move that folder away to start without its data", format.ErrNewer, err)
	}
	if _, err := s.repairLogs(false); err != nil {
		return nil, err
	}
	if err == nil {
		if err := s.checkManifest(there); err != nil {
			return s.rebuild(err)
		}
	}
	db, err := s.openDB()
	if err == nil || errors.Is(err, errInUse) || damage.Environmental(err) {
		return db, err
	}
	if missing, unlisted, _ := s.compareFiles(); missing > 0 && unlisted > 0 {
		return s.rebuild(fmt.Errorf("its manifest is outdated: %w", err))
	}
	// Truncated or missing tables are repaired when they are read; see repair.go.
	if db, err := s.openDB(lenient); err == nil {
		return db, nil
	}
	if n, err := s.repairLogs(true); err != nil {
		return nil, err
	} else if n > 0 {
		if db, err := s.openDB(lenient); err == nil {
			return db, nil
		}
	}
	return s.rebuild(err)
}

// checkManifest returns an error if Pebble's manifest is damaged. Pebble would stop
// reading at the damage, and delete the files listed after it.
func (s *Store) checkManifest(there *pebble.DBDesc) error {
	if !there.Exists {
		if s.hasFiles() {
			return errors.New("its manifest is missing")
		}
		return nil
	}
	if there.FormatMajorVersion < pebble.FormatMinSupported {
		return errors.New("its format marker is missing")
	}
	found, err := readLog(s.o.fs, there.ManifestFilename, 0, func([]byte) error { return nil })
	if err != nil || found.Places > 0 {
		return errors.Join(fmt.Errorf("%s is damaged", filepath.Base(there.ManifestFilename)), err)
	}
	if !found.Torn {
		return nil
	}
	// A torn end is normal if the process was killed while writing.
	if _, unlisted, err := s.compareFiles(); err != nil || unlisted > 0 {
		return errors.Join(fmt.Errorf("%s is truncated", filepath.Base(there.ManifestFilename)), err)
	}
	return nil
}

// compareFiles counts the tables that are in the manifest but not on disk, and those
// on disk but not in the manifest.
func (s *Store) compareFiles() (missing, unlisted int, err error) {
	db, err := s.openDB(lenient, func(o *pebble.Options) { o.ReadOnly = true })
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, db.Close(), s.lock.Close()) }()
	tables, _, err := s.filesIn(s.o.Dir)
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
func (s *Store) hasFiles() bool {
	tables, logs, err := s.filesIn(s.o.Dir)
	return err == nil && len(tables)+len(logs) > 0
}

func (s *Store) filesIn(dir string) (tables, logs []string, err error) {
	names, err := s.o.fs.List(dir)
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
func (s *Store) rebuild(cause error) (*pebble.DB, error) {
	aside := fmt.Sprintf("%s.corrupt-%d", filepath.Clean(s.o.Dir), s.o.now().Unix())
	s.log.Error("could not open the trace store; rebuilding it from its files", "dir", s.o.Dir, "err", cause)
	if err := s.o.fs.Rename(s.o.Dir, aside); err != nil {
		return nil, fmt.Errorf("move the damaged trace store %s aside: %w", s.o.Dir, err)
	}
	if err := s.o.fs.MkdirAll(s.o.Dir, 0o700); err != nil {
		return nil, err
	}
	db, err := s.openDB()
	if err != nil {
		return nil, err
	}
	lost, err := s.copyAll(aside, db)
	if err != nil {
		lost = fmt.Sprintf("its spans are missing from queries, because they could not be copied: %v", err)
	}
	s.reportDamage(s.o.Dir, aside, lost, cause)
	return db, nil
}

// copyAll copies the readable entries of the files in dir to db. It deletes the
// tables that it copied completely.
func (s *Store) copyAll(dir string, db *pebble.DB) (lost string, err error) {
	tables, logs, err := s.filesIn(dir)
	if err != nil {
		return "", err
	}
	if err := s.checkRoom(dir, tables); err != nil {
		return "", err
	}
	o := s.tableOptions()
	damagedFiles := map[string]bool{}
	each := func(do func(kind pebble.InternalKeyKind, key, value []byte) error) error {
		for _, name := range tables {
			found, err := readTable(s.o.fs, filepath.Join(dir, name), o, func(k pebble.InternalKey, v []byte) error { return do(k.Kind(), k.UserKey, v) })
			if err != nil {
				return err
			}
			damagedFiles[name] = found != nil
		}
		for _, name := range logs {
			number, _ := logNumber(name)
			_, err := readLog(s.o.fs, filepath.Join(dir, name), number, func(b []byte) error { return eachEntry(b, do) })
			if err != nil {
				return err
			}
		}
		return nil
	}
	c := salvage{db: db, batch: db.NewBatch(), deleted: map[string]bool{}, bounds: map[string]bounds{}}
	if err := errors.Join(each(c.collectDeletions), each(c.copy), c.finish()); err != nil {
		return "", err
	}
	n := 0
	for _, name := range tables {
		if damagedFiles[name] {
			n++
			continue
		}
		if err := s.o.fs.Remove(filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("the store was rebuilt from %d intact files; the spans in the damaged parts of %d others are missing from queries", len(tables)-n, n), nil
}

// checkRoom returns an error where the disk has no room for a copy of the tables.
func (s *Store) checkRoom(dir string, tables []string) error {
	need := uint64(max(s.o.MinFreeBytes, 0))
	for _, name := range tables {
		if info, err := s.o.fs.Stat(filepath.Join(dir, name)); err == nil {
			need += uint64(info.Size())
		}
	}
	if u, err := s.o.fs.GetDiskUsage(dir); err == nil && u.AvailBytes < need {
		return fmt.Errorf("%d MiB are free and %d are needed", u.AvailBytes>>20, need>>20)
	}
	return nil
}

// eachEntry calls do with the entries of a batch.
func eachEntry(b []byte, do func(kind pebble.InternalKeyKind, key, value []byte) error) error {
	for r := batchrepr.Read(b); ; {
		kind, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return nil // the checksum was right, so a malformed batch is not ours
		}
		if err := do(kind, key, value); err != nil {
			return err
		}
	}
}

// salvage copies entries to a new database in any order. That is safe because only
// an hour's bounds are ever overwritten, and no deleted key is reused.
type salvage struct {
	db      *pebble.DB
	batch   *pebble.Batch
	deleted map[string]bool   // keys of parts and undecided blocks
	bounds  map[string]bounds // by key
}

// collectDeletions records the keys that were deleted.
func (c *salvage) collectDeletions(kind pebble.InternalKeyKind, key, _ []byte) error {
	if kind == pebble.InternalKeyKindDelete || kind == pebble.InternalKeyKindSingleDelete || kind == pebble.InternalKeyKindDeleteSized {
		c.deleted[string(key)] = true
	}
	return nil
}

func (c *salvage) copy(kind pebble.InternalKeyKind, key, value []byte) error {
	if kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindSetWithDelete && kind != pebble.InternalKeyKindMerge || c.deleted[string(key)] {
		return nil
	}
	_, what, _, err := parseKey(key)
	switch {
	case err != nil:
		return nil
	case what == kindTrace: // merge even a set, which a compaction makes of several merges
		err = c.batch.Merge(key, value, nil)
	case what == kindBounds:
		b := bounds{min: ^uint64(0)}
		if was, ok := c.bounds[string(key)]; ok {
			b = was
		}
		lo, hi := block.SummaryTimes(value)
		c.bounds[string(key)] = bounds{min(b.min, lo), max(b.max, hi)}
	default:
		err = c.batch.Set(key, value, nil)
	}
	if err != nil || c.batch.Len() < 4<<20 {
		return err
	}
	return c.commit()
}

func (c *salvage) commit() error {
	err := errors.Join(c.batch.Commit(pebble.NoSync), c.batch.Close())
	c.batch = c.db.NewBatch()
	return err
}

func (c *salvage) finish() error {
	for key, b := range c.bounds {
		if err := c.batch.Set([]byte(key), b.encode(), nil); err != nil {
			return err
		}
	}
	return errors.Join(c.commit(), c.batch.Close(), c.db.Flush())
}
