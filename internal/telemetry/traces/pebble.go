package traces

import (
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
)

const (
	// minMemTable and maxMemTable bound the size of one Pebble memtable and of its log file. Two or three
	// logs exist at a time.
	minMemTable, maxMemTable = 4 << 20, 16 << 20
	// memTables is how many memtables may fill before writes block. It is Pebble's
	// default.
	memTables = 2
)

// emptyEvery is how often the memtable is written to a table. Pebble doubles a memtable whenever it is full, and
// keeps the earlier ones. Thin traffic would grow them all to their limit within a day.
const emptyEvery = 5 * time.Minute

// emptyMemTable begins to write the memtable to a table. The next one is no larger, unless this one was half full.
func (s *Store) emptyMemTable() error {
	s.mu.Lock()
	canWrite := s.db != nil && !s.full && s.dir.Err() == nil
	s.mu.Unlock()
	if !canWrite || s.db.Metrics().WAL.Size == 0 {
		return nil
	}
	_, err := s.db.AsyncFlush()
	return err
}

// formatVersion is the store's format on disk. It covers the keys, the blocks and
// Pebble's format.
const formatVersion = 1

func (s *Store) newDir() *pebbledir.Dir {
	return pebbledir.New(pebbledir.Options{
		Dir: s.o.Dir, FS: s.o.fs, Store: "traces", Content: "spans", Version: formatVersion,
		Tuning:     func() *pebble.Options { return pebbleOptions(s.o) },
		AwaitSpace: s.awaitSpace, Salvage: salvageAll, MinFreeBytes: s.o.MinFreeBytes, Now: s.o.now, Log: s.log,
		Damaged: func(r damage.Report) {
			s.meters.quarantined.Inc()
			s.o.Damaged.Report(s.log, r)
		},
	})
}

// pebbleOptions tunes Pebble for few large values that are compressed already
// and many small keys that are random.
func pebbleOptions(o Options) *pebble.Options {
	// Under a small memory limit, the memtables shrink with the cache.
	memTable := min(max(o.CacheBytes, minMemTable), maxMemTable)
	opts := &pebble.Options{
		MemTableSize:                uint64(memTable),
		MemTableStopWritesThreshold: memTables,
		// Pebble subtracts its memtables from the cache size, so add them here. The rest mostly holds index pages.
		CacheSize:    memTables*memTable + o.CacheBytes/2,
		MaxOpenFiles: 512,
		// Blocks are written once and in order. Few compactions suffice, and leave
		// the processor to ingest.
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
		Merger:                     pebble.DefaultMerger, // concatenation
	}
	for i := range opts.Levels {
		opts.Levels[i].BlockSize = 32 << 10
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(10) // for reads by trace id
	}
	opts.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionBalanced })
	return opts
}
