package main

import (
	"io"
	"log"
	"log/slog"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/gateway/worker"
	"github.com/binnacle-project/binnacle/internal/logs/logqueue"
)

// openLog returns a logger that never waits for the reader of out. Package log, which
// some modules use, writes to the same queue until flush is called.
func openLog(out io.Writer, set *metrics.Set, format string, level slog.Level) (_ *slog.Logger, flush func()) {
	queue, before := logqueue.New(out, set), log.Writer()
	log.SetOutput(queue)
	return worker.NewLogger(queue, format, level.String()), func() {
		queue.Close()
		log.SetOutput(before)
	}
}
