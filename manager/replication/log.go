package replication

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/manager/peering"
)

var logFormat = diskqueue.Format{Suffix: ".frames", Magic: "binnacle-replication v1\n", Order: binary.BigEndian, Cursor: "cursor", CursorChecksum: true}

const (
	// logDir holds the log, in a folder named by the ID of its manager.
	logDir = "log"
	// fullFrameBytes is the size of entries at which a frame does not wait for more.
	fullFrameBytes = 2 << 20
	// fullPageBytes is the size of frames at which a page takes no more.
	fullPageBytes = 1 << 20
)

// frameLog is the log of what this manager has received itself. It is safe for
// concurrent use.
type frameLog struct {
	options diskqueue.Options
	log     *slog.Logger
	meters  meters
	packer  *zstd.Encoder // takes its memory at the first use
	on      atomic.Bool   // if set, queue is not nil

	mu       sync.Mutex       // guards what follows
	queue    *diskqueue.Queue // nil until the manager first has a peer
	pending  []byte           // entries of the next frame
	due      *time.Timer      // flushes and syncs; nil while nothing waits for that
	last     uint64           // id of the newest frame, written or lost
	appended chan struct{}    // closed and replaced with each frame
	readers  map[string]readerPosition
	failing  bool // told already
	dropping bool // likewise
}

// readerPosition is what a peer has said of its place in the log.
type readerPosition struct {
	From diskqueue.Position `json:"from"` // what it reads next
	Keep diskqueue.Position `json:"keep"` // what it would read after a crash
	// DropsSpans says that it needs only the senders of spans.
	DropsSpans bool `json:"drops_spans,omitempty"`
}

// openLog opens the log if it exists or is needed. It is on in a group, and while it
// holds frames that the stores may lack. last is the newest frame that is known.
func openLog(dir string, maxBytes int64, last uint64, inGroup bool, log *slog.Logger, m meters) (*frameLog, error) {
	l := &frameLog{
		options: diskqueue.Options{Dir: dir, Format: logFormat, MaxBytes: maxBytes},
		log:     log, meters: m, packer: newPacker(), last: last, appended: make(chan struct{}), readers: map[string]readerPosition{},
	}
	_, err := os.Stat(dir)
	if err != nil && !inGroup {
		return l, nil
	}
	if l.queue, err = diskqueue.Open(l.options); err != nil {
		return nil, err
	}
	_, bytes := l.queue.Size()
	l.on.Store(inGroup || bytes > 0)
	return l, nil
}

// turnOn begins to log, and reports whether the log is on.
func (l *frameLog) turnOn() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.on.Load() {
		return true
	}
	if l.queue == nil {
		q, err := diskqueue.Open(l.options)
		l.noteLocked(err)
		if err != nil {
			return false
		}
		l.queue = q
	}
	l.nextIDLocked() // stands for all that was not logged
	l.on.Store(true)
	return true
}

// turnOff ends logging and empties the log.
func (l *frameLog) turnOff() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.on.Swap(false) {
		l.pending = nil
		l.noteLocked(l.queue.Release(l.queue.End()))
	}
}

// nextIDLocked takes ids from the clock, so that they rise after a crash, too.
func (l *frameLog) nextIDLocked() (id, previous uint64) {
	previous, l.last = l.last, max(l.last+1, uint64(time.Now().UnixNano()))
	return l.last, previous
}

// add logs an entry within frameInterval, or at once.
func (l *frameLog) add(k kind, o binnacle.Origin, body encoder, atOnce bool) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending, err = appendEntry(l.pending, k, o, body); err != nil {
		l.nextIDLocked()
		l.noteLocked(err)
		return err
	}
	if l.due == nil {
		l.due = time.AfterFunc(frameInterval, l.flushAndSync)
	}
	if atOnce || len(l.pending) >= fullFrameBytes {
		return l.flushLocked()
	}
	return nil
}

func (l *frameLog) flushAndSync() {
	l.mu.Lock()
	l.due = nil
	_ = l.flushLocked() // noted there
	l.mu.Unlock()
	if err := l.queue.Sync(); err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.noteLocked(err)
	}
}

// flushLocked makes a frame of what is pending. A frame that cannot be written is
// lost, and readers see that from the next one.
func (l *frameLog) flushLocked() error {
	if len(l.pending) == 0 {
		return nil
	}
	id, previous := l.nextIDLocked()
	b := encodeFrame(l.packer, id, previous, time.Now(), l.pending)
	l.pending = reuse(l.pending)
	dropped, err := l.queue.Append(b)
	l.meters.dropped.AddInt64(dropped)
	if dropped > 0 && !l.dropping {
		l.dropping = true
		l.log.Warn("the replication log is full: an offline manager will have a gap in its telemetry; see --replication-max-bytes", "max_bytes", l.options.MaxBytes)
	}
	l.noteLocked(err)
	if err != nil {
		l.meters.dropped.Inc()
		return err
	}
	l.meters.logged.Add(len(b))
	close(l.appended)
	l.appended = make(chan struct{})
	return nil
}

// reuse empties a buffer, and lets go of one that an unusually large request grew.
func reuse(b []byte) []byte {
	if cap(b) > 4*fullFrameBytes {
		return nil
	}
	return b[:0]
}

// noteLocked logs the first of a run of errors.
func (l *frameLog) noteLocked(err error) {
	if err != nil && !l.failing {
		l.log.Error("the replication log cannot be written: the other managers will miss telemetry", "err", err)
	}
	l.failing = err != nil
}

// end flushes, and returns the position behind the newest frame and its id.
func (l *frameLog) end() (diskqueue.Position, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.flushLocked() // noted there
	return l.queue.End(), l.last
}

// read returns the encoded page that begins at from. If it holds no frame, more is
// closed when there is one; otherwise more is nil. The log must have been on.
func (l *frameLog) read(from diskqueue.Position) (page []byte, more <-chan struct{}, err error) {
	l.mu.Lock()
	page, more = beginPage(time.Now(), l.last), l.appended // frames that are not in the queue yet are younger
	l.mu.Unlock()
	for len(page) < fullPageBytes {
		data, next, err := l.queue.Read(from)
		if errors.Is(err, io.EOF) {
			markLast(page)
			break
		} else if _, damaged := errors.AsType[*diskqueue.DamageError](err); damaged {
			l.log.Warn("skipped a damaged part of the replication log", "err", err)
		} else if err != nil {
			return nil, nil, err
		} else {
			page, more = appendToPage(page, data, next), nil
		}
		from = next
	}
	return page, more, nil
}

func (l *frameLog) noteReader(id string, p readerPosition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers[id] = p
}

// allDropSpans reports whether each of the peers has said that it stores no spans.
func (l *frameLog) allDropSpans(peers []peering.Peer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(peers, func(p peering.Peer) bool { return !l.readers[p.ID].DropsSpans })
}

// position returns what a peer reads next.
func (l *frameLog) position(id string) diskqueue.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.readers[id].From
}

// fetchedBy reports whether a peer has read all frames.
func (l *frameLog) fetchedBy(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _, err := l.queue.Read(l.readers[id].From)
	return errors.Is(err, io.EOF)
}

// trim gives up what neither this manager, which needs all from keep on, nor any
// peer needs. A peer that has not asked since the start needs everything.
func (l *frameLog) trim(keep diskqueue.Position, peers []peering.Peer) error {
	l.mu.Lock()
	for _, p := range peers {
		if k := l.readers[p.ID].Keep; k.Compare(keep) < 0 {
			keep = k
		}
	}
	l.dropping = l.dropping && l.bytes() > l.options.MaxBytes/2
	l.mu.Unlock()
	return l.queue.Release(keep)
}

func (l *frameLog) bytes() int64 {
	if !l.on.Load() {
		return 0
	}
	_, n := l.queue.Size()
	return n
}

func (l *frameLog) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue == nil {
		return nil
	}
	if l.due != nil {
		l.due.Stop()
	}
	return errors.Join(l.flushLocked(), l.queue.Close())
}
