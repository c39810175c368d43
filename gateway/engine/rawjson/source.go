package rawjson

import (
	"io"
	"slices"
)

// minReadBytes is the least that a body is asked for at once.
const minReadBytes = 4 << 10

// source reads a body and keeps what it has read, including the error, so that
// a second decoder can start over. It reads only when asked for more: a backend
// may keep its answer open after the document.
type source struct {
	body io.Reader
	kept []byte
	next int   // index in kept of the first unread byte
	err  error // follows kept
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	if s.next == len(s.kept) {
		if s.err != nil {
			return 0, s.err
		}
		s.kept = slices.Grow(s.kept, minReadBytes)
		n, err := s.body.Read(s.kept[s.next:cap(s.kept)])
		s.kept, s.err = s.kept[:s.next+n], err
	}
	n := copy(p, s.kept[s.next:])
	s.next += n
	return n, nil
}

// fromStart returns the whole body once more. It keeps nothing further.
func (s *source) fromStart() io.Reader {
	rest := s.body
	if s.err != nil {
		rest = &source{err: s.err}
	}
	return io.MultiReader(&source{kept: s.kept, err: io.EOF}, rest)
}
