package traces

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/state/damage"
)

// corruptions carries reports of corrupt files from Pebble's goroutines to
// repairTables.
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

// repairTables quarantines and rewrites the tables that were reported corrupt, and
// returns how many it repaired. Queries and writes wait meanwhile.
func (s *Store) repairTables() (healed int) {
	files := s.corruptions.drain()
	if len(files) == 0 || time.Now().Before(s.nextRepair) {
		return 0
	}
	s.life.Lock()
	defer s.life.Unlock()
	s.sealers.Wait()
	if err := s.closeDB(); err != nil {
		s.log.Warn("the trace store did not close cleanly before its repair", "err", err)
	}
	for path, info := range files {
		aside, err := s.quarantine(path)
		kept := 0
		if err == nil {
			kept, err = s.repairTable(path)
		}
		if err != nil {
			s.log.Error("could not move a corrupt file of the trace store aside; will retry", "file", path, "err", err)
			s.nextRepair = time.Now().Add(repairPause)
			continue
		}
		healed++
		s.reportDamage(path, aside, fmt.Sprintf("the spans in its damaged parts are missing from queries, %d entries are intact", kept), info.Details)
	}
	s.corruptions.drain() // stale reports of the files just repaired
	for {
		db, err := s.openRepaired()
		if err == nil {
			s.setDB(db)
			return healed
		}
		s.log.Error("could not open the trace store after its repair; will retry", "err", err)
		select {
		case <-s.closing:
			return healed
		case <-time.After(time.Second):
		}
	}
}

// setDB replaces the database. db may be nil.
func (s *Store) setDB(db *pebble.DB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db = db
}

// closeDB closes the database, if it is open.
func (s *Store) closeDB() error {
	db := s.db
	if db == nil {
		return nil
	}
	s.setDB(nil)
	return errors.Join(db.Close(), s.lock.Close())
}

// quarantine keeps a copy of a damaged file beside the store and returns its path.
// It returns "" if the file is missing.
func (s *Store) quarantine(path string) (string, error) {
	folder := filepath.Clean(s.o.Dir) + ".corrupt-files"
	aside := filepath.Join(folder, fmt.Sprintf("%d-%s", s.o.now().Unix(), filepath.Base(path)))
	if err := s.o.fs.MkdirAll(folder, 0o700); err != nil {
		return "", err
	}
	err := vfs.LinkOrCopy(s.o.fs, path, aside)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return aside, err
}

// reportDamage reports a damaged file of the store.
func (s *Store) reportDamage(path, aside, lost string, err error) {
	s.meters.quarantined.Inc()
	rel, relErr := filepath.Rel(s.o.Dir, path)
	if relErr != nil {
		rel = path
	}
	s.o.Damaged.Report(s.log, damage.Report{Store: "traces", File: rel, KeptAt: aside, Lost: lost, Err: err})
}
