package control

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// handshakeTime is how long the handshakes that have begun get to complete.
	handshakeTime = 20 * time.Millisecond
	// emptyWithin bounds the wait for a server that no longer accepts.
	emptyWithin = time.Second
)

// ClosePort closes the caller's copy of a listening socket that will have no successor. A server must still accept
// on another copy, and close that next.
//
// The kernel resets the connections that are queued when the last copy closes, and a load balancer cannot repeat a POST
// after that. So ClosePort first holds new connections off, and waits until the server has taken the queued ones. A
// client that was held off tries again within a second, and is refused. isKept says that the service manager may keep
// the socket for the next process. New connections then go on queuing.
func ClosePort(ln net.Listener, isKept bool) {
	defer ln.Close()
	if !isKept {
		withDescriptor(ln, holdOff)
		time.Sleep(handshakeTime)
	}
	for deadline := time.Now().Add(emptyWithin); hasQueue(ln) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

// ReopenPort undoes the first part of a ClosePort whose process was killed, while its server lives on.
func ReopenPort(ln net.Listener) { withDescriptor(ln, letIn) }

func hasQueue(ln net.Listener) (isWaiting bool) {
	withDescriptor(ln, func(fd int) {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		isWaiting = ready > 0 || errors.Is(err, unix.EINTR)
	})
	return isWaiting
}

// withDescriptor does nothing if ln is closed.
func withDescriptor(ln net.Listener, f func(fd int)) {
	socket, ok := ln.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
