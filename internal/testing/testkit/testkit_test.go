package testkit

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps a failure instead of ending the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, r := time.Now(), &recorder{TB: t}
		expect := func(want string) {
			t.Helper()
			if r.failure != want {
				t.Errorf("got failure %q; want %q", r.failure, want)
			}
		}
		WaitFor(Within(r, 10*time.Millisecond), "it works", func() error { return fmt.Errorf("broken at %v", time.Since(start)) })
		expect("waited 10ms for: it works: broken at 10ms")
		WaitFor(r, "a miracle", func() bool { return false })
		expect("waited 2m0s for: a miracle: the condition is false")
		ch := make(chan int)
		Receive(r, ch)
		expect("waited 2m0s to receive from a <-chan int")

		start, r.failure = time.Now(), ""
		WaitFor(r, "half a minute", func() bool { return time.Since(start) > 30*time.Second })
		time.AfterFunc(time.Minute, func() { ch <- 7; close(ch) })
		if got, closed := Receive(r, ch), Receive(r, ch); got != 7 || closed != 0 {
			t.Errorf("received %d and %d; want 7 and 0", got, closed)
		}
		expect("")
	})
}

func TestStepEndsAfterTheRoundThatIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rounds atomic.Int64
		go func() {
			for range 100 {
				time.Sleep(time.Second)
				rounds.Add(1)
			}
		}()
		for want := range int64(100) {
			Step(time.Second)
			if rounds.Load() != want+1 {
				t.Errorf("got %d rounds; want %d", rounds.Load(), want+1)
			}
		}
	})
}

func TestFreePortsDiffer(t *testing.T) {
	const n = 500 // enough for the kernel to repeat itself
	ports := FreePorts(t, n)
	slices.Sort(ports)
	if got := len(slices.Compact(ports)); got != n {
		t.Errorf("got %d different ports; want %d", got, n)
	}
}
