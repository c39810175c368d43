package metrics

import (
	"context"
	"errors"
	"os"

	"github.com/prometheus/prometheus/tsdb/fileutil"

	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// chunkSegmentBytes bounds a file of a block. The TSDB allocates that much even for a small block,
// and its default of 512 MiB would fill a small disk.
const chunkSegmentBytes = 32 << 20

// headroom holds blocks of the disk for the finished chunks of the head. The TSDB writes those once
// a minute and when it closes, and ends the process if it cannot. Free space is not enough, because
// other programs can take it. The file has no name, so it is in no copy.
type headroom struct{ file *os.File }

// hold leaves h empty if it fails.
func (h *headroom) hold(dir string, size int64) {
	if h.file != nil {
		return
	}
	var err error
	if h.file, err = os.CreateTemp(dir, "headroom-"); err == nil && errors.Join(os.Remove(h.file.Name()), fileutil.Preallocate(h.file, size, true)) != nil {
		h.release()
	}
}

func (h *headroom) release() {
	if h.file != nil {
		_ = h.file.Close() // It has no content.
		h.file = nil
	}
}

// guardHead writes the finished chunks as soon as the disk is full, into the headroom if need be.
// Writes are refused from then on, so no further chunk finishes.
func (s *Store) guardHead(ctx context.Context) {
	var room headroom
	defer room.release() // for Close
	for size := s.space.minFree / 4; size > 0; {
		free, err := diskspace.Free(s.opts.Dir)
		switch {
		case err != nil: // The next write logs it.
		case int64(free) >= s.space.minFree+2*size:
			room.hold(s.opts.Dir, size)
		case int64(free) < s.space.minFree && (int64(free) >= size || room.file != nil):
			s.space.refresh()
			if int64(free) < size {
				room.release()
			}
			s.db.ForceHeadMMap()
		}
		if sleep.ToTick(ctx, syncInterval) != nil {
			return
		}
	}
}
