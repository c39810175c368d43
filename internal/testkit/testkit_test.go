package testkit

import (
	"fmt"
	"slices"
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
		Eventually(r, time.Second, "it works", func() error { return fmt.Errorf("broken at %v", time.Since(start)) })
		expect("waited 1s until it works: broken at 1s")
		WaitFor(r, "a miracle", func() bool { return false })
		expect("waited 2m0s for: a miracle")

		start, r.failure = time.Now(), ""
		WaitFor(r, "half a minute", func() bool { return time.Since(start) > 30*time.Second })
		expect("")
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
