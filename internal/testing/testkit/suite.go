package testkit

import "testing"

// EndToEnd marks a test that races real processes or servers against real
// timeouts. `make test-e2e` runs it, and `make test` does not.
//
// Call it in the test function itself, where scripts/test-select looks for it.
func EndToEnd(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("this is an end-to-end test: make test-e2e")
	}
}

// Large marks a simulation or a comparison that takes many seconds of CPU time.
// It is used like EndToEnd. `make test-e2e` runs these before the clusters.
func Large(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("this is a large test: make test-e2e")
	}
}

// LogRetry logs that a test repeats a step after a timeout. Nothing else may be retried.
// scripts/test lists these lines at its end, also for tests that pass.
func LogRetry(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf("RETRY "+format, args...)
}
