package testkit

import "testing"

// LogRetry logs that a test repeats a step after a timeout. Nothing else may be retried.
// scripts/test lists these lines at its end, also for tests that pass.
func LogRetry(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf("RETRY "+format, args...)
}
