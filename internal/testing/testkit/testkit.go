// Package testkit holds the helpers that tests of many packages need: waiting
// for a condition, finding a free port, sizing a load, and keeping the logs of
// a failed test. Only tests import it, and it imports nothing of Binnacle.
package testkit

import (
	"log/slog"
	"testing"
)

// Log returns a logger that writes Info and above to [Output].
func Log(t testing.TB) *slog.Logger { return LogAt(t, slog.LevelInfo) }

// LogAt returns a logger that writes level and above to [Output].
func LogAt(t testing.TB, level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(Output(t), &slog.HandlerOptions{Level: level}))
}
