package consumers

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// lossesFile lists the gaps that concern all nodes, as JSON. One without an end lasts until the next start.
const lossesFile = "losses.json"

// beginning is the start of a gap that covers all of the past.
var beginning = time.Unix(0, 0).UTC()

func readLosses(dir string) (losses []api.UsageGap, err error) {
	b, err := os.ReadFile(filepath.Join(dir, lossesFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	} else if err == nil && json.Unmarshal(b, &losses) != nil {
		losses = []api.UsageGap{{Cause: api.GapDamaged, Since: beginning}}
	}
	return losses, err
}

func writeJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return atomicfile.Write(path, b, 0o600)
}

// addLosses notes gaps that concern all nodes. Those without an end get the present.
func (s *Store) addLosses(losses ...api.UsageGap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := false
	for _, g := range losses {
		if g.Until.IsZero() {
			g.Until, changed = time.Now().UTC(), true
		}
		s.losses = append(s.losses, g)
	}
	if !changed {
		return
	}
	if err := writeJSON(filepath.Join(s.o.Dir, lossesFile), s.losses); err != nil {
		s.o.Log.Error("could not save which time the usage lacks", "err", err)
	}
}

// Snapshot makes dir a copy of the store. It links the files if it can.
func (s *Store) Snapshot(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	err := s.use(false, func(db *pebble.DB) error {
		if s.full() {
			return errFull
		}
		if err := db.Checkpoint(filepath.Join(dir, dbFolder), pebble.WithFlushedWAL()); err != nil {
			return fmt.Errorf("copy the usage of consumers: %w", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.names.writeTo(dir)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || len(s.losses) == 0 {
		return err
	}
	return writeJSON(filepath.Join(dir, lossesFile), s.losses)
}

// Exists reports whether a data directory has counts.
func Exists(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, Folder, dbFolder))
	return !errors.Is(err, os.ErrNotExist)
}

// Restore moves a Snapshot into a data directory, unless that has counts. It marks the time from
// when the snapshot was taken until the next start, or all of the past if there is no snapshot.
func Restore(snapshot string, taken time.Time, dataDir string) error {
	if Exists(dataDir) {
		return nil
	}
	lacks := api.UsageGap{Cause: api.GapRestored, Since: taken.Add(-Silence).UTC()} // Reports were under way.
	if _, err := os.Stat(snapshot); err != nil {
		lacks.Since = beginning
	}
	losses, err := readLosses(snapshot)
	if err != nil {
		return err
	}
	to := filepath.Join(dataDir, Folder)
	if err := errors.Join(writeJSON(filepath.Join(snapshot, lossesFile), append(losses, lacks)), os.RemoveAll(to)); err != nil {
		return err
	}
	return damage.Move(snapshot, to)
}
