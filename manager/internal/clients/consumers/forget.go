package consumers

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/checksums"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// erasures begins the keys of the control state that name erased consumers by a digest. Their
	// value is the time up to which requests are erased.
	erasures = "erased-consumers/"
	// lastingNames is how many of the oldest names never make room for new ones.
	lastingNames = 20_000
	expireEvery  = 10 * time.Minute
)

type digest string

func digestOf(name string) digest {
	sum := sha256.Sum256([]byte("binnacle consumer " + name))
	return digest(hex.EncodeToString(sum[:]))
}

// Erase makes all managers forget the name of a consumer. Its requests so far, and those of the
// current step, then count as others. This manager has done so when Erase returns.
func (s *Store) Erase(ctx context.Context, control *state.Store, name string) error {
	if _, err := state.PutJSON(state.Urgent(ctx), control, erasures+string(digestOf(name)), time.Now().Truncate(usage.Step).Add(usage.Step).UTC()); err != nil {
		return err
	}
	return errors.Join(s.LoadErasures(ctx, control), s.eraseFromFiles())
}

// Erased reports whether a consumer's request at some time has been erased.
func (s *Store) Erased(name string, at time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.erasedLocked(name, at)
}

func (s *Store) erasedLocked(name string, at time.Time) bool {
	return len(s.erased) > 0 && at.Before(s.erased[digestOf(name)])
}

func (s *Store) erasedEntryLocked(name string, e entry) bool {
	return s.erasedLocked(name, time.UnixMilli(e.since))
}

// LoadErasures hides the names that have been erased. Run removes them from the disk.
func (s *Store) LoadErasures(ctx context.Context, control *state.Store) error {
	list, err := control.List(ctx, erasures)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kv := range list {
		var until time.Time
		err = errors.Join(err, until.UnmarshalJSON(bytes.TrimSpace(kv.Value)))
		d := digest(strings.TrimPrefix(kv.Key, erasures))
		s.erased[d] = timerange.Later(s.erased[d], until)
	}
	s.names.forget(s.erasedEntryLocked)
	return err
}

// readErasures reads the copy of the erasures. The control state has them too, unless it was restored.
func (s *Store) readErasures() {
	b, err := os.ReadFile(s.o.Erasures)
	if err == nil {
		err = json.Unmarshal(b, &s.saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.o.Log.Error("the copy of the erasures cannot be read; after a restore, repeat those made since the backup", "file", s.o.Erasures, "err", err)
	}
	maps.Copy(s.erased, s.saved)
}

// returnErasures gives the control state the erasures that a restore has taken from it.
func (s *Store) returnErasures(ctx context.Context, control *state.Store) error {
	s.mu.Lock()
	erased := maps.Clone(s.erased)
	s.mu.Unlock()
	for d, until := range erased {
		stored, _, err := state.GetJSON[time.Time](ctx, control, erasures+string(d))
		if errors.Is(err, state.ErrNotFound) || err == nil && stored.Before(until) {
			_, err = state.PutJSON(state.Urgent(ctx), control, erasures+string(d), until)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseFromFiles saves the erasures. It removes erased names from the store's file, and from those of the backups.
func (s *Store) eraseFromFiles() error {
	s.erasing.Lock()
	defer s.erasing.Unlock()
	s.mu.Lock()
	err, erased := s.names.tidy(s.o.Dir), maps.Clone(s.erased)
	s.mu.Unlock()
	if len(erased) == 0 {
		return err
	}
	if s.o.Erasures != "" && !maps.EqualFunc(erased, s.saved, time.Time.Equal) {
		if err = errors.Join(err, writeJSON(s.o.Erasures, erased)); err == nil {
			s.saved = erased
		}
	}
	backups, _ := os.ReadDir(s.o.Backups) // There may be none.
	for _, b := range backups {
		dir := filepath.Join(s.o.Backups, b.Name(), Folder)
		n, _ := readNames(dir) // What cannot be read cannot be restored either.
		before := len(n.byName)
		s.mu.Lock()
		n.forget(s.erasedEntryLocked)
		s.mu.Unlock()
		err = errors.Join(err, n.tidy(dir))
		if len(n.byName) < before {
			err = errors.Join(err, checksums.Renew(dir, namesFile))
		}
	}
	if err != nil {
		return fmt.Errorf("remove erased names from the disk: %w", err)
	}
	return nil
}

// Run follows the erasures of all managers, notices lost workers, and deletes what has expired, until ctx ends.
func (s *Store) Run(ctx context.Context, control *state.Store) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for sleep.For(ctx, usage.Step) == nil {
			s.closeIfFailed()
			if err := s.endSilent(time.Now()); err != nil {
				s.o.Log.Warn("could not record the end of a lost worker; will retry", "err", err)
			}
		}
	})
	follower := control.Follow(erasures)
	wg.Go(func() {
		follower.Run(ctx, func(ctx context.Context, _ []state.Change) error {
			err := s.LoadErasures(ctx, control)
			s.warn(s.eraseFromFiles())
			return err
		})
	})
	for {
		s.warn(errors.Join(s.LoadErasures(ctx, control), s.expire(s.aged()), s.eraseFromFiles(), s.returnErasures(ctx, control)))
		if sleep.For(ctx, expireEvery) != nil {
			return nil
		}
	}
}

func (s *Store) aged() time.Time {
	if s.o.Aged == nil {
		return time.Now()
	}
	return s.o.Aged()
}

func (s *Store) warn(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		s.o.Log.Warn("could not delete expired or erased usage of consumers; will retry", "err", err)
	}
}

// expire deletes old counts, and the names of consumers that have none left.
func (s *Store) expire(now time.Time) error {
	return s.use(false, func(db *pebble.DB) (err error) {
		s.writing.Lock()
		defer s.writing.Unlock()
		b := db.NewBatch()
		defer b.Close()
		for _, t := range append([]tier{sliceTier}, tiers...) {
			err = errors.Join(err, b.DeleteRange([]byte{t.kind}, t.key(now.Add(-min(t.keep+2*grace, s.o.Retention)).Truncate(t.step)), nil))
		}
		// Numbers and sequences stay for as long as a day has their counts.
		oldest := now.Add(-s.o.Retention)
		lastSeen := map[consumerID]time.Time{}
		err = errors.Join(err, s.expireVerdicts(b, now), s.expireJournal(db, b, now), eachSeen(db, func(key []byte, id consumerID, _ string, seen sum) {
			lastSeen[id] = timerange.Later(lastSeen[id], seen.last)
			if seen.last.Before(oldest.Truncate(day)) {
				_ = b.Delete(key, nil) // Only indexed batches fail.
			}
		}), eachProcess(db, func(key []byte, p process) {
			if s.expired(key[0], p.Tail, now) {
				_, _ = b.Delete(key, nil), b.Delete(tailKey(key), nil)
				s.mu.Lock()
				delete(s.unsettled, string(key))
				s.mu.Unlock()
			}
		}))
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.names.expire(lastSeen, oldest, now)
		err = s.names.tidy(s.o.Dir)
		s.mu.Unlock()
		if err != nil || s.full() {
			return err
		}
		return b.Commit(pebble.NoSync)
	})
}

func (s *Store) expired(kind byte, t Tail, now time.Time) bool {
	return timerange.Later(t.Time, t.Ended).Before(now.Add(-s.retention(kind)).Truncate(day))
}

// expire forgets the names that were last seen before oldest. If the table is still full, it also
// forgets those beyond lastingNames that have been quiet for a day, so a flood of names does not
// keep out new consumers for good.
func (n *names) expire(lastSeen map[consumerID]time.Time, oldest, now time.Time) {
	n.forget(func(_ string, e entry) bool { return lastSeen[e.id].Before(oldest) })
	if len(n.byName) >= MaxNames {
		lasting := slices.SortedFunc(maps.Values(n.byName), func(a, b entry) int { return int(a.id) - int(b.id) })[lastingNames-1].id
		n.forget(func(_ string, e entry) bool { return e.id > lasting && now.Sub(lastSeen[e.id]) > day })
	}
}
