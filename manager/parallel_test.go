package manager

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// parallel lets a test run beside others, because a test of a whole manager mostly waits for
// timers and for the disk. Under the race detector, which runs with -short, the tests are bound by
// the CPU and run in turn. A test that measures the process's memory must not call parallel.
func parallel(t *testing.T) {
	if !testing.Short() {
		testkit.Parallel(t)
	}
}
