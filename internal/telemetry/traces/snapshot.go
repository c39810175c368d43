package traces

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Sync waits until Run or Close has brought all spans to disk that were written before
// the call.
func (s *Store) Sync(ctx context.Context) error {
	s.mu.RLock()
	open, sealing := s.open, slices.Clone(s.sealing)
	if open.Len() == 0 {
		open = nil
	}
	s.mu.RUnlock()
	for {
		s.mu.RLock()
		waiting := s.open == open || slices.ContainsFunc(s.sealing, func(sb *sealingBlock) bool { return sb.Block == open || slices.Contains(sealing, sb) })
		s.mu.RUnlock()
		if !waiting {
			return nil
		}
		if err := sleep.For(ctx, flushInterval/5); err != nil {
			return fmt.Errorf("wait for spans to reach the disk: %w", err)
		}
	}
}

// Snapshot makes dir, which must not exist, a store with all spans that were written
// before the call. Most of its files are hard links. Writes and queries go on meanwhile.
func (s *Store) Snapshot(ctx context.Context, dir string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.Sync(ctx); err != nil {
		return err
	}
	s.life.RLock()
	defer s.life.RUnlock()
	s.mu.RLock()
	unusable := s.closed || s.full
	s.mu.RUnlock()
	if unusable {
		return fmt.Errorf("snapshot of the traces: %w", ErrReadOnly)
	}
	defer recoverPebble(&err)
	// No commit may be under way: the copy of the log would end in half a record.
	s.commits.Lock()
	defer s.commits.Unlock()
	if err := s.db.Checkpoint(dir, pebble.WithFlushedWAL()); err != nil {
		return fmt.Errorf("snapshot of the traces: %w", err)
	}
	return nil
}
