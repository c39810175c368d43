package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// The manager's own telemetry, while it is refused, neither holds a stop up nor makes
// it a failure.
func TestOwnTelemetryDoesNotHoldTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, set := slog.New(slog.DiscardHandler), metrics.NewSet()
		refuse := func() (otlp.Result, error) { return otlp.Result{}, otlp.Retry(syscall.ENOSPC, time.Second) }
		full := otlp.SinkFuncs{
			Metrics: func(context.Context, binnacle.Origin, *wire.Metrics) (otlp.Result, error) { return refuse() },
			Traces:  func(context.Context, binnacle.Origin, *wire.Traces) (otlp.Result, error) { return refuse() },
		}
		rec := otlp.New(otlp.Options{Sink: full, MaxBytes: 1 << 20, Log: log, Metrics: set})
		self, err := startSelfTelemetry(t.Context(), rec, "manager", set, log)
		if err != nil {
			t.Fatal(err)
		}
		_, span := self.traces.Tracer("test").Start(t.Context(), "a call")
		span.End()
		testkit.Step(10 * time.Second) // by now it is sent again and again
		began := time.Now()
		if err := self.stop(t.Context()); err != nil {
			t.Errorf("the stop: %v", err)
		}
		if d := time.Since(began); d > 2*time.Second {
			t.Errorf("the stop took %v", d)
		}
		testkit.Step(time.Minute) // what tried again has ended by then, too
	})
}

// What a full disk keeps from being tidied up does not make an orderly stop a failure;
// other errors do.
func TestStopOnFullDisk(t *testing.T) {
	broken := errors.New("broken")
	m := &Manager{log: slog.New(slog.DiscardHandler)}
	m.onStop("traces", func(context.Context) error { return fmt.Errorf("write the log: %w", syscall.ENOSPC) })
	m.onStop("state", func(context.Context) error { return broken })
	if err := m.Stop(t.Context()); !errors.Is(err, broken) || errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v; want %v alone", err, broken)
	}
}
