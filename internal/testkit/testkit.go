// Package testkit holds the helpers that tests of many packages need: waiting
// for a condition, finding a free port, sizing a load, and keeping the logs of
// a failed test. Only tests import it, and it imports nothing of Binnacle.
package testkit

import (
	"log/slog"
	"testing"
	"time"
)

// Timeout is how long WaitFor waits. It is generous because only a failing
// test reaches it.
const Timeout = 2 * time.Minute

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
	if !poll(timeout, 250*time.Millisecond, func() bool { err = check(); return err == nil }) {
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

// Log returns a logger that writes Info and above to [Output].
func Log(t testing.TB) *slog.Logger { return LogAt(t, slog.LevelInfo) }

// LogAt returns a logger that writes level and above to [Output].
func LogAt(t testing.TB, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(Output(t), &slog.HandlerOptions{Level: level}))
}
