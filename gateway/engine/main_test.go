package engine

import (
	"fmt"
	"os"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestMain fails if the work of a generation outlives the tests. It would go on fetching keys
// and checking hosts, at ports that the servers of later tests get.
func TestMain(m *testing.M) {
	if m.Run() != 0 {
		return
	}
	for begin := time.Now(); hasBackgroundWork(); {
		if time.Since(begin) > testkit.Timeout {
			fmt.Fprintln(os.Stderr, "A test did not close its Engine, Preview or Trial. These goroutines are left:")
			_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 1) // the run fails anyway
			os.Exit(1)
		}
		time.Sleep(10 * time.Millisecond) // Real time: WaitFor needs a test.
	}
}

// hasBackgroundWork reports whether a goroutine runs code of the internal packages.
func hasBackgroundWork() bool {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder does not fail
	return strings.Contains(stacks.String(), "/gateway/engine/internal/")
}
