package rowstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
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
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const formatVersion = 1

// Options configure a DB.
type Options struct {
	Dir string
	// Retention is how long samples and steps of ten seconds are kept, and History the same for
	// counts by hour or day.
	Retention, History time.Duration
	// MaxNames bounds the attribute sets, and also the processes. All of them are in memory.
	MaxNames     int
	MaxExemplars int
	// MaxSamples bounds the memory of a query, at 16 bytes each.
	MaxSamples int
	// Aged returns the time by which rows expire. It may be nil, which stands for the present.
	Aged func() time.Time
	// Full reports whether the disk is too full to write. It may be nil.
	Full func() bool

	// CountedUntil returns the newest time at which traffic was stored elsewhere, or 0. Only a new store
	// asks. It may be nil.
	CountedUntil func() int64
	// Inherit returns the newest points of a sender that were stored elsewhere around a time, by
	// the hash of their attribute sets' labels. The store counts from those. It may be nil.
	Inherit func(sender labels.Labels, around int64) map[uint64]Inherited

	// Rollups may be nil if nobody reads roll-ups.
	Rollups RollupSource
	// Omissions and Hosts have what the spans of stock gateways show. They may be nil.
	Omissions *krakend.Omissions
	Hosts     *krakend.Hosts
	// Masking masks the attribute sets that earlier versions have stored. It may be nil.
	Masking *masking.Series

	Damaged damage.Reporter
	Log     *slog.Logger

	// FS replaces the file system in tests.
	FS vfs.FS
}

// DB is the store. It is safe for concurrent use.
type DB struct {
	o        Options
	dir      *pebbledir.Dir
	fs       smallLogs
	opened   int64
	closed   int64 // when it was last open before that, or 0
	closing  context.Context
	close    context.CancelFunc
	broken   atomic.Bool // it must be reopened
	ahead    atomic.Bool // memory has exports that were not stored
	zstd     *zstd.Encoder
	nextOpen atomic.Int64

	addresses addresses.Book

	commits atomic.Uint64 // counts the batches that Sync must bring to disk
	syncing sync.Mutex    // guards synced; taken before life
	synced  uint64

	maintaining sync.Mutex // guards what follows; taken before life
	expired     int64
	merged      int64

	life     sync.RWMutex // held for reading while pebble is in use; taken before mu
	pebble   *pebble.DB
	repaired bool
	repairs  []loss // what the last repair has lost, until it is stored

	mu       sync.Mutex // guards what follows, and orders the writes
	meta     meta
	cutovers cutovers
	losses   losses
	absences absences
	resumed  bool  // see noteRefusedSinceOpeningLocked
	refused  int64 // when an export was last refused
	pulsed   int64 // when the process was last seen to run; 0 unless Run runs
	merges   merges
	dirty    map[period]dirtyState
	attrSets attrSets
	// newlyMasked has those whose masked names are not stored yet.
	newlyMasked []maskedSet
	explained   map[Meaning]*AttrSet // a cache
	processes   []*process           // by ID
	senders     map[string]*process
	awake       map[*process]bool
	nodes       map[binnacle.NodeID]*node
	mayServe    func(binnacle.NodeID) bool
	writer      Writer
	changes     changes.Log

	unexpected   uint64 // see Unexpected
	pendingBytes int    // in the caches of all processes

	follower   Follower
	saved      uint64 // the serial up to which its saved state has the exports
	aheadSince int64
	// lastUnstored is when an export was last refused for want of room.
	lastUnstored int64
	// unstored has what it has got and the disk has not, by the hash of the sender. Those times
	// move to notified when the store reloads itself, and so forgets them.
	unstored, notified map[uint64]*unstoredCounts

	hidden, maxHidden, maxHiddenEach int // numbers of streams
	deletedExemplars                 uint64

	seenEndpoints seenEndpoints // has its own lock
}

var errUnavailable = errors.New("the store of traffic is closed, or waits for a repair")

// Open opens or creates the store. It repairs and reports damaged files, and leaves a store of a
// newer format alone.
func Open(o Options) (_ *DB, err error) {
	if o.Full == nil {
		o.Full = func() bool { return false }
	}
	if o.Aged == nil {
		o.Aged = time.Now
	}
	db := &DB{
		o: o, fs: smallLogs{cmp.Or(o.FS, vfs.Default)}, opened: time.Now().UnixMilli(),
		awake: map[*process]bool{}, nodes: map[binnacle.NodeID]*node{},
	}
	db.closing, db.close = context.WithCancel(context.Background())
	db.unstored = map[uint64]*unstoredCounts{}
	db.notified = map[uint64]*unstoredCounts{}
	db.mayServe = func(binnacle.NodeID) bool { return false }
	db.maxHidden = math.MaxInt
	db.maxHiddenEach = math.MaxInt
	db.dir = pebbledir.New(pebbledir.Options{
		Dir: o.Dir, FS: db.fs, Store: "metrics/" + tally.StoreFolder, Content: "requests", Version: formatVersion,
		Tuning: tuning, AwaitSpace: db.awaitSpace, Salvage: salvage, LostKeys: db.noteLostKeys, LostBatches: db.noteLostBatches, Now: time.Now, Log: o.Log,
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
		db.noteUnstoredBeforeOpeningLocked()
		db.takeOverLocked()
		db.restoreNodesLocked()
		err = cmp.Or(db.NoteAlive(), db.CutOver(context.Background()), db.storeMasked(context.Background()), db.Sync())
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
		MemTableSize: 2 << 20, MemTableStopWritesThreshold: 8, CacheSize: 12 << 20, MaxOpenFiles: 256,
		// Most exports are deleted by downsampling before eight flushes are compacted.
		L0CompactionThreshold: 16, L0StopWritesThreshold: 48, LBaseMaxBytes: 32 << 20,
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
	if db.dir.Err() != nil {
		db.broken.Store(true)
	}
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

func (db *DB) commitLocked(b batch) error {
	m, scratch := &db.meta, &db.writer.scratch
	if !db.ahead.Load() { // An absence begins with the last commit before the disk has filled.
		m.alive = time.Now().UnixMilli()
	}
	m.nextAttrSet = uint32(len(db.attrSets.byID))
	m.nextProcess = uint32(len(db.processes))
	*scratch = m.encode((*scratch)[:0])
	b.set([]byte{keyMeta}, *scratch)
	db.losses.store(b)
	db.absences.store(b)
	if err := b.Commit(pebble.NoSync); err != nil {
		db.broken.Store(true)
		return err
	}
	db.commits.Add(1)
	return b.Close()
}

// NoteAlive stores that the store is open now, and whose exports are being refused.
func (db *DB) NoteAlive() error {
	if db.ahead.Load() {
		return nil
	}
	return db.change(func() error {
		b := db.newBatch()
		for p := range db.awake {
			if p.refused > p.heard { // No export has stored that.
				b.set(numberedKey(keyProcess, p.id), p.encode(nil))
			}
		}
		return db.commitLocked(b)
	})
}

// retryPause follows failed maintenance, so that a lasting fault does not fill the log.
const retryPause = 10 * time.Second

// Run calls Maintain each second until ctx ends.
func (db *DB) Run(ctx context.Context) {
	var pulse sync.WaitGroup
	defer pulse.Wait()
	pulse.Go(func() { db.pulse(ctx) }) // Maintenance can take longer than a pause.
	for sleep.ToTick(ctx, time.Second) == nil {
		if err := db.Maintain(ctx); err != nil && ctx.Err() == nil {
			db.o.Log.Error("could not maintain the store of traffic; will retry", "err", err)
			_ = sleep.For(ctx, retryPause) // The loop sees the end of ctx.
		}
	}
}

// Maintain repairs, closes gaps, downsamples and expires, as far as these are due.
func (db *DB) Maintain(ctx context.Context) error {
	db.maintaining.Lock()
	defer db.maintaining.Unlock()
	db.repair()
	now := time.Now().UnixMilli()
	var err error
	switch {
	case db.ahead.Load():
		err = db.closeGaps(now)
	case !db.o.Full():
		err = cmp.Or(db.closeGaps(now), db.downsample(ctx, now))
	}
	if err != nil || !isDue(&db.expired, now, traffic.Step) {
		return err
	}
	err = cmp.Or(db.stayAlive(now), db.change(func() error { return db.releaseIdleLocked(now) }))
	if isDue(&db.merged, now, traffic.Minute) {
		err = cmp.Or(err, db.mergeNames(now))
	}
	return cmp.Or(err, db.expire(db.o.Aged().UnixMilli()))
}

// isDue reports whether a task that last ran at some time is to run now, and then moves that time. A
// clock that has been set back does not hold the task up.
func isDue(last *int64, now, every int64) bool {
	if now >= *last && now-*last < every {
		return false
	}
	*last = now
	return true
}

func (db *DB) closeGaps(now int64) (err error) {
	db.mu.Lock()
	db.forgetTheFutureLocked(now)
	due := slices.DeleteFunc(slices.Collect(maps.Keys(db.awake)), func(p *process) bool { return !db.overdueLocked(p, now) })
	db.mu.Unlock()
	for _, p := range due {
		err = cmp.Or(err, db.change(func() error {
			_, hasUnstored := db.unstored[p.Labels.Hash()]
			needsDisk := db.ahead.Load() && !(p.splits() && hasUnstored)
			if !db.awake[p] || needsDisk || !db.overdueLocked(p, now) {
				return nil
			}
			return db.closeGapsLocked(p)
		}))
	}
	return err
}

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
	flushes := !db.o.Full() && db.NoteAlive() == nil
	db.syncing.Lock()
	defer db.syncing.Unlock()
	db.life.Lock()
	defer db.life.Unlock()
	flushes = flushes && db.pebble != nil
	if flushes {
		err = db.guard(db.pebble.Flush)
	}
	err = errors.Join(err, db.closePebble())
	if err == nil { // Pebble syncs its log when it closes.
		db.synced = db.commits.Load()
	}
	if err != nil || !flushes {
		return err
	}
	return db.fs.removeOld(db.o.Dir)
}

func (db *DB) closePebble() error {
	open := db.pebble
	db.pebble = nil
	if open == nil {
		return nil
	}
	return db.guard(func() error { return db.dir.Close(open) })
}
