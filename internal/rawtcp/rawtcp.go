// Package rawtcp reads and writes TCP connections without telling Go's scheduler about each
// system call.
//
// The sockets of package net never block, but the runtime treats each call on them as if it
// could. The call wakes the monitor thread of an idle process, which then polls every 20 µs.
// If the call takes that long, its processor moves to another thread. That costs a server
// with many short requests about a tenth of its CPU time.
//
// Waiting, deadlines and closing remain those of package net. The gateway and the manager's
// receivers use this package.
package rawtcp

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// maxBytes bounds the buffer of a raw call, because the garbage collector has to wait for it.
const maxBytes = 64 << 10

// Conn behaves like its TCPConn, with the same errors.
type Conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out call
}

// call is the read or the write in progress. Closures in its place would allocate.
type call struct {
	try func(fd uintptr) (done bool)

	mu  sync.Mutex // held for the whole call; guards what follows
	buf []byte
	n   int
	err error
}

// New returns a connection on c.
func New(c *net.TCPConn) *Conn {
	raw, _ := c.SyscallConn() // fails only for the zero TCPConn
	conn := &Conn{TCPConn: c, raw: raw}
	conn.in.try, conn.out.try = conn.in.read, conn.out.write
	return conn
}

// Wrap is New if c is a *net.TCPConn. It returns any other c as it is.
func Wrap(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return New(tcp)
	}
	return c
}

// Listener wraps the connections that it accepts.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return Wrap(c), err
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	n, err := c.do("read", &c.in, p[:min(len(p), maxBytes)], c.raw.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > maxBytes {
		return c.TCPConn.Write(p)
	}
	return c.do("write", &c.out, p, c.raw.Write)
}

// do has repeat try a call until it is done. repeat waits for the socket in between.
func (c *Conn) do(op string, call *call, p []byte, repeat func(func(uintptr) bool) error) (int, error) {
	call.mu.Lock()
	defer call.mu.Unlock()
	call.buf, call.n, call.err = p, 0, nil
	err := repeat(call.try)
	call.buf = nil
	if call.err != nil {
		return call.n, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, call.err)}
	}
	if waiting, ok := errors.AsType[*net.OpError](err); ok {
		waiting.Op = op
	}
	return call.n, err
}

func (c *call) read(fd uintptr) bool {
	for {
		n, err := read(fd, c.buf)
		if err == nil {
			c.n = n
			return true
		}
		if err != syscall.EINTR {
			return c.failed(err)
		}
	}
}

func (c *call) write(fd uintptr) bool {
	for c.n < len(c.buf) {
		n, err := write(fd, c.buf[c.n:])
		if err == nil {
			c.n += n
		} else if err != syscall.EINTR {
			return c.failed(err)
		}
	}
	return true
}

// failed records err and returns true, unless err only means that the socket is not ready.
func (c *call) failed(err error) bool {
	if err == syscall.EAGAIN {
		return false
	}
	c.err = err
	return true
}

// IsSilent reports whether the peer of a non-blocking socket has neither sent anything nor
// closed it.
func IsSilent(fd uintptr) bool { return peek(fd) == syscall.EAGAIN }
