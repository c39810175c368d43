package traces

import (
	"errors"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
