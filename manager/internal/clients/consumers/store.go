// Package consumers stores the count of requests by consumer, and answers GET /v1/consumers (ADR 21).
// It also stores the verdicts of objectives, which package objectives reads (ADR 26).
//
// Its folder has a Pebble database, in which consumers are numbers, and the file of their names.
// Erasing a consumer therefore rewrites one small file, in the store and in each backup.
//
//	key                                            value
//	'r' time process sequence                      group, node, the report with numbers for names
//	'm'|'h'|'d' start consumer group method route  a sum of five minutes, an hour or a day
//	's' start consumer group method route          the same, for a slice of a day at which a month turns
//	'c' consumer group                             a sum without counts: first and last seen
//	'p' process node                               the group, and the sequences that were counted
//	'P' process node                               the same, for reports of objectives
//	't' key of a process                           its Tail, as JSON
//	'j' hour of arrival, key of a process, sequence  group, the report with numbers for names
//	'O' group name                                 an Objective, as JSON
//	'M'|'H' group name start                       a sum of its verdicts, for a minute or an hour
//	'Q' group name start                           the same, for a quarter of an hour near the turn of a month
//	'C'|'D' group name start consumer              the same of a consumer, for an hour or a day
//	'B' group name start revision                  the same of a revision, for a step with bad requests
//
// Times are Unix milliseconds. They, processes and sequences have eight bytes and consumers four,
// big-endian. Everything else is encoded as in a usage.Report.
package consumers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// Folder is the store's folder in a data directory and in a backup.
	Folder = "consumers"
	// DefaultRetention is 13 months and a few days.
	DefaultRetention = 400 * day

	day           = 24 * time.Hour
	formatVersion = 1
	dbFolder      = "counts"
	// minFree is the free disk space below which reports are refused.
	minFree = 64 << 20

	kindSeen, kindProcess             = 'c', 'p'
	kindObjective, kindVerdictProcess = 'O', 'P'
	kindTail, kindJournal             = 't', 'j'
)

// tier is one resolution. The first has the reports themselves.
type tier struct {
	kind       byte
	step, keep time.Duration
}

var tiers = []tier{{'r', usage.Step, tally.DetailAge}, {'m', 5 * time.Minute, 6 * time.Hour}, {'h', time.Hour, 8 * day}, {'d', day, 100 * 365 * day}}

// grace keeps a tier a little longer, so that a query for exactly its age can use it.
const grace = 10 * time.Minute

func (t tier) has(at, now time.Time) bool { return !at.Before(now.Add(-t.keep - grace)) }

func (t tier) key(at time.Time) []byte {
	return binary.BigEndian.AppendUint64([]byte{t.kind}, uint64(max(at.UnixMilli(), 0)))
}

// Options configure a Store.
type Options struct {
	Dir string
	// Retention is how long counts and names are kept. With 0, only the totals of objectives are stored.
	Retention time.Duration
	// Aged returns the time by which counts expire. It may be nil, which stands for the present.
	Aged func() time.Time
	// Backups is the folder of the scheduled backups, from which names are erased too. It may be empty.
	Backups string
	// Erasures is a file outside Dir that keeps the erasures through a restore. It may be empty.
	Erasures string
	// Node returns the name of a node, and whether it has left or was removed. It may be nil.
	Node func(binnacle.NodeID) (name string, gone bool)
	// HasPeers reports whether other managers may ask for reports. It may be nil.
	HasPeers func() bool
	// Unreplicated returns the first time of a range from which reports that other managers have
	// taken are missing, or zero. It may be nil.
	Unreplicated func(since, until time.Time) time.Time
	// Observe gets each report once, before it is stored. It must keep no reference, and may be nil.
	Observe func(binnacle.Origin, *usage.Report)
	Damaged damage.Reporter
	Log     *slog.Logger

	fs vfs.FS // of the database, for tests
}

// Store is safe for concurrent use. It takes neither memory nor disk before its first report.
type Store struct {
	o       Options
	closing context.Context
	close   context.CancelFunc
	using   sync.RWMutex // held for reading while db is in use

	opening sync.Mutex // guards db
	db      *pebble.DB

	writing sync.Mutex           // orders the changes of the database
	erasing sync.Mutex           // orders the changes of backups, and guards saved
	saved   map[digest]time.Time // what Options.Erasures has

	mu     sync.Mutex // guards what follows
	names  names
	erased map[digest]time.Time

	unsettled map[string]process            // by key; see noteLocked
	heard     map[binnacle.NodeID]time.Time // since the last endSilent
	losses    []api.UsageGap

	fence atomic.Pointer[pebbledir.Fence] // of db

	changed      map[string]time.Time // when a process has changed, by key
	changedSince time.Time            // from when that is complete
	peersHave    time.Time            // see Release

	objectives map[api.ObjectiveID]Objective
	tooMany    sync.Once

	failingSince time.Time // zero unless the last Write has failed
}

// unavailable is an error after which the sender should try again.
type unavailable string

func (e unavailable) Error() string { return string(e) }

// RetryAfter marks the error as temporary.
func (unavailable) RetryAfter() time.Duration { return 5 * time.Second }

const (
	errFull   unavailable = "the manager's disk is full"
	errClosed unavailable = "the manager is stopping"
)

// Open reads the names. The database opens at its first use.
func Open(o Options) (*Store, error) {
	if err := format.Check("usage of consumers", o.Dir, formatVersion); err != nil {
		return nil, err
	}
	if o.fs == nil {
		o.fs = vfs.Default
	}
	o.Log = o.Log.With("component", "consumers")
	if o.Node == nil {
		o.Node = func(binnacle.NodeID) (string, bool) { return "", false }
	}
	s := &Store{
		o: o, erased: map[digest]time.Time{}, objectives: map[api.ObjectiveID]Objective{},
		unsettled: map[string]process{}, heard: map[binnacle.NodeID]time.Time{},
		changed: map[string]time.Time{}, changedSince: time.Now(),
	}
	s.closing, s.close = context.WithCancel(context.Background())
	losses, err := readLosses(o.Dir)
	if err != nil {
		return nil, err
	}
	s.addLosses(losses...)
	s.readErasures()
	if s.names, err = readNames(o.Dir); errors.Is(err, errDamagedNames) {
		o.Damaged.Report(o.Log, damage.Report{Store: Folder, File: namesFile, Err: err, Lost: "the earlier usage of some consumers is shown as others"})
		s.names.dirty, err = true, nil
	}
	return s, err
}

// use calls f with the database. Unless create is set, it does nothing if there is none.
func (s *Store) use(create bool, f func(*pebble.DB) error) (err error) {
	s.using.RLock()
	defer s.using.RUnlock()
	if s.closing.Err() != nil {
		return errClosed
	}
	defer func() {
		if p := recover(); p != nil { // see pebbledir.Fence.Fatalf
			err = fmt.Errorf("the store of consumers failed: %v", p)
		}
	}()
	db, err := s.open(create)
	if db == nil {
		return err
	}
	if err := s.fence.Load().Err(); err != nil {
		return unavailable("the store of consumers has failed, and will be reopened: " + err.Error())
	}
	return f(db)
}

// closeIfFailed closes the database after a fatal error, so that its next use opens it again.
func (s *Store) closeIfFailed() {
	if s.fence.Load().Err() == nil {
		return
	}
	s.using.Lock()
	defer s.using.Unlock()
	if s.db != nil {
		_ = s.db.Close() // It repeats the fatal error.
	}
	s.db = nil
	s.fence.Store(nil)
}

func (s *Store) open(create bool) (*pebble.DB, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.db != nil {
		return s.db, nil
	}
	dir := filepath.Join(s.o.Dir, dbFolder)
	if _, err := s.o.fs.Stat(dir); !create && errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if s.full() {
		return nil, errFull
	}
	db, err := s.openAndLoad(dir)
	if err != nil && !damage.Environmental(err) {
		kept := dir + ".damaged-" + time.Now().UTC().Format("20060102T150405Z")
		if err := damage.Move(dir, kept); err != nil {
			return nil, err
		}
		s.o.Damaged.Report(s.o.Log, damage.Report{Store: Folder, File: dbFolder, KeptAt: kept, Err: err, Lost: "the usage of consumers begins anew; the newest backup has a copy"})
		s.addLosses(api.UsageGap{Cause: api.GapDamaged, Since: beginning})
		db, err = s.openAndLoad(dir)
	}
	if err != nil {
		return nil, unavailable("open the usage of consumers: " + err.Error())
	}
	s.db = db
	return db, nil
}

func (s *Store) openAndLoad(dir string) (*pebble.DB, error) {
	if err := errors.Join(os.MkdirAll(s.o.Dir, 0o700), atomicfile.SyncDir(filepath.Dir(s.o.Dir))); err != nil {
		return nil, err
	}
	o := &pebble.Options{
		FS: vfs.OnDiskFull(s.o.fs, s.awaitSpace), Merger: sums, FormatMajorVersion: pebble.FormatValueSeparation,
		// The default listener exits the process. The read that found the damage fails.
		EventListener: &pebble.EventListener{DataCorruption: func(c pebble.DataCorruptionInfo) {
			s.o.Log.Error("a file with the usage of consumers is damaged; the newest backup may have a copy", "file", c.Path, "err", c.Details)
		}},
		// The cache includes the memtables. Reads are scans, which the system's cache serves.
		MemTableSize: 2 << 20, CacheSize: 6 << 20, MaxOpenFiles: 128, LBaseMaxBytes: 16 << 20,
		CompactionConcurrencyRange: func() (int, int) { return 1, 1 },
	}
	for i := range o.Levels {
		o.Levels[i].BlockSize = 32 << 10
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionBalanced })
	o.Experimental.CompactionScheduler = pebbledir.NewScheduler()
	s.fence.Store(pebbledir.NewFence(o, s.o.Log))
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The number of an erased consumer must not be used again while it has counts.
	if err := errors.Join(eachSeen(db, func(_ []byte, id consumerID, _ string, _ sum) { s.names.last = max(s.names.last, id) }),
		eachProcess(db, func(key []byte, p process) { s.noteLocked(key, p) }), each(db, kindObjective, s.loadObjectiveLocked)); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func (s *Store) full() bool {
	free, err := diskspace.Free(filepath.Dir(s.o.Dir))
	return err == nil && free < minFree
}

// awaitSpace holds back Pebble's writes on a full disk, because it cannot recover from a failed one.
func (s *Store) awaitSpace() {
	for s.full() && sleep.For(s.closing, time.Second) == nil {
	}
}

// Sync returns when all that was written is on disk.
func (s *Store) Sync() error {
	err := s.use(false, func(db *pebble.DB) error { return db.LogData(nil, pebble.Sync) })
	if errors.Is(err, errClosed) {
		return nil // Close has done it
	}
	return err
}

// Close ends the reads that are under way, and writes everything to disk.
func (s *Store) Close() error {
	s.close()
	s.using.Lock()
	defer s.using.Unlock()
	db := s.db
	s.db = nil
	if db == nil {
		return nil
	}
	return db.Close()
}

// each calls f for the keys of one kind.
func each(db *pebble.DB, kind byte, f func(key, value []byte) error) error {
	return eachBetween(db, []byte{kind}, []byte{kind + 1}, f)
}

func eachBetween(db *pebble.DB, lower, upper []byte, f func(key, value []byte) error) error {
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	return errors.Join(between(it, lower, upper, f), it.Close())
}

// between calls f for the keys from lower up to upper.
func between(it *pebble.Iterator, lower, upper []byte, f func(key, value []byte) error) error {
	it.SetBounds(lower, upper)
	for it.First(); it.Valid(); it.Next() {
		value, err := it.ValueAndErr()
		if err == nil {
			err = f(it.Key(), value)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}
