package etcd

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

// reserve holds blocks of the disk for urgent writes. A margin of free space is not enough,
// because other programs can fill it. The file has no name, so it is in no copy of the
// directory. A reserve is not safe for concurrent use.
type reserve struct {
	file *os.File
	size int64
}

func openReserve(dir string) (*reserve, error) {
	f, err := os.CreateTemp(dir, "reserve-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &reserve{file: f}, nil
}

// startRoomFile holds the blocks for the next start. Unlike a reserve it outlasts the process, so a program that fills
// the disk cannot take them meanwhile. Its length is 0, so a copy of it takes no room.
const startRoomFile = "start-room"

func keepStartRoom(dir string, size int64) error {
	f, err := os.OpenFile(filepath.Join(dir, startRoomFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(allocate(f, size), f.Close())
}

// allocate gives the first size bytes of f their blocks, and leaves its length as it is.
func allocate(f *os.File, size int64) error {
	for {
		if err := fileutil.Preallocate(f, size, false); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// The database file has blocks for databaseAhead more bytes, renewed in steps of databaseStep.
const databaseAhead, databaseStep = 4 << 20, 1 << 20

// allocateDatabase gives the database file blocks beyond its data. etcd flushes a write after
// it has acknowledged it, and ends the process if the disk has filled up in between.
func (e *engine) allocateDatabase() {
	want := e.server.Server.Backend().Size() + databaseAhead
	if runtime.GOOS != "linux" || want < e.allocated.Load()+databaseStep { // elsewhere each call would add blocks
		return
	}
	f, err := os.OpenFile(filepath.Join(e.guard.dir, "etcd", "member", "snap", "db"), os.O_WRONLY, 0)
	if err == nil && errors.Join(allocate(f, want), f.Close()) == nil { // or the next write tries again
		e.allocated.Store(want)
	}
}

// flushIfLow flushes at once on a full disk, so that the room for one write need not hold several.
func (e *engine) flushIfLow() {
	e.closing.RLock()
	defer e.closing.RUnlock()
	if e.guard.isLow() && !e.closed {
		e.server.Server.Backend().ForceCommit()
		e.allocateDatabase()
	}
}

// resize leaves the reserve as it was if the disk has no room for size.
func (r *reserve) resize(size int64) (err error) {
	if size > r.size {
		if err = allocate(r.file, size); err != nil {
			size = r.size
		}
	}
	r.size = size
	return errors.Join(err, r.file.Truncate(size))
}

// makeRoom shrinks the reserve until the disk can take need bytes. It tries that out, because
// the free space that a file system reports knows neither quotas nor the blocks kept for root.
func (r *reserve) makeRoom(need int64) error {
	for {
		size := r.size
		err := r.resize(size + need)
		if err == nil {
			return r.resize(size)
		}
		if size == 0 {
			return err
		}
		if err := r.resize(max(0, size-need)); err != nil {
			return err
		}
	}
}
