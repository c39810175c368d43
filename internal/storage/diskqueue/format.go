package diskqueue

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

// Format names the files of a queue and fixes their bytes. A queue is a folder
// of segments and one cursor file:
//
//	segment  <id, 16 hex digits><Suffix>
//	+-------+--------+--------+-----
//	| Magic | record | record | …
//	+-------+--------+--------+-----
//	record
//	+------------+-------------------------+------+
//	| length u32 | CRC-32C of the data u32 | data |
//	+------------+-------------------------+------+
//	cursor: the position of the oldest record that was not released
//	+-------------+------------+-----------------------------------+
//	| segment u64 | offset u64 | CRC-32C u32, with CursorChecksum  |
//	+-------------+------------+-----------------------------------+
//
// A Format describes stored data, so it must not change.
type Format struct {
	Suffix         string
	Magic          string // may be empty
	Order          binary.ByteOrder
	Cursor         string // name of the cursor file
	CursorChecksum bool
}

const headerBytes = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (f Format) segmentName(id uint64) string { return fmt.Sprintf("%016x%s", id, f.Suffix) }

func (f Format) segmentID(name string) (id uint64, ok bool) {
	id, err := strconv.ParseUint(strings.TrimSuffix(name, f.Suffix), 16, 63)
	return id, err == nil && name == f.segmentName(id)
}

// start is the offset of a segment's first record.
func (f Format) start() int64 { return int64(len(f.Magic)) }

func (f Format) encodeRecord(data []byte) []byte {
	b := make([]byte, headerBytes, headerBytes+len(data))
	f.Order.PutUint32(b, uint32(len(data)))
	f.Order.PutUint32(b[4:], crc32.Checksum(data, castagnoli))
	return append(b, data...)
}

// length returns the length of the data behind a header, or 0 if no such record
// fits into the bytes that are left of the segment.
func (f Format) length(header []byte, left int64) int64 {
	if len(header) < headerBytes {
		return 0
	}
	if n := int64(f.Order.Uint32(header)); headerBytes+n <= left {
		return n
	}
	return 0
}

func (f Format) intact(header, data []byte) bool {
	return crc32.Checksum(data, castagnoli) == f.Order.Uint32(header[4:])
}

// resync returns the offset of the first intact record behind the damaged one
// that b begins with, or len(b).
func (f Format) resync(b []byte) int64 {
	size := int64(len(b))
	budget := int64(1 << 30) // bytes to checksum; without it the search is quadratic
	found := func(at int64) bool {
		n := f.length(b[at:], size-at)
		budget -= n
		return n > 0 && f.intact(b[at:], b[at+headerBytes:][:n])
	}
	for at := int64(1); at < size && budget > 0; at++ {
		if found(at) {
			return at
		}
	}
	if n := f.length(b, size); n > 0 && found(headerBytes+n) {
		return headerBytes + n
	}
	return size
}

func (f Format) encodeCursor(p Position) []byte {
	b := make([]byte, 20)
	f.Order.PutUint64(b, p.Segment)
	f.Order.PutUint64(b[8:], uint64(p.Offset))
	if !f.CursorChecksum {
		return b[:16]
	}
	f.Order.PutUint32(b[16:], crc32.Checksum(b[:16], castagnoli))
	return b
}

// decodeCursor returns the zero Position for a damaged cursor.
func (f Format) decodeCursor(b []byte) Position {
	if len(b) < 16 {
		return Position{}
	}
	p := Position{f.Order.Uint64(b), int64(f.Order.Uint64(b[8:]))}
	if want := f.encodeCursor(p); p.Offset < 0 || !strings.HasPrefix(string(b), string(want)) {
		return Position{}
	}
	return p
}
