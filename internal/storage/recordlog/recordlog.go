// Package recordlog salvages records from a damaged write-ahead log. The metrics and
// trace stores both use LevelDB's layout: 32 KiB pages of checksummed chunks, with
// one or more chunks per record. Their own readers stop at the first bad chunk. This
// one continues after it, so only the damaged records are lost.
package recordlog

import (
	"errors"
	"io"
)

// PageSize is the size of a page. A chunk never spans two.
const PageSize = 32 << 10

// Position is the place of a chunk in its record.
type Position uint8

// Positions of chunks.
const (
	Full   Position = iota + 1 // the whole record
	First                      // more follow
	Middle                     // between the first and the last
	Last                       // the end of the record
)

// Chunk is one chunk of a log.
type Chunk struct {
	Position Position
	Tag      byte   // a format-specific property of the record, such as its compression
	Size     int    // with the header
	Data     []byte // without it
}

// Format parses the chunk at the start of b, which is the rest of a page. ok is
// false if there is no chunk with a valid checksum.
type Format func(b []byte) (c Chunk, ok bool)

// Damage describes what Read skipped.
type Damage struct {
	// Places counts the gaps that an intact record follows.
	Places int
	// Torn means that the log's end is incomplete, as after a kill during a write.
	Torn bool
}

// Read calls record for each intact record and skips damage. The bytes are valid
// only during the call. It returns only errors from r and record.
func Read(r io.Reader, f Format, record func(tag byte, data []byte) error) (Damage, error) {
	l := reader{format: f, record: record}
	page := make([]byte, PageSize)
	for {
		n, err := io.ReadFull(r, page)
		if n > 0 {
			if err := l.page(page[:n]); err != nil {
				return l.damage, err
			}
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			l.damage.Torn = l.broken || l.open
			return l.damage, nil
		case err != nil:
			return l.damage, err
		}
	}
}

type reader struct {
	format Format
	record func(byte, []byte) error
	damage Damage

	parts  []byte // of the record that is open
	open   bool
	broken bool // something was missing since the last whole record
	blank  bool // a page was empty since then: damage only if a record follows
}

func (l *reader) page(b []byte) error {
	for first := true; len(b) > 0; first = false {
		if empty(b) { // the rest of a page that had no room for another chunk
			l.broken = l.broken || l.open
			l.blank = l.blank || first
			l.open = false
			return nil
		}
		c, ok := l.format(b)
		if !ok {
			l.broken, l.open = true, false
			if b = l.resume(b); b == nil {
				return nil
			}
			continue
		}
		b = b[c.Size:]
		if err := l.chunk(c); err != nil {
			return err
		}
	}
	return nil
}

// resume returns b from the next valid chunk on, or nil if the page has none. It
// ignores empty chunks, which random bytes resemble too easily.
func (l *reader) resume(b []byte) []byte {
	for i := 1; i < len(b); i++ {
		if c, ok := l.format(b[i:]); ok && len(c.Data) > 0 {
			return b[i:]
		}
	}
	return nil
}

func (l *reader) chunk(c Chunk) error {
	begins := c.Position == Full || c.Position == First
	if begins == l.open { // a record began within another, or goes on without a beginning
		l.broken = true
	}
	if begins {
		l.parts, l.open = l.parts[:0], true
	}
	if !l.open {
		return nil
	}
	l.parts = append(l.parts, c.Data...)
	if c.Position == First || c.Position == Middle {
		return nil
	}
	l.open = false
	if l.broken || l.blank {
		l.damage.Places++
		l.broken, l.blank = false, false
	}
	return l.record(c.Tag, l.parts)
}

func empty(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
