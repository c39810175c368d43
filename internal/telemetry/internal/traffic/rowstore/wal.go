package rowstore

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Sync returns when all that was written before the call is on disk. Concurrent calls share one sync,
// and writes go on meanwhile.
func (db *DB) Sync() error {
	wanted := db.commits.Load()
	db.syncing.Lock()
	defer db.syncing.Unlock()
	if db.synced >= wanted {
		return nil
	}
	covered := db.commits.Load()
	err := db.use(func() error { return db.pebble.LogData(nil, pebble.Sync) })
	if err == nil {
		db.synced = covered
	}
	return err
}

// smallLogs is a file system on which Pebble's logs take only the space of their records.
type smallLogs struct{ vfs.FS }

// Create implements vfs.FS.
func (fs smallLogs) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || filepath.Ext(name) != ".log" {
		return f, err
	}
	return withoutPreallocation{f}, nil
}

type withoutPreallocation struct{ vfs.File }

func (withoutPreallocation) Preallocate(_, _ int64) error { return nil }

// ReuseForWrite implements vfs.FS. A reused log would keep its size.
func (fs smallLogs) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.Remove(old); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return fs.Create(name, category)
}

// removeOld removes all logs but the newest, which Pebble has kept for reuse. It must have been flushed and closed.
func (fs smallLogs) removeOld(dir string) error {
	names, err := fs.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".log" })
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	for i := 0; i < len(names)-1 && err == nil; i++ {
		err = fs.Remove(fs.PathJoin(dir, names[i]))
	}
	return err
}
