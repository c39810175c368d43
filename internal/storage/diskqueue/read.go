package diskqueue

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// prefixBytes is how much of a record Options.Items sees.
const prefixBytes = 8

// DamageError says that a part of a segment cannot be read.
type DamageError struct {
	Path  string // of the segment
	Items int64  // in the damaged part, as far as its headers tell
	Err   error
}

func (e *DamageError) Error() string { return fmt.Sprintf("%s is damaged: %v", e.Path, e.Err) }

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

var (
	errMagic    = errors.New("the file has no valid segment header")
	errLength   = errors.New("a record is truncated or has an invalid length")
	errChecksum = errors.New("a record has a wrong checksum")
)

// Peek is Read of the oldest record that was not released.
func (q *Queue) Peek() (data []byte, next Position, err error) { return q.Read(Position{}) }

// Read returns the first record that the queue still has at or behind from, and
// the position behind that record. The caller owns data.
//
// The error is io.EOF if there is none. With a *DamageError, next lies behind
// the damage. Other errors come from the machine, such as too many open files,
// and the same call may succeed later.
func (q *Queue) Read(from Position) (data []byte, next Position, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.segments {
		at := s.head
		if s.id == from.Segment {
			at = max(at, from.Offset)
		}
		if s.id < from.Segment || at >= s.size {
			continue
		}
		data, end, err := q.readRecord(s, at)
		if damage.Environmental(err) {
			return nil, from, err
		} else if err != nil {
			rest := q.count(s, end, s.size)
			lost := max(s.items-q.count(s, s.head, at)-rest, q.count(s, at, end))
			s.items = q.count(s, s.head, end) + rest // a wrong length hid the rest from Open
			return nil, Position{s.id, end}, &DamageError{q.path(s), lost, err}
		}
		return data, Position{s.id, end}, nil
	}
	return nil, from, io.EOF
}

// readRecord returns the record at an offset. end is the next offset to read, even
// after an error.
func (q *Queue) readRecord(s *segment, at int64) (data []byte, end int64, err error) {
	f, err := os.Open(q.path(s))
	if err != nil {
		return nil, s.size, err
	}
	defer f.Close()
	read := func(at, n int64) []byte {
		b := make([]byte, n)
		got, _ := f.ReadAt(b, at) // a short read fails the checks below
		return b[:got]
	}
	format := q.o.Format
	if at == format.start() && string(read(0, at)) != format.Magic {
		return nil, s.size, errMagic
	}
	header := read(at, headerBytes)
	err = errLength
	if n := format.length(header, s.size-at); n > 0 {
		if data = read(at+headerBytes, n); format.intact(header, data) {
			return data, at + headerBytes + n, nil
		}
		err = errChecksum
	}
	rest := read(at, s.size-at)
	if skip := format.resync(rest); skip < int64(len(rest)) {
		return nil, at + skip, err
	}
	return nil, s.size, err
}

// count adds up the items between two offsets by the headers of their records. It
// stops at a header that cannot be right.
func (q *Queue) count(s *segment, from, to int64) (items int64) {
	f, err := os.Open(q.path(s))
	if err != nil {
		return 0
	}
	defer f.Close()
	var b [headerBytes + prefixBytes]byte
	for from < to {
		got, _ := f.ReadAt(b[:], from)
		n := q.o.Format.length(b[:got], to-from)
		if n == 0 {
			break
		}
		items += q.o.Items(b[headerBytes:min(int64(got), headerBytes+n)])
		from += headerBytes + n
	}
	return items
}
