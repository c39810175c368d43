package telemetry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"

	"github.com/binnacle-project/binnacle"
)

// observeProcess adds the cost of this process to each export: CPU, memory,
// goroutines. The names are those that other OpenTelemetry programs use.
//
// Source: OpenTelemetry semantic conventions, "process" and "Go runtime".
func observeProcess(provider *sdkmetric.MeterProvider) error {
	m := provider.Meter("github.com/binnacle-project/binnacle/gateway/engine/telemetry/process", metric.WithInstrumentationVersion(binnacle.Version))
	cpu, errCPU := m.Float64ObservableCounter("process.cpu.time", metric.WithUnit("s"), metric.WithDescription("CPU seconds of the process, by mode"))
	rss, errRSS := m.Int64ObservableUpDownCounter("process.memory.usage", metric.WithUnit("By"), metric.WithDescription("Resident memory of the process"))
	user := metric.WithAttributes(attribute.String("cpu.mode", "user"))
	system := metric.WithAttributes(attribute.String("cpu.mode", "system"))
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err == nil {
			o.ObserveFloat64(cpu, seconds(u.Utime), user)
			o.ObserveFloat64(cpu, seconds(u.Stime), system)
		}
		if n, ok := resident(); ok {
			o.ObserveInt64(rss, n)
		}
		return nil
	}, cpu, rss)
	if err := errors.Join(errCPU, errRSS, err, observeRuntime(m)); err != nil {
		return fmt.Errorf("observe the process: %w", err)
	}
	return nil
}

func seconds(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }

// resident reads the resident memory in bytes; false where there is no /proc.
//
// Source: proc_pid_statm(5): the second number, in pages.
func resident() (int64, bool) {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, false
	}
	fields := bytes.Fields(b)
	if len(fields) < 2 {
		return 0, false
	}
	pages, err := strconv.ParseInt(string(fields[1]), 10, 64)
	if err != nil {
		return 0, false
	}
	return pages * int64(os.Getpagesize()), true
}
