package rowstore

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// lazyFS makes a synced commit cheap. Pebble keeps other commits in its own memory, where they
// end with the process. On a lazyFS, a commit returns once the operating system has it, and reaches
// the disk with the next call of sync.
type lazyFS struct {
	vfs.FS
	mu  sync.Mutex // guards log
	log *lazyLog   // the one being written, or nil
}

type lazyLog struct {
	vfs.File
	fs      *lazyFS
	pending atomic.Bool
}

// Create implements vfs.FS.
func (fs *lazyFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || filepath.Ext(name) != ".log" || category != "pebble-wal" {
		return f, err
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.log = &lazyLog{File: f, fs: fs}
	return fs.log, nil
}

// ReuseForWrite implements vfs.FS. A reused log would keep its size, and speeds up only frequent syncs.
func (fs *lazyFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.Remove(old); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return fs.Create(name, category)
}

// removeOldLogs removes all logs but the newest, which Pebble has kept for reuse. It must have been flushed and closed.
func (fs *lazyFS) removeOldLogs(dir string) error {
	names, err := fs.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".log" })
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	for i := 0; i < len(names)-1 && err == nil; i++ {
		err = fs.Remove(fs.PathJoin(dir, names[i]))
	}
	return err
}

func (fs *lazyFS) sync() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.log == nil || !fs.log.pending.Swap(false) {
		return nil
	}
	return fs.log.File.SyncData()
}

func (l *lazyLog) Preallocate(_, _ int64) error { return nil }
func (l *lazyLog) Sync() error                  { return l.SyncData() }

func (l *lazyLog) SyncData() error {
	l.pending.Store(true)
	return nil
}

// Close syncs, because Pebble relies on a log being whole before the next begins.
func (l *lazyLog) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	if l.fs.log == l {
		l.fs.log = nil
	}
	return errors.Join(l.File.SyncData(), l.File.Close())
}
