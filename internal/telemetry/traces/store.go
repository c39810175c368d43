package traces

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// ErrNotFound says that no span of a trace is in the store.
var ErrNotFound = errors.New("trace not found")

// ErrReadOnly means that the store refuses writes, because the disk is full or
// earlier spans could not be written.
var ErrReadOnly = errors.New("trace store is read-only because a write failed or the disk is full")

var errClosed = errors.New("trace store is closed")

// flushInterval is how often spans are written. It is half of the promised second,
// which leaves time for the write.
const flushInterval = 500 * time.Millisecond

// Store keeps spans. Its methods are safe for concurrent use.
type Store struct {
	o      Options
	log    *slog.Logger
	db     *pebble.DB
	dir    *pebbledir.Dir
	cache  *blockCache
	names  *names
	meters meters

	closing chan struct{} // closed when Close begins

	sealers sync.WaitGroup // of senders

	soughtRoom time.Time    // only Run uses it
	shortened  atomic.Int64 // in Unix milliseconds

	life sync.RWMutex // held for reading by queries and writes, for writing by Close

	// mu guards the blocks in memory. For sealing it guards only the list, because
	// those blocks no longer change.
	mu      sync.RWMutex
	open    *block.Block
	sealing []*sealingBlock
	closed  bool
	full    bool          // too little space is left
	halted  chan struct{} // closed while full
	// The blocks that await the sampling decision, oldest first, and the state of
	// their traces.
	undecided      []*undecided
	undecidedBytes int64
	verdicts       *verdicts
	// gathering merges the spans of small blocks.
	gathering *gathering

	// deciding lets one round of decisions run at a time; decided is when the
	// last one began.
	deciding sync.Mutex
	decided  time.Time

	// commits serializes commits, so that blocks become visible in the order of
	// their numbers.
	commits       sync.Mutex
	nextSeq       uint32
	nextUndecided uint32
	nextPart      uint32
	partitions    partitions
}

// Open opens or creates the store in o.Dir. Flushing and retention need Run. Damaged
// files are quarantined beside Dir and reported, and the rest is read. A store of a
// newer format is not touched; the error wraps format.ErrNewer.
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	s := &Store{
		o:     o,
		log:   o.Log.With("component", "traces"),
		cache: &blockCache{max: o.CacheBytes},
		names: newNames(),
		open:  block.New(),

		gathering: newGathering(block.New()),
		closing:   make(chan struct{}),
		halted:    make(chan struct{}),
		verdicts:  newVerdicts(o.Sampling.Rules),
	}
	s.meters = newMeters(o.Metrics, s)
	if err := o.fs.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open trace store: %w", err)
	}
	s.dir = s.newDir()
	db, err := s.dir.Open()
	if err != nil {
		return nil, fmt.Errorf("open trace store in %s: %w", o.Dir, err)
	}
	s.db = db
	for {
		err := s.load()
		if err == nil {
			return s, nil
		}
		if s.repairTables() == 0 {
			return nil, errors.Join(fmt.Errorf("open trace store in %s: %w", o.Dir, err), s.closeDB())
		}
	}
}

// Run flushes spans every half second and applies retention until ctx ends. It
// returns the result of a final flush.
func (s *Store) Run(ctx context.Context) error {
	flush := sleep.NextTick(flushInterval)
	retain := time.NewTicker(time.Minute)
	defer retain.Stop()
	empty := time.NewTicker(emptyEvery)
	defer empty.Stop()
	s.checkSpace()
	s.applyRetention()
	for {
		select {
		case <-ctx.Done():
			return s.flush()
		case <-flush:
			flush = sleep.NextTick(flushInterval)
			if err := errors.Join(s.flush(), s.decide()); err != nil {
				s.log.Error("could not write spans; will retry", "err", err)
			}
			s.makeRoom(ctx)
			s.checkSpace()
			s.repairTables()
		case <-retain.C:
			s.applyRetention()
		case <-empty.C:
			if err := s.emptyMemTable(); err != nil {
				s.log.Warn("could not write the trace store's memtable to a table", "err", err)
			}
		}
	}
}

// Close writes what is in memory and closes the files. It is safe to call
// twice.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true // no writes and queries from here on
	close(s.closing)
	s.mu.Unlock()
	s.life.Lock()
	defer s.life.Unlock()
	s.sealers.Wait()
	if s.db == nil {
		return nil // it failed to reopen after a repair
	}
	return errors.Join(s.flush(), s.closeDB())
}
