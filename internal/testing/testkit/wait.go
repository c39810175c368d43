package testkit

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Timeout is how long [WaitFor] and [Receive] wait. It is generous because only a failing
// test reaches it.
const Timeout = 2 * time.Minute

// WaitFor calls cond until it returns true or nil, and fails the test after [Timeout].
// The failure says what was awaited, and the last error. Call it on the test's goroutine.
func WaitFor[C func() bool | func() error](t testing.TB, what string, cond C) {
	t.Helper()
	limit, began := limitOf(t), time.Now()
	for {
		asked := time.Now()
		err := check(cond)
		if err == nil {
			return
		}
		waited := time.Since(began)
		if waited >= limit {
			t.Fatalf("waited %v for: %s: %v", limit, what, err)
			return
		}
		time.Sleep(pauseAfter(waited, time.Since(asked)))
	}
}

// pauseAfter returns the pause after a condition that has taken some time. It grows with the wait, and further for a
// dear condition, such as one that starts a program. So waiting adds little load.
func pauseAfter(waited, took time.Duration) time.Duration {
	const shortest, longestIfCheap, longest = 5 * time.Millisecond, 250 * time.Millisecond, time.Second

	return min(max(waited/10, shortest), max(10*took, longestIfCheap), longest)
}

var errFalse = errors.New("the condition is false")

func check(cond any) error {
	holds, ok := cond.(func() bool)
	switch {
	case !ok:
		return cond.(func() error)()
	case holds():
		return nil
	}
	return errFalse
}

// Receive is <-ch, but fails the test after [Timeout]. Call it on the test's goroutine.
func Receive[T any](t testing.TB, ch <-chan T) (v T) {
	t.Helper()
	limit := limitOf(t)
	select {
	case v = <-ch:
	case <-time.After(limit):
		t.Fatalf("waited %v to receive from a %T", limit, ch)
	}
	return v
}

// Within returns a t for which [WaitFor] and [Receive] wait for limit instead of
// [Timeout]. It is for drills and load runs, whose waits are longer or are the promise.
func Within(t testing.TB, limit time.Duration) testing.TB { return limited{t, limit} }

type limited struct {
	testing.TB
	limit time.Duration
}

func limitOf(t testing.TB) time.Duration {
	if l, ok := t.(limited); ok {
		return l.limit
	}
	return Timeout
}

// Step advances the clock of a synctest bubble by d, and returns when every other goroutine
// is blocked. A controller has then finished all rounds that are due, and begins no other
// until the test acts or steps again. After a bare time.Sleep, the test would race with a
// round that is due at the same instant. Call it on the test's goroutine.
func Step(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
