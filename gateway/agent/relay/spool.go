package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

// spool keeps exports on disk while the manager is away, one in each record of a queue
// (see appendRecord). After a power cut some exports are sent twice, which does no harm:
// their points have timestamps.
//
// A record that the disk damaged is skipped and counted. Bodies that came
// uncompressed are kept and sent as gzip; decoded they are the same bytes.
//
// It belongs to the goroutine that delivers; others may only call size.
type spool struct {
	queue *diskqueue.Queue
	log   *slog.Logger
	m     *spoolMetrics

	head     *spooled // the last result of oldest, if it is still there
	dirty    bool
	lastSync time.Time
}

// spooled is an export with its position in the spool.
type spooled struct {
	export
	node binnacle.NodeID
	next diskqueue.Position // of the following record
}

type spoolMetrics struct {
	dropped, damaged, errors *metrics.Counter
}

func newSpoolMetrics(set *metrics.Set) *spoolMetrics {
	return &spoolMetrics{
		dropped: set.GetOrCreateCounter("binnacle_agent_spool_dropped_total"),
		damaged: set.GetOrCreateCounter("binnacle_agent_spool_damaged_total"),
		errors:  set.GetOrCreateCounter("binnacle_agent_spool_errors_total"),
	}
}

var spoolFormat = diskqueue.Format{Suffix: ".seg", Magic: "binnacle-spool v1\n", Order: binary.LittleEndian, Cursor: "cursor", CursorChecksum: true}

// syncEvery bounds how much of the spool a power cut can lose. A killed process loses
// nothing.
const syncEvery = time.Second

// openSpool opens what earlier runs left in dir.
func openSpool(dir string, limit int64, log *slog.Logger, m *spoolMetrics) (*spool, error) {
	q, err := diskqueue.Open(diskqueue.Options{Dir: dir, Format: spoolFormat, MaxBytes: limit})
	if err != nil {
		return nil, fmt.Errorf("telemetry spool: %w", err)
	}
	return &spool{queue: q, log: log.With("spool_bytes", limit), m: m}, nil
}

// put appends e, dropping the oldest exports if there is no room. An error
// means that e is not kept.
func (s *spool) put(e export, node binnacle.NodeID) error {
	dropped, err := s.queue.Append(appendRecord(nil, compressed(e), node))
	if dropped > 0 {
		s.head = nil
		s.m.dropped.AddInt64(dropped)
		s.log.Warn("the telemetry spool is full; the oldest exports were dropped", "exports", dropped)
	}
	if err != nil {
		s.m.errors.Inc()
		return fmt.Errorf("telemetry spool: %w", err)
	}
	s.dirty = true
	return nil
}

// oldest returns the oldest export without removing it; false when there is none, or
// none can be read now.
func (s *spool) oldest() (spooled, bool) {
	for s.head == nil {
		data, next, err := s.queue.Peek()
		if d, ok := errors.AsType[*diskqueue.DamageError](err); ok {
			s.skip(next, max(d.Items, 1), err)
			continue
		} else if err != nil {
			if !errors.Is(err, io.EOF) {
				s.m.errors.Inc()
			}
			return spooled{}, false
		}
		e, err := decodeRecord(data)
		if err != nil {
			s.skip(next, 1, err)
			continue
		}
		e.next, s.head = next, &e
	}
	return *s.head, true
}

// skip gives up the damaged exports before next.
func (s *spool) skip(next diskqueue.Position, exports int64, err error) {
	s.m.damaged.AddInt64(exports)
	s.log.Warn("skipped a damaged part of the telemetry spool", "exports", exports, "err", err)
	s.done(spooled{next: next})
}

// done removes the export that oldest returned, if it is still there.
func (s *spool) done(e spooled) {
	s.head = nil
	if err := s.queue.Release(e.next); err != nil {
		s.m.errors.Inc() // some exports will be sent twice
	}
}

// size returns the number and bytes of the pending exports.
func (s *spool) size() (exports int, bytes int64) {
	items, bytes := s.queue.Size()
	return int(items), bytes
}

// syncIfDue syncs the spool if that is due. It returns the time of the next sync, or
// zero if none is needed.
func (s *spool) syncIfDue(now time.Time) time.Time {
	if !s.dirty {
		return time.Time{}
	}
	if due := s.lastSync.Add(syncEvery); now.Before(due) {
		return due
	}
	s.recordSync(s.queue.Sync())
	s.dirty, s.lastSync = false, now
	return time.Time{}
}

// close syncs and closes the files. Pending exports stay for the next run.
func (s *spool) close() { s.recordSync(s.queue.Close()) }

func (s *spool) recordSync(err error) {
	if err != nil {
		s.m.errors.Inc()
		s.log.Warn("could not sync the telemetry spool to disk", "err", err)
	}
}
