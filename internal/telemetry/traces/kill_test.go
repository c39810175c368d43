//go:build e2e

package traces

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// spansPerSecond is the pace of the process that TestKill kills.
const spansPerSecond = 200

// TestKill kills a process that writes, again and again, and wants each span
// that was acknowledged more than a second before to be there afterwards. The
// process writes to a real disk in virtual time, so a stall does not use up that second.
func TestKill(t *testing.T) {
	if dir := os.Getenv("BINNACLE_TEST_KILL"); dir != "" {
		synctest.Test(t, func(t *testing.T) { writeUntilKilled(t, dir) })
		return
	}
	dir, now, seen := t.TempDir(), base, uint64(0)
	for round := range 3 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestKill$", "-test.count=1")
		cmd.Env = append(os.Environ(), "BINNACLE_TEST_KILL="+dir, fmt.Sprint("BINNACLE_TEST_FROM=", seen))
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		first, killAt := seen+1, seen+spansPerSecond*3/2+rand.Uint64N(spansPerSecond)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if _, err := fmt.Sscanf(lines.Text(), "acknowledged %d", &seen); err == nil && seen == killAt {
				_ = cmd.Process.Kill()
			}
		}
		err = cmd.Wait()
		if seen < killAt {
			t.Fatalf("round %d: the process ended by itself after span %d: %v", round, seen, err)
		}
		s := openStore(t, vfs.Default, &now, func(o *Options) { o.Dir = dir })
		for n := first; n < seen-spansPerSecond; n++ {
			if _, err := s.Trace(t.Context(), numbered(n)); err != nil {
				t.Fatalf("round %d: span %d of %d acknowledged: %v", round, n, seen, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

func writeUntilKilled(t *testing.T, dir string) {
	began := time.Now()
	s, err := Open(Options{Dir: dir, now: func() time.Time { return base.Add(time.Since(began)) }})
	if err != nil {
		t.Fatal(err)
	}
	go s.Run(t.Context())
	var n uint64
	fmt.Sscan(os.Getenv("BINNACLE_TEST_FROM"), &n)
	for {
		n++
		td := makeTraces(spec{service: "a", trace: 1, id: 1})
		td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).SetTraceID(numbered(n))
		write(t, s, td)
		fmt.Printf("acknowledged %d\n", n)
		time.Sleep(time.Second / spansPerSecond)
	}
}
