// Package systemd talks to the service manager that started the gateway. It
// reports the service's state, and it keeps the traffic socket in systemd's file
// descriptor store. The port then stays open during `systemctl restart`: new
// connections wait in the backlog until the next process accepts them.
//
// Without systemd, Listen is net.Listen and the other functions do nothing.
//
// Source: sd_notify(3), sd_listen_fds(3).
package systemd

import (
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
)

const (
	// socketName names the traffic socket in the store.
	socketName = "traffic"
	// firstFD is the first descriptor that systemd passes to a service.
	firstFD = 3
)

// inherited is the socket that the previous process stored, until Listen or Keep
// takes it. It is read at startup, before a child process could inherit it.
var inherited = struct {
	sync.Mutex
	ln net.Listener
}{ln: inherit()}

func inherit() net.Listener {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) || os.Getenv("LISTEN_FDNAMES") != socketName {
		return nil
	}
	f := os.NewFile(firstFD, socketName)
	defer f.Close()
	ln, err := net.FileListener(f)
	if err != nil {
		return nil // Listen opens a new socket, or reports why it cannot
	}
	return ln
}

func takeInherited() net.Listener {
	inherited.Lock()
	defer inherited.Unlock()
	ln := inherited.ln
	inherited.ln = nil
	return ln
}

// Listen returns the socket of the previous process if it is bound to the TCP
// address addr, and a new socket otherwise.
func Listen(addr string) (net.Listener, error) {
	if ln := takeInherited(); ln != nil {
		if boundTo(ln, addr) {
			return ln, nil
		}
		// The old socket may occupy the same port on an overlapping address.
		ln.Close()
		forget()
		barrier()
	}
	return net.Listen("tcp", addr)
}

// Keep stores ln for the next process and releases the socket stored before.
// systemd closes it when the service is stopped rather than restarted. The unit
// needs FileDescriptorStoreMax=1.
func Keep(ln net.Listener) {
	if unused := takeInherited(); unused != nil {
		unused.Close()
	}
	if socket, ok := ln.(syscall.Conn); ok {
		forget()
		sendWith("FDSTORE=1\nFDNAME="+socketName, socket)
	}
}

// MayKeep reports whether the process has a service manager, which may have stored the socket of Keep.
func MayKeep() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

func forget() { Notify("FDSTOREREMOVE=1\nFDNAME=" + socketName) }

func boundTo(ln net.Listener, addr string) bool {
	have, ok := ln.Addr().(*net.TCPAddr)
	want, err := net.ResolveTCPAddr("tcp", addr)
	if !ok || err != nil || have.Port != want.Port {
		return false
	}
	if want.IP == nil || want.IP.IsUnspecified() {
		return have.IP.IsUnspecified()
	}
	return want.IP.Equal(have.IP)
}
