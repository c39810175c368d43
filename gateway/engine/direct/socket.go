package direct

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/binnacle-project/binnacle/internal/rawtcp"
)

// readMode says what a socket may read.
type readMode uint8

const (
	waiting readMode = iota
	arrived          // only what the kernel has
	never
)

// socket is a TCP connection whose reads can fail instead of waiting. They fail with a
// timeout, after which TLS can go on.
type socket struct {
	net.Conn
	raw  syscall.RawConn
	mode readMode
}

// Read implements io.Reader.
func (s *socket) Read(p []byte) (n int, err error) {
	switch s.mode {
	case waiting:
		return s.Conn.Read(p)
	case never:
		return 0, os.ErrDeadlineExceeded
	}
	return s.readArrived(p)
}

func (s *socket) readArrived(p []byte) (n int, err error) {
	closed := s.raw.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), p) })
	switch {
	case n > 0:
		return n, nil
	case errors.Is(err, syscall.EAGAIN):
		return 0, os.ErrDeadlineExceeded
	}
	return 0, cmp.Or(closed, err, io.ErrUnexpectedEOF)
}

// isUsable reports whether an idle socket can take a request.
func (s *socket) isUsable() (usable bool) {
	err := s.raw.Control(func(fd uintptr) { usable = rawtcp.IsSilent(fd) })
	return err == nil && usable
}
