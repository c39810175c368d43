package logs

import (
	"log/slog"
	"testing"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
)

// A log that nobody reads loses lines, counted, and slows no request.
func TestLogQueueIsBounded(t *testing.T) {
	set, discard := metrics.NewSet(), slog.New(slog.DiscardHandler)
	s := &logSink{log: discard, queue: make(chan logLine, 2), dropped: set.NewCounter("dropped")}
	l := luralog.New(discard)
	l.Sink.Store(new(luralog.Sink((&output{sink: s}).take)))
	for range 5 {
		l.Warning("x")
	}
	if got := s.dropped.Get(); got != 3 {
		t.Errorf("dropped %d of 5 lines with room for 2; want 3", got)
	}
}
