package pebbledir

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A Fence ends one open database at its first fatal error, and lets the process live.
//
// Pebble expects a fatal error to end the process, because it no longer knows what is on disk. Behind a
// closed fence every write fails, so the disk stays as that end would have left it. The owner must close
// the database, and can then open it again with a new Fence. A Fence is safe for concurrent use.
type Fence struct {
	log   *slog.Logger
	fatal atomic.Pointer[error]
}

// NewFence puts a fence around the file system of o, and makes it the logger of o.
func NewFence(o *pebble.Options, log *slog.Logger) *Fence {
	f := &Fence{log: log}
	o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(f.admit))
	o.Logger = f
	return f
}

// Err returns the fatal error, or nil. f may be nil.
func (f *Fence) Err() error {
	if f == nil || f.fatal.Load() == nil {
		return nil
	}
	return *f.fatal.Load()
}

// retryPause slows the flushes and compactions of a failed database, which Pebble retries at once.
const retryPause = 100 * time.Millisecond

func (f *Fence) admit(op errorfs.Op) error {
	err := f.Err()
	if err == nil || op.Kind.ReadOrWrite() == errorfs.OpIsRead {
		return nil
	}
	if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
		time.Sleep(retryPause)
	}
	return err
}

// Infof implements pebble.Logger. These messages are meant for Pebble's developers.
func (f *Fence) Infof(format string, args ...any) {
	if f.log.Enabled(context.Background(), slog.LevelDebug) {
		f.log.Debug("pebble", "message", fmt.Sprintf(format, args...))
	}
}

// Errorf implements pebble.Logger. It leaves out the errors that the closed fence causes.
func (f *Fence) Errorf(format string, args ...any) {
	if f.Err() == nil {
		f.log.Warn("pebble", "message", fmt.Sprintf(format, args...))
	}
}

// failedCommit is part of the message with which Pebble reports that it could not write or sync its log.
const failedCommit = "fatal commit error"

// Fatalf implements pebble.Logger, and closes the fence.
//
// A failed commit would return nil after this call, so Fatalf then panics, and the caller of that commit
// must recover. Other fatal errors happen in Pebble's own goroutines, where a panic would end the process.
// Their flush or compaction fails when Fatalf returns.
func (f *Fence) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	if f.fatal.CompareAndSwap(nil, &err) {
		f.log.Error("fatal error in pebble", "err", err)
	}
	if strings.Contains(format, failedCommit) {
		panic(err)
	}
}
