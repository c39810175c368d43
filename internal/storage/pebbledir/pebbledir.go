// Package pebbledir opens the Pebble database in a folder, and repairs its damaged logs, tables
// and manifest. It keeps what is readable, and a copy of each damaged file beside the folder. The
// stores of traces and of traffic own their keys, and decide when to close for a repair.
package pebbledir

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// pebbleFormat is pinned, so that upgrading Pebble never changes stored data by
// itself. Raise it one release after Pebble can read the new format.
const pebbleFormat = pebble.FormatValueSeparation

// Options describe a database. Only LostKeys and LostBatches may be nil.
type Options struct {
	Dir string
	FS  vfs.FS
	// Store is its folder below the data directory, and Content a plural for what it holds.
	Store, Content string
	// Version is the newest format of the store that can be read.
	Version int
	// Tuning returns new options for Pebble.
	Tuning func() *pebble.Options
	// AwaitSpace holds back a write on a full disk, because Pebble cannot recover from a failed one.
	AwaitSpace func()
	// Salvage copies entries to an empty database, after the manifest was lost.
	Salvage func(to *pebble.DB, from Entries) error
	// MinFreeBytes must be left after that copy.
	MinFreeBytes int64

	// LostKeys is told that a repair has lost keys from first to last, and LostBatches that it has lost
	// the batches between two others. A nil argument stands for an unknown end.
	LostKeys    func(first, last []byte)
	LostBatches func(before, after []byte)

	Damaged func(damage.Report)
	Now     func() time.Time
	Log     *slog.Logger
}

// Entries calls do with all readable point entries, in no order. It can be called again.
type Entries func(do func(key pebble.InternalKey, value []byte) error) error

// Dir is the folder of a database. Only NeedsRepair and Err are safe for concurrent use.
type Dir struct {
	o           Options
	lock        *pebble.Lock
	fence       atomic.Pointer[Fence] // of the database that was opened last
	corruptions corruptions
	nextRepair  atomic.Int64 // the earliest next attempt, Unix ns
}

// New returns a Dir without opening it.
func New(o Options) *Dir { return &Dir{o: o, corruptions: make(corruptions, 64)} }

func (d *Dir) options() *pebble.Options {
	o := d.o.Tuning()
	o.FS = vfs.OnDiskFull(d.o.FS, d.o.AwaitSpace)
	o.FormatMajorVersion = pebbleFormat
	// The default listener exits the process, and would do so at every start.
	o.EventListener = &pebble.EventListener{DataCorruption: d.corruptions.report}
	return o
}

// Close closes the database that Open has returned.
func (d *Dir) Close(db *pebble.DB) error { return errors.Join(db.Close(), d.lock.Close()) }

// Err returns the fatal error after which the open database writes nothing more, or nil. See Fence.
func (d *Dir) Err() error { return d.fence.Load().Err() }

// errInUse says that another process has the store open.
var errInUse = errors.New("another process uses it")

// lenient lets Pebble open a database with truncated or missing tables.
func lenient(o *pebble.Options) { o.DisableConsistencyCheck = true }

func (d *Dir) openDB(change ...func(*pebble.Options)) (*pebble.DB, error) {
	opts := d.options()
	d.fence.Store(NewFence(opts, d.o.Log))
	for _, f := range change {
		f(opts)
	}
	lock, err := pebble.LockDirectory(d.o.Dir, d.o.FS)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errInUse, err)
	}
	opts.Lock = lock
	opts.Experimental.CompactionScheduler = NewScheduler()
	db, err := pebble.Open(d.o.Dir, opts)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	d.lock = lock
	return db, nil
}
