//go:build e2e

package etcd

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// TestKill kills a writing process without warning: what it was told to be
// written is there.
func TestKill(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for round := range 3 {
		cmd := exec.CommandContext(t.Context(), self)
		cmd.Env = append(os.Environ(), "STATE_TEST_WRITER="+dir)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		last := -1
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if n, err := strconv.Atoi(lines.Text()); err == nil { // the last line may be cut
				last = max(last, n)
			}
			if last == 50+37*round {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
		}
		_ = cmd.Wait()
		if last < 50 {
			t.Fatalf("round %d: the writer ended by itself after %d", round, last)
		}
		s, _ := openTest(t, Options{Dir: dir})
		for i := range last {
			if _, err := s.Get(t.Context(), fmt.Sprintf("k/%08d", i)); err != nil {
				t.Fatalf("round %d: acknowledged write %d of %d: %v", round, i, last, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
