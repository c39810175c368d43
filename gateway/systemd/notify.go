package systemd

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// timeout bounds each exchange with systemd.
const timeout = time.Second

// Notify sends state, such as "READY=1". Failures are ignored, because the
// gateway must serve whether or not systemd listens.
func Notify(state string) { send(state, nil) }

// sendWith sends state together with a copy of file's descriptor.
func sendWith(state string, file syscall.Conn) {
	if raw, err := file.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { send(state, syscall.UnixRights(int(fd))) })
	}
}

func send(state string, rights []byte) {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return
	}
	// Go cannot send descriptors on a connected datagram socket.
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{})
	if err != nil {
		return
	}
	defer c.Close()
	c.SetWriteDeadline(time.Now().Add(timeout))
	c.WriteMsgUnix([]byte(state), rights, &net.UnixAddr{Net: "unixgram", Name: name})
}

// barrier waits until systemd has handled all earlier messages, which it shows by
// closing the pipe.
func barrier() {
	r, w, err := os.Pipe()
	if err != nil {
		return
	}
	defer r.Close()
	sendWith("BARRIER=1", w)
	w.Close()
	r.SetReadDeadline(time.Now().Add(timeout))
	io.Copy(io.Discard, r)
}
