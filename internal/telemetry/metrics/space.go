package metrics

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
)

// ErrReadOnly means that the store refuses writes. Queries still work.
var ErrReadOnly = errors.New("metrics store is read-only")

// space keeps the store from filling its disk, which the TSDB cannot handle. A torn
// log record hides all later ones from the next start, and a chunk file that cannot
// grow ends the process. So writes are refused as retryable while a reserve is still
// free.
//
// Safe for concurrent use.
type space struct {
	dir     string
	minFree int64 // negative turns the check off
	usage   func(dir string) (free, size uint64, err error)
	log     *slog.Logger
	refused *vm.Counter

	next atomic.Int64 // time of the next check, Unix ms
	full atomic.Bool
	torn atomic.Pointer[error] // the write error that may have torn the log
}

// spaceInterval is how often writes check the free space. At 50 MB a second, that
// uses a tenth of the default reserve.
const spaceInterval = 100 * time.Millisecond

// check returns an *Unavailable while nothing may be written.
func (sp *space) check(now time.Time) error {
	if next, ms := sp.next.Load(), now.UnixMilli(); ms >= next && sp.next.CompareAndSwap(next, ms+spaceInterval.Milliseconds()) {
		sp.refresh()
	}
	var err error
	switch torn := sp.torn.Load(); {
	case torn != nil:
		err = fmt.Errorf("%w: its log could not be written, restart the manager: %w", ErrReadOnly, *torn)
	case sp.full.Load():
		err = fmt.Errorf("%w: less than %d bytes are free in %s, free some space or lower the retention", ErrReadOnly, sp.minFree, sp.dir)
	default:
		return nil
	}
	sp.refused.Inc()
	return &Unavailable{After: retryAfter, Err: err}
}

// refresh reads the free space, and logs when writes stop or resume.
func (sp *space) refresh() {
	if sp.minFree < 0 {
		return
	}
	free, _, err := sp.usage(sp.dir)
	if err != nil {
		if !errors.Is(err, errors.ErrUnsupported) {
			sp.log.Warn("could not determine the free disk space", "dir", sp.dir, "err", err)
		}
		return
	}
	full := free < uint64(sp.minFree)
	switch was := sp.full.Swap(full); {
	case full && !was:
		sp.log.Error("disk is full: metrics are refused until space is freed", "dir", sp.dir, "free", free, "need", sp.minFree)
	case was && !full:
		sp.log.Info("disk space is available; accepting metrics again", "dir", sp.dir, "free", free)
	}
}

// readOnly says whether writes are refused.
func (sp *space) readOnly() bool { return sp.full.Load() || sp.torn.Load() != nil }

// tear stops all writes after a failed write to the log. Anything after a torn
// record would be lost at the next start.
func (sp *space) tear(err error) {
	if sp.torn.CompareAndSwap(nil, &err) {
		sp.log.Error("the log of the metrics store could not be written: metrics are refused until the manager is restarted", "dir", sp.dir, "err", err)
	}
}
