package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/storage/filelock"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// guard refuses writes while the disk is nearly full. A full disk is worse for
// etcd than for most: a failed commit ends the whole process, and it can not
// start again until there is room. Telemetry shares the disk and can fill it in
// minutes, so the guard looks at the disk and not at this state's size. Urgent
// writes pass as long as the disk or the reserve has room.
type guard struct {
	dir string
	min uint64
	log *slog.Logger

	mu   sync.Mutex // guards what follows
	at   time.Time  // when free was read
	free uint64
	low  bool
	// reserve is nil unless it is open. It counts as free.
	reserve *reserve
	// keepsStartRoom is set once the room for the next start is taken. That does not count as free.
	keepsStartRoom bool
}

// urgentRoom is the room that an urgent write needs beyond its own size: for the pages of the
// database file that it changes, its event, its audit record and the copies of the lists.
const urgentRoom = 2 << 20

// maxReserve is several times the room of the largest batch of revocations.
const maxReserve = 32 << 20

// guardEvery is how old a reading of free space may be. At 1 GB/s, more than
// most disks take, it is still less than half of the default margin.
const guardEvery = 50 * time.Millisecond

// startBytes is the disk space needed to start: two log segments and a new database
// file.
const startBytes = 2*walSegmentBytes + 8<<20

func newGuard(dir string, minFree uint64, log *slog.Logger) *guard {
	return &guard{dir: dir, min: minFree, log: log}
}

// check answers state.ErrReadOnly below the limit. An unreadable disk is no reason to
// refuse.
func (g *guard) check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.Sub(g.at) >= guardEvery {
		free, err := diskspace.Free(g.dir)
		if err != nil {
			return nil
		}
		if g.reserve != nil {
			free += uint64(g.reserve.size)
			if want := int64(min(g.min/4, maxReserve)); free >= g.min && g.reserve.size < want {
				_ = g.reserve.resize(want) // the next check tries again
			}
			if room := min(g.min/3, startBytes); !g.keepsStartRoom && free >= g.min+room {
				g.keepsStartRoom = keepStartRoom(g.dir, int64(room)) == nil
			}
		}
		g.at, g.free = now, free
		if low := free < g.min; low != g.low {
			g.low = low
			if low {
				g.log.Error("control state is read-only until the disk has free space again", "dir", g.dir, "free_bytes", free, "needed_bytes", g.min)
			} else {
				g.log.Info("control state is writable again", "dir", g.dir, "free_bytes", free)
			}
		}
	}
	if g.low {
		return fmt.Errorf("%w: the disk of %s has %d MiB free and %d are needed: free some space or grow the disk", state.ErrReadOnly, g.dir, g.free>>20, g.min>>20)
	}
	return nil
}

// admit is check for a write of size bytes.
func (g *guard) admit(ctx context.Context, size int) error {
	err := g.check()
	if err != nil && state.IsUrgent(ctx) && g.makeRoom(size) == nil {
		return nil
	}
	return err
}

// makeRoom frees what a write of size bytes needs.
func (g *guard) makeRoom(size int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reserve == nil {
		return errors.New("the control state has no reserve")
	}
	return g.reserve.makeRoom(urgentRoom + 4*int64(size))
}

// open takes the reserve. A manager that cannot have one still starts.
func (g *guard) open() {
	r, err := openReserve(g.dir)
	if err != nil {
		g.log.Warn("could not reserve disk space; a full disk will refuse revocations too", "dir", g.dir, "err", err)
	}
	g.mu.Lock()
	g.reserve, g.at = r, time.Time{}
	g.mu.Unlock()
	_ = g.check() // it fills the reserve
}

func (g *guard) close() (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reserve != nil {
		err, g.reserve = g.reserve.file.Close(), nil
	}
	return err
}

// MakeRoom serves state.Store.MakeRoom.
func (e *engine) MakeRoom() error { return e.guard.makeRoom(0) }

// checkStart frees the room that the last run has kept, and refuses a start that would end in a panic for lack of it.
func (g *guard) checkStart() error {
	_ = os.Remove(filepath.Join(g.dir, startRoomFile)) // Without it, the rest of the disk decides.
	need := uint64(startBytes)
	if Exists(g.dir) { // It has its first segment.
		need -= walSegmentBytes
	}
	free, err := diskspace.Free(g.dir)
	if err == nil && free < need {
		return fmt.Errorf("open control state: the disk of %s has %d MiB free and the start needs %d: free some space or grow the disk", g.dir, free>>20, need>>20)
	}
	return nil
}

func (g *guard) isLow() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.low
}

func (g *guard) lastFree() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.free
}

const lockFile = "lock"

// lockDir locks the directory for this process. Two etcd servers on one directory
// would block silently.
func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Try(filepath.Join(dir, lockFile))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("control state in %s is in use by another process: stop it, or use another data directory: %w", dir, err)
	} else if err != nil {
		return nil, fmt.Errorf("lock control state: %w", err)
	}
	return lock, nil
}

// Claim makes dir and returns an error if another process has the state in it open.
// It lets a manager find that out before it changes any other file.
func Claim(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the directory for control state: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	return lock.Close()
}
