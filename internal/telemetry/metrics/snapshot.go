package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Sync brings all that was written before the call to disk.
func (s *Store) Sync() error {
	syncer := newLogSyncer(s.opts.Dir)
	defer syncer.close()
	return errors.Join(syncer.sync(), s.SyncTraffic())
}

// Snapshot makes dir a store with all samples that were written before the call, but
// without exemplars. Blocks are hard links, so dir must be on the store's file system.
// Writes and queries go on meanwhile.
func (s *Store) Snapshot(ctx context.Context, dir string) error {
	if err := s.space.check(time.Now()); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// A snapshot of the TSDB leaves out late samples that are in no block yet.
	if err := s.db.CompactOOOHead(ctx); err != nil {
		return fmt.Errorf("snapshot of the metrics: %w", err)
	}
	if err := s.db.Snapshot(dir, s.db.Head().NumSeries() > 0); err != nil {
		return fmt.Errorf("snapshot of the metrics: %w", err)
	}
	if s.traffic != nil {
		if err := s.traffic.Snapshot(filepath.Join(dir, tally.StoreFolder)); err != nil {
			return fmt.Errorf("snapshot of the traffic: %w", err)
		}
	}
	s.meta.mu.RLock()
	meta, err := json.Marshal(s.meta.m)
	s.meta.mu.RUnlock()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, metaFile), meta, 0o600)
}
