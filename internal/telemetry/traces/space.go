package traces

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// roomAhead is the room that is kept for new spans. They arrive while the files of dropped hours are being deleted.
	roomAhead = 32 << 20
	// makeRoomEvery lets those files go before the room is measured again.
	makeRoomEvery = 15 * time.Second
)

// makeRoom drops the oldest hours if the newest spans would otherwise be refused. It drops none if all of them would
// not be enough, as when another program fills the disk.
func (s *Store) makeRoom(ctx context.Context) {
	if s.o.Room == nil || s.o.MaxBytes > 0 || time.Since(s.soughtRoom) < makeRoomEvery {
		return
	}
	room := s.o.Room()
	if room >= roomAhead {
		return
	}
	s.soughtRoom = time.Now()
	size, sum := s.sizes()
	oldest := oversized(slices.Collect(maps.Keys(size)), size, sum-min(sum, uint64(roomAhead-room)))
	for _, p := range oldest {
		room += int64(size[p])
	}
	if len(oldest) == 0 || room <= 0 {
		return
	}
	s.dropAll(oldest, "disk space")
	s.shortened.Store(time.Now().UnixMilli())
	// The deletion frees nothing until it has met the tables.
	if err := s.db.Compact(ctx, key(oldest[0], 0), key(oldest[len(oldest)-1]+1, 0), false); err != nil && ctx.Err() == nil {
		s.log.Warn("could not free the space of dropped traces", "err", err)
	}
}

// Shortened returns when hours were last dropped for want of disk space. It is 1970 if none were since the store opened.
func (s *Store) Shortened() time.Time { return time.UnixMilli(s.shortened.Load()) }

// checkSpace stops or resumes writes according to the free disk space.
func (s *Store) checkSpace() {
	if s.o.MinFreeBytes < 0 {
		return
	}
	u, err := s.o.fs.GetDiskUsage(s.o.Dir)
	if err != nil {
		if !errors.Is(err, vfs.ErrUnsupported) && !errors.Is(err, os.ErrNotExist) {
			s.log.Warn("could not determine the free disk space", "dir", s.o.Dir, "err", err)
		}
		return
	}
	s.setFull(u.AvailBytes < uint64(s.o.MinFreeBytes), u.AvailBytes)
}

func (s *Store) setFull(full bool, free uint64) {
	s.mu.Lock()
	was := s.full
	s.full = full
	switch {
	case full && !was:
		close(s.halted)
	case was && !full:
		s.halted = make(chan struct{})
	}
	s.mu.Unlock()
	switch {
	case full && !was:
		s.log.Error("disk is full: spans are refused until space is freed", "dir", s.o.Dir, "free", free, "need", s.o.MinFreeBytes)
	case was && !full:
		s.log.Info("disk space is available; accepting spans again", "dir", s.o.Dir, "free", free)
	}
}

// spacePoll is how often a blocked write checks for free space.
const spacePoll = 250 * time.Millisecond

// awaitSpace blocks Pebble's writes on a full disk until there is space or the store
// closes. Pebble could not recover from a failed write to its log or manifest.
// Meanwhile new spans are refused and reads continue.
func (s *Store) awaitSpace() {
	s.setFull(true, 0)
	poll := time.NewTicker(spacePoll)
	defer poll.Stop()
	for {
		select {
		case <-s.closing:
			return
		case <-poll.C:
			u, err := s.o.fs.GetDiskUsage(s.o.Dir)
			if err != nil || u.AvailBytes < uint64(max(s.o.MinFreeBytes, 1<<20)) {
				continue
			}
			s.setFull(false, u.AvailBytes)
			return
		}
	}
}
