package traces

import (
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// repairTables quarantines and rewrites the tables that were reported corrupt, and
// returns how many it repaired. It also reopens a database after a fatal error.
// Queries and writes wait meanwhile.
func (s *Store) repairTables() (healed int) {
	if !s.dir.NeedsRepair() && !s.dir.CanReopen() {
		return 0
	}
	s.life.Lock()
	defer s.life.Unlock()
	s.sealers.Wait()
	if err := s.closeDB(); err != nil {
		s.log.Warn("the trace store did not close cleanly before its repair", "err", err)
	}
	healed = s.dir.RepairTables()
	for {
		db, err := s.dir.Open()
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
	return s.dir.Close(db)
}
