// Package diskqueue is a bounded first-in-first-out queue of records on disk. Nodes
// spool telemetry in it for the manager, and managers for a remote engine or their
// peers.
//
// Delivery is at least once. A killed process loses nothing that was appended,
// and a power failure nothing that was synced. A full queue drops its oldest
// segment. Damage costs the records that it hits.
//
// A single consumer calls Peek and Release. Several consumers each keep a Position,
// call Read, and release up to the slowest one. The caller interprets records, decides
// when to sync and reports losses.
package diskqueue

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// maxSegmentBytes is the size at which a new segment begins. Smaller segments
// need more files; larger ones drop more at once from a full queue.
const maxSegmentBytes = 4 << 20

// Options configures a Queue.
type Options struct {
	Dir    string
	Format Format
	// MaxBytes bounds the segments together.
	MaxBytes int64
	// Items says how many items a record counts for, given up to eight of its
	// first bytes. With nil, each record is one item.
	Items func(prefix []byte) int64
}

// Position is a place in a queue. Positions only rise, also across restarts.
// The zero Position lies before all records.
type Position struct {
	Segment uint64 `json:"segment"`
	Offset  int64  `json:"offset"`
}

// Compare orders positions as cmp.Compare does numbers.
func (p Position) Compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Segment, o.Segment), cmp.Compare(p.Offset, o.Offset))
}

// Queue is an open queue. It is safe for concurrent use.
type Queue struct {
	o Options

	mu       sync.Mutex // guards what follows
	segments []*segment // oldest first
	newest   uint64     // the highest segment id so far
	out      *os.File   // the last segment, if this process began it
	cursor   *os.File   // nil after Close
}

type segment struct {
	id    uint64
	head  int64 // offset of the first record that was not released
	size  int64
	items int64 // from head on
}

// Open opens or makes a queue. It reads only the headers of records: damage shows
// when a record is read. Without a usable cursor the queue begins with its
// oldest segment.
func Open(o Options) (*Queue, error) {
	if o.Items == nil {
		o.Items = func([]byte) int64 { return 1 }
	}
	q := &Queue{o: o}
	if err := q.load(); err != nil {
		return nil, fmt.Errorf("open the queue in %s: %w", o.Dir, err)
	}
	return q, nil
}

func (q *Queue) load() error {
	if err := os.MkdirAll(q.o.Dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(q.o.Dir) // sorted by name, and so by id
	if err != nil {
		return err
	}
	for _, e := range entries {
		id, ok := q.o.Format.segmentID(e.Name())
		if !ok {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		q.segments = append(q.segments, &segment{id: id, head: min(q.o.Format.start(), info.Size()), size: info.Size()})
		q.newest = id
	}
	if q.cursor, err = os.OpenFile(filepath.Join(q.o.Dir, q.o.Format.Cursor), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return err
	}
	var b [32]byte
	n, _ := q.cursor.ReadAt(b[:], 0) // an unreadable cursor is a missing one
	at := q.o.Format.decodeCursor(b[:n])
	if q.o.Format.CursorChecksum {
		q.newest = max(q.newest, at.Segment)
	}
	for _, s := range q.segments {
		s.items = q.count(s, s.head, s.size)
	}
	if slices.ContainsFunc(q.segments, func(s *segment) bool { return s.id == at.Segment && at.Offset <= s.size }) {
		q.releaseLocked(at)
	}
	return nil
}

func (q *Queue) path(s *segment) string {
	return filepath.Join(q.o.Dir, q.o.Format.segmentName(s.id))
}

// Append adds a record, which must not be empty, and returns how many items
// were dropped to make room. A record larger than the whole queue is dropped
// itself. After an error the record is not in the queue.
func (q *Queue) Append(data []byte) (dropped int64, err error) {
	if len(data) == 0 {
		panic("BUG: diskqueue: empty record")
	}
	b := q.o.Format.encodeRecord(data)
	items, room := q.o.Items(data[:min(len(data), prefixBytes)]), q.o.MaxBytes-q.o.Format.start()-int64(len(b))
	if room < 0 {
		return items, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cursor == nil {
		return 0, fs.ErrClosed
	}
	for _, s := range q.segments {
		room -= s.size
	}
	for room < 0 {
		room += q.segments[0].size
		dropped += q.segments[0].items
		q.removeFirstLocked()
	}
	s, err := q.writableLocked(int64(len(b)))
	if err != nil {
		return dropped, err
	}
	if _, err := q.out.WriteAt(b, s.size); err != nil {
		return dropped, errors.Join(err, q.out.Truncate(s.size))
	}
	s.size += int64(len(b))
	s.items += items
	return dropped, nil
}

// writableLocked returns a segment with room for n more bytes. It never reuses an
// earlier process's segment, whose end may be torn.
func (q *Queue) writableLocked(n int64) (*segment, error) {
	start := q.o.Format.start()
	if q.out != nil {
		s := q.segments[len(q.segments)-1]
		if s.size == start || s.size+n <= min(maxSegmentBytes, q.o.MaxBytes/8) {
			return s, nil
		}
		if err := q.sealLocked(); err != nil {
			return nil, err
		}
	}
	// Ids follow the clock, so that positions rise even if the folder was emptied.
	q.newest = max(q.newest+1, uint64(max(time.Now().UnixNano(), 0)))
	s := &segment{id: q.newest, head: start, size: start}
	f, err := os.OpenFile(q.path(s), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteString(q.o.Format.Magic)
	if err = errors.Join(err, atomicfile.SyncDir(q.o.Dir)); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	q.segments, q.out = append(q.segments, s), f
	return s, nil
}

// sealLocked ends the writing of the last segment.
func (q *Queue) sealLocked() error {
	f := q.out
	if f == nil {
		return nil
	}
	q.out = nil
	return errors.Join(f.Sync(), f.Close())
}

func (q *Queue) removeFirstLocked() {
	if len(q.segments) == 1 && q.out != nil {
		_ = q.out.Close() // its content is given up
		q.out = nil
	}
	_ = os.Remove(q.path(q.segments[0])) // the next Open finds a file that stays
	q.segments = q.segments[1:]
}

// Sync makes all appended records durable. Readers do not wait for it.
func (q *Queue) Sync() error {
	q.mu.Lock()
	f := q.out
	q.mu.Unlock()
	if f == nil {
		return nil
	}
	if err := f.Sync(); !errors.Is(err, fs.ErrClosed) { // closed: sealed or dropped meanwhile
		return err
	}
	return nil
}

// Release discards all records before p, a position from Read, Peek or End. After an
// error or a power failure, they may be delivered again.
func (q *Queue) Release(p Position) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cursor == nil {
		return fs.ErrClosed
	}
	q.releaseLocked(p)
	head := Position{Segment: q.newest}
	if len(q.segments) > 0 {
		head = Position{q.segments[0].id, q.segments[0].head}
	}
	_, err := q.cursor.WriteAt(q.o.Format.encodeCursor(head), 0)
	return err
}

func (q *Queue) releaseLocked(p Position) {
	for len(q.segments) > 0 && q.segments[0].id <= p.Segment {
		s := q.segments[0]
		if s.id == p.Segment && p.Offset < s.size {
			s.items = max(s.items-q.count(s, s.head, p.Offset), 0)
			s.head = max(s.head, p.Offset)
			return
		}
		if len(q.segments) == 1 && q.out != nil {
			s.head, s.items = s.size, 0 // it stays for the next Append
			return
		}
		q.removeFirstLocked()
	}
}

// Start returns the position before which all records were released or dropped.
func (q *Queue) Start() Position {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.segments) == 0 {
		return Position{Segment: q.newest + 1}
	}
	return Position{q.segments[0].id, q.segments[0].head}
}

// End returns the position behind the newest record.
func (q *Queue) End() Position {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.segments) == 0 {
		return Position{Segment: q.newest + 1}
	}
	s := q.segments[len(q.segments)-1]
	return Position{s.id, s.size}
}

// Size returns the items and bytes that were not released.
func (q *Queue) Size() (items, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.segments {
		items += s.items
		bytes += s.size - s.head
	}
	return items, bytes
}

// Close syncs and closes the files. It is safe to call twice.
func (q *Queue) Close() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cursor == nil {
		return nil
	}
	for len(q.segments) > 0 && q.segments[0].head == q.segments[0].size {
		q.removeFirstLocked()
	}
	err := errors.Join(q.sealLocked(), q.cursor.Close())
	q.cursor = nil
	return err
}
