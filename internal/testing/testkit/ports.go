package testkit

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"syscall"
	"testing"
)

// Free ports lie below those that the kernel gives to outgoing connections, so none is
// taken before its test listens. A process reserves a block of them by listening on the
// block's first port. No other test process then takes the port of a server that restarts.
// All have five digits, which the lengths in recorded answers rely on.
const firstPort, endPort, blockSize = 12000, 25000, 50

var ports struct {
	sync.Mutex
	tried    int            // counted from firstPort
	reserved []net.Listener // open until the process ends
}

// FreePort returns a loopback port that is free for TCP and UDP, and never the same
// one twice. Prefer listening on port 0 where the code allows it.
func FreePort(t testing.TB) int {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	for firstPort+ports.tried < endPort {
		port, startsBlock := firstPort+ports.tried, ports.tried%blockSize == 0
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		ports.tried++
		if !startsBlock {
			if isFree(addr) {
				return port
			}
		} else if ln, err := net.Listen("tcp", addr); err == nil {
			ports.reserved = append(ports.reserved, ln)
		} else {
			ports.tried += blockSize - 1
		}
	}
	t.Fatal("no port is free")
	return 0
}

func isFree(addr string) bool {
	// A child that is forked meanwhile would hold the sockets until its exec. On macOS,
	// package net takes this lock itself, and taking it twice could deadlock.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	defer udp.Close()
	return true
}

// FreePorts returns n ports from FreePort.
func FreePorts(t testing.TB, n int) []int {
	t.Helper()
	ports := make([]int, n)
	for i := range ports {
		ports[i] = FreePort(t)
	}
	return ports
}

// FreeAddr returns "127.0.0.1:PORT" with a port from FreePort.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", FreePort(t))
}

// StoppableServer starts a server for a test that closes it and then expects refusals.
// Its port is from FreePort, so the kernel does not pass it on to another test's server.
func StoppableServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	ln, err := net.Listen("tcp", FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: ln, Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}
