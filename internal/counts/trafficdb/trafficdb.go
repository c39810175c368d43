// Package trafficdb stores the traffic of gateways as increases, on Pebble and in tiers of time.
// It answers counts for package tally, and serves the gateways' own series to PromQL as views.
// DESIGN.md explains it.
//
// Package metrics owns it, reads OTLP for it, and keeps all other metrics in the TSDB.
package trafficdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/state/damage"
)

// Folder is the store's folder within that of the metrics.
const Folder = "traffic"

const formatVersion = 1

// Options configure a DB.
type Options struct {
	Dir string
	// Retention is how long samples and steps of ten seconds are kept, and History the same for
	// counts by hour or day.
	Retention, History time.Duration
	// MaxNames bounds the shapes, and also the processes. All of them are in memory.
	MaxNames     int
	MaxExemplars int
	// MaxSamples bounds the memory of a query, at 16 bytes each.
	MaxSamples int
	// Full reports whether the disk is too full to write. It may be nil.
	Full func() bool

	// CountedUntil returns the newest time after a given one at which traffic was stored
	// elsewhere, or 0. It may be nil.
	CountedUntil func(after int64) int64
	// Inherit returns the newest points of a sender that were stored elsewhere around a time, by
	// the hash of their shapes' labels. The store counts from those. It may be nil.
	Inherit func(sender labels.Labels, around int64) map[uint64]Inherited

	Damaged damage.Reporter
	Log     *slog.Logger

	fs vfs.FS // for tests
}

// DB is the store. It is safe for concurrent use.
type DB struct {
	o        Options
	dir      *pebbledir.Dir
	fs       *lazyFS
	opened   int64
	closing  context.Context
	close    context.CancelFunc
	broken   atomic.Bool // it must be reopened
	nextOpen atomic.Int64

	maintaining sync.Mutex // guards what follows; taken before life
	zstd        *zstd.Encoder
	expired     int64

	life     sync.RWMutex // held for reading while pebble is in use; taken before mu
	pebble   *pebble.DB
	repaired bool

	mu        sync.Mutex // guards what follows, and orders the writes
	meta      meta
	dirty     map[period]dirt
	shapes    shapes
	explained map[Meaning]*Shape // a cache
	processes []*process         // by ID
	senders   map[string]*process
	awake     map[*process]bool
	nodes     map[binnacle.NodeID]*node
	writer    Writer

	deletedExemplars uint64
}

var errUnavailable = errors.New("the store of traffic is closed, or waits for a repair")

// Open opens or creates the store. It repairs and reports damaged files, and leaves a store of a
// newer format alone.
func Open(o Options) (_ *DB, err error) {
	if o.Full == nil {
		o.Full = func() bool { return false }
	}
	db := &DB{o: o, fs: &lazyFS{FS: cmp.Or(o.fs, vfs.Default)}, opened: time.Now().UnixMilli(), awake: map[*process]bool{}, nodes: map[binnacle.NodeID]*node{}}
	db.closing, db.close = context.WithCancel(context.Background())
	db.dir = pebbledir.New(pebbledir.Options{
		Dir: o.Dir, FS: db.fs, Store: "metrics/" + Folder, Content: "requests", Version: formatVersion,
		Tuning: tuning, AwaitSpace: db.awaitSpace, Salvage: salvage, Now: time.Now, Log: o.Log,
		Damaged: func(r damage.Report) {
			db.repaired = true
			o.Damaged.Report(o.Log, r)
		},
	})
	if db.zstd, err = newCompressor(); err == nil {
		err = db.fs.MkdirAll(o.Dir, 0o700)
	}
	if err == nil {
		err = db.guard(db.reopenLocked)
	}
	if err == nil {
		db.takeOverLocked()
		err = cmp.Or(db.heartbeat(), db.fs.sync())
	}
	if err != nil {
		db.close()
		return nil, errors.Join(fmt.Errorf("open the store of traffic in %s: %w", o.Dir, err), db.closePebble())
	}
	return db, nil
}

// tuning suits values that are compressed already, and that the system's cache serves.
func tuning() *pebble.Options {
	o := &pebble.Options{
		MemTableSize: 4 << 20, MemTableStopWritesThreshold: 4, CacheSize: 16 << 20, MaxOpenFiles: 256, LBaseMaxBytes: 32 << 20,
		CompactionConcurrencyRange: func() (int, int) { return 1, 1 },
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	return o
}

func (db *DB) awaitSpace() {
	for sleep.For(db.closing, time.Second) == nil && db.o.Full() {
	}
}

// guard calls f, and survives the panic with which Pebble reports a failed write.
func (db *DB) guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			db.broken.Store(true)
			db.o.Log.Error("the store of traffic has failed, and will be reopened", "err", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("the store of traffic has failed: %v", p)
		}
	}()
	return f()
}

// use calls f while the database is open.
func (db *DB) use(f func() error) error {
	db.life.RLock()
	defer db.life.RUnlock()
	if db.pebble == nil || db.broken.Load() {
		return errUnavailable
	}
	return db.guard(f)
}

// change calls f as the only writer.
func (db *DB) change(f func() error) error {
	return db.use(func() error {
		db.mu.Lock()
		defer db.mu.Unlock()
		return f()
	})
}

// read calls f with a reader, and again after each repair that f has shown to be necessary.
func (db *DB) read(ctx context.Context, f func(*reader) error) error {
	for {
		err := db.use(func() error {
			db.mu.Lock()
			r, err := db.newReaderLocked(ctx)
			db.mu.Unlock()
			if err != nil {
				return err
			}
			defer r.close()
			return f(r)
		})
		if err == nil || !db.dir.NeedsRepair() || !db.repair() {
			return err
		}
	}
}

func (db *DB) commitLocked(b batch) error {
	m, scratch := &db.meta, &db.writer.scratch
	m.alive, m.nextShape, m.nextProcess = time.Now().UnixMilli(), uint32(len(db.shapes.byID)), uint32(len(db.processes))
	*scratch = m.encode((*scratch)[:0])
	b.set([]byte{keyMeta}, *scratch)
	if err := b.Commit(pebble.Sync); err != nil { // See lazyFS.
		db.broken.Store(true)
		return err
	}
	return b.Close()
}

// heartbeat stores that the store is open now.
func (db *DB) heartbeat() error {
	return db.change(func() error { return db.commitLocked(batch{db.pebble.NewBatch()}) })
}

// Run calls Maintain each second until ctx ends.
func (db *DB) Run(ctx context.Context) {
	for pause := time.Second; sleep.For(ctx, pause) == nil; {
		pause = time.Second
		if err := db.Maintain(ctx); err != nil && ctx.Err() == nil {
			db.o.Log.Error("could not maintain the store of traffic; will retry", "err", err)
			pause = 10 * time.Second
		}
	}
}

// Maintain repairs, closes holes, folds and expires, as far as these are due.
func (db *DB) Maintain(ctx context.Context) error {
	db.maintaining.Lock()
	defer db.maintaining.Unlock()
	db.repair()
	now := time.Now().UnixMilli()
	if !db.o.Full() {
		if err := cmp.Or(db.closeHoles(now), db.fold(ctx, now)); err != nil {
			return err
		}
	}
	if now-db.expired < step {
		return nil
	}
	db.expired = now
	db.mu.Lock()
	db.releaseIdleLocked(now)
	db.mu.Unlock()
	return db.expire(now)
}

func (db *DB) closeHoles(now int64) (err error) {
	db.mu.Lock()
	due := slices.DeleteFunc(slices.Collect(maps.Keys(db.awake)), func(p *process) bool { return !db.overdueLocked(p, now) })
	db.mu.Unlock()
	for _, p := range due {
		err = cmp.Or(err, db.change(func() error {
			if !db.awake[p] || !db.overdueLocked(p, now) {
				return nil
			}
			return db.closeHolesLocked(p)
		}))
	}
	return err
}

// Sync brings all that was written before the call to disk.
func (db *DB) Sync() error { return db.fs.sync() }

// Snapshot makes dir, which must not exist, a copy of the store. Most of its files are hard links.
func (db *DB) Snapshot(dir string) error {
	// No commit may be under way, or the copy of the log would end in half a record.
	db.maintaining.Lock()
	defer db.maintaining.Unlock()
	return db.change(func() error { return db.pebble.Checkpoint(dir, pebble.WithFlushedWAL()) })
}

// Size returns the bytes that the store takes on disk.
func (db *DB) Size() (size int64) {
	_ = db.use(func() error { // A closed store has no size to tell.
		size = int64(db.pebble.Metrics().DiskSpaceUsage())
		return nil
	})
	return size
}

// Close empties the log, and closes the store. Run must have returned.
func (db *DB) Close() error {
	db.close()
	var err error
	if !db.o.Full() && db.heartbeat() == nil {
		err = db.use(func() error { return db.pebble.Flush() })
	}
	db.life.Lock()
	defer db.life.Unlock()
	return errors.Join(err, db.closePebble())
}

func (db *DB) closePebble() error {
	open := db.pebble
	if db.pebble = nil; open == nil {
		return nil
	}
	return db.guard(func() error { return db.dir.Close(open) })
}
