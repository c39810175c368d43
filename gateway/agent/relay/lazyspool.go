package relay

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
)

// errNoSpool is returned if the spool is disabled or not open.
var errNoSpool = errors.New("there is no telemetry spool")

// lazySpool wraps a spool that may be disabled or not open yet. Opening scans the whole
// spool, so it happens in the background.
type lazySpool struct {
	dir string
	max int64 // negative: off
	m   *spoolMetrics

	mu sync.Mutex // guards s
	s  *spool
}

// open opens the spool. A failure is logged, and telemetry then waits in memory only.
func (b *lazySpool) open(log *slog.Logger) {
	if b.max < 0 {
		return
	}
	s, err := openSpool(b.dir, b.max, log, b.m)
	if err != nil {
		log.Error("could not open the telemetry spool; buffering in memory only", "err", err)
		return
	}
	if n, bytes := s.size(); n > 0 {
		log.Info("found unsent telemetry in the spool", "exports", n, "bytes", bytes)
	}
	b.mu.Lock()
	b.s = s
	b.mu.Unlock()
}

func (b *lazySpool) get() *spool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.s
}

func (b *lazySpool) oldest() (spooled, bool) {
	if s := b.get(); s != nil {
		return s.oldest()
	}
	return spooled{}, false
}

func (b *lazySpool) put(e export, node binnacle.NodeID) error {
	if s := b.get(); s != nil {
		return s.put(e, node)
	}
	return errNoSpool
}

func (b *lazySpool) done(e spooled) {
	if s := b.get(); s != nil {
		s.done(e)
	}
}

func (b *lazySpool) size() (exports int, bytes int64) {
	if s := b.get(); s != nil {
		return s.size()
	}
	return 0, 0
}

func (b *lazySpool) syncIfDue(now time.Time) time.Time {
	if s := b.get(); s != nil {
		return s.syncIfDue(now)
	}
	return time.Time{}
}

// close closes the spool. Pending exports stay on disk.
func (b *lazySpool) close() {
	b.mu.Lock()
	s := b.s
	b.s = nil
	b.mu.Unlock()
	if s != nil {
		s.close()
	}
}
