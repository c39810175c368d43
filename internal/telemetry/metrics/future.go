package metrics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// The TSDB takes its newest sample for the present. It refuses samples that are much older, and expires
// blocks by their distance from it. This file keeps the samples of a run with a wrong date from having these effects.

// headLead returns by how many milliseconds the newest sample is ahead of now, if no accepted sample can be that far ahead.
func (s *Store) headLead(now time.Time) (int64, bool) {
	newest := s.db.Head().MaxTime()
	return newest - now.UnixMilli(), newest > now.Add(2*s.opts.MaxAhead).UnixMilli()
}

// admitThePresent takes the present as out of order while the head is in the future. That happens if the
// clock is set back while the store is open. The next Open repairs the head.
func (s *Store) admitThePresent(ctx context.Context) {
	window := s.opts.OutOfOrder.Milliseconds()
	var flushed time.Time // zero while the head is in the present
	for sleep.ToTick(ctx, time.Second) == nil {
		lead, isAhead := s.headLead(time.Now())
		if !isAhead {
			s.db.Head().SetOutOfOrderTimeWindow(window, nil)
			flushed = time.Time{}
			continue
		}
		s.db.Head().SetOutOfOrderTimeWindow(window+lead, nil)
		if flushed.IsZero() {
			s.log.Warn("the clock was set back, and the log of the metrics store grows until the next start; restart the manager", "by", time.Duration(lead)*time.Millisecond)
		}
		if time.Since(flushed).Milliseconds() > tsdb.DefaultBlockDuration {
			flushed = time.Now()
			s.ender.late.Store(manyLate) // The head does not advance, so nothing else writes these samples to blocks.
		}
	}
}

// leaveTheFuture empties a head that is in the future, and deletes no sample. It writes the head to blocks,
// and marks the blocks of the future as out of order, which the TSDB does not take for the present. After an
// error, the TSDB is closed.
func (s *Store) leaveTheFuture() error {
	now := time.Now()
	lead, isAhead := s.headLead(now)
	if !isAhead || s.space.check(now) != nil {
		return nil
	}
	s.log.Warn("the metrics store has samples from the future, so the clock is wrong or has been", "by", time.Duration(lead)*time.Millisecond)

	err := s.db.CompactOOOHead(context.Background())
	head := s.db.Head()
	for _, end := range []int64{now.UnixMilli(), head.MaxTime()} {
		if err == nil && head.MinTime() <= end {
			err = s.db.CompactHead(tsdb.NewRangeHead(head, head.MinTime(), end))
		}
	}
	blocks := s.db.Blocks()
	if err = errors.Join(err, s.db.Close()); err != nil {
		return err
	}

	// The logs go first. After a crash, the blocks that are not marked yet lead here again.
	for _, name := range []string{"wal", "wbl", "chunks_head"} {
		if err := os.RemoveAll(filepath.Join(s.opts.Dir, name)); err != nil {
			return err
		}
	}
	for _, b := range blocks {
		if err := markIfAfter(b, now.UnixMilli()+1); err != nil {
			return err
		}
	}
	s.table = newTable(s.opts)
	return s.openTSDB()
}

// markIfAfter marks a closed block as out of order if it ends after a time.
func markIfAfter(b *tsdb.Block, end int64) error {
	meta := b.Meta()
	if meta.MaxTime <= end || meta.Compaction.FromOutOfOrder() {
		return nil
	}
	meta.Compaction.SetOutOfOrder()
	data, err := json.MarshalIndent(meta, "", "\t")
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(b.Dir(), "meta.json"), data, 0o600)
}

// blocksToDelete is the TSDB's own choice, but measures no age beyond Options.Aged. It adds the blocks that
// shrink has chosen.
func (s *Store) blocksToDelete(blocks []*tsdb.Block) map[ulid.ULID]struct{} {
	db := s.compactor.db.Load()
	if db == nil { // It is being opened, and asks again within a minute.
		return nil
	}
	slices.SortFunc(blocks, func(a, b *tsdb.Block) int { return cmp.Compare(b.MaxTime(), a.MaxTime()) })
	chosen := map[ulid.ULID]struct{}{}
	maps.Copy(chosen, tsdb.BeyondSizeRetention(db, blocks))

	expired := s.opts.Aged().Add(-s.opts.Retention).UnixMilli()
	var old map[ulid.ULID]struct{}
	if slices.ContainsFunc(blocks, func(b *tsdb.Block) bool { return b.MaxTime() <= expired }) {
		old = tsdb.BeyondTimeRetention(db, blocks)
	}
	for _, b := range blocks {
		_, isOld := old[b.Meta().ULID]
		if b.Meta().Compaction.Deletable || (isOld && b.MaxTime() <= expired) || b.MaxTime() <= s.dropBefore.Load() {
			chosen[b.Meta().ULID] = struct{}{}
		}
	}
	return chosen
}
