package traces

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/state/damage"
)

const (
	// minMemTable and maxMemTable bound the size of one Pebble memtable and of its log file. Two or three
	// logs exist at a time.
	minMemTable, maxMemTable = 4 << 20, 16 << 20
	// memTables is how many memtables may fill before writes block. It is Pebble's
	// default.
	memTables = 2
)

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
	// Even thin traffic fills the memtables within hours, so they shrink with the cache under a small memory limit.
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
