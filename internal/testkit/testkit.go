// Package testkit holds the helpers that tests of many packages need: waiting
// for a condition, finding a free port, and logging into the test's output.
// Only tests import it, and it imports nothing of Binnacle.
package testkit

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// Timeout is how long WaitFor waits. It is generous because only a failing
// test reaches it.
const Timeout = time.Minute

// WaitFor polls a cheap condition until it holds, and fails the test after
// Timeout. what names the condition in the failure.
func WaitFor(t testing.TB, what string, cond func() bool) {
	t.Helper()
	if !poll(Timeout, 5*time.Millisecond, cond) {
		t.Fatalf("waited %v for: %s", Timeout, what)
	}
}

// Eventually calls check until it returns nil. After timeout it fails the test
// with the last error. It polls slowly enough for checks that make requests.
func Eventually(t testing.TB, timeout time.Duration, what string, check func() error) {
	t.Helper()
	var err error
	if !poll(timeout, 100*time.Millisecond, func() bool { err = check(); return err == nil }) {
		t.Fatalf("waited %v until %s: %v", timeout, what, err)
	}
}

func poll(timeout, interval time.Duration, cond func() bool) bool {
	for deadline := time.Now().Add(timeout); !cond(); time.Sleep(interval) {
		if !time.Now().Before(deadline) {
			return false
		}
	}
	return true
}

// Free ports lie below those that the kernel gives to outgoing connections, so none is
// taken before its test listens. Each process counts on from a random one.
const firstPort, portCount = 12000, 13000

var (
	portStart  = rand.Int64N(portCount)
	portsTried atomic.Int64
)

// FreePort returns a loopback TCP port that was free a moment ago, and never
// the same one twice. Prefer listening on port 0 where the code allows it.
func FreePort(t testing.TB) int {
	t.Helper()
	for n := portsTried.Add(1); n <= portCount; n = portsTried.Add(1) {
		port := firstPort + int((portStart+n)%portCount)
		if ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			ln.Close()
			return port
		}
	}
	t.Fatal("no port is free")
	return 0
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

// Log returns a logger that writes Info and above to the test's output.
func Log(t testing.TB) *slog.Logger { return LogAt(t, slog.LevelInfo) }

// LogAt returns a logger that writes level and above to the test's output.
func LogAt(t testing.TB, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: level}))
}
