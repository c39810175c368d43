package telemetry

import (
	"context"
	"errors"
	"runtime/debug"
	"runtime/metrics"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// readRuntime returns the sum of some of the runtime's metrics. It does not stop the
// world.
func readRuntime(names ...string) (sum int64) {
	for _, name := range names {
		sample := []metrics.Sample{{Name: name}}
		metrics.Read(sample)
		if sample[0].Value.Kind() == metrics.KindUint64 {
			sum += int64(sample[0].Value.Uint64())
		}
	}
	return sum
}

// observeRuntime adds the Go runtime's memory, scheduler and collector to each export.
//
// Source: OpenTelemetry semantic conventions, "Go runtime". Names that they lack
// follow their pattern.
func observeRuntime(m metric.Meter) error {
	level := func(name, unit, description string, f metric.Int64Callback) error {
		_, err := m.Int64ObservableUpDownCounter(name, metric.WithUnit(unit), metric.WithDescription(description), metric.WithInt64Callback(f))
		return err
	}
	counter := func(name, unit, description string, f metric.Int64Callback) error {
		_, err := m.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(description), metric.WithInt64Callback(f))
		return err
	}
	of := func(names ...string) metric.Int64Callback {
		return func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(readRuntime(names...))
			return nil
		}
	}
	return errors.Join(
		level("go.goroutine.count", "{goroutine}", "Live goroutines", of("/sched/goroutines:goroutines")),
		level("go.thread.count", "{thread}", "Threads that the runtime owns", of("/sched/threads/total:threads")),
		level("go.memory.used", "By", "Memory that the Go runtime uses, by type", observeUsed),
		level("go.memory.heap.occupied", "By", "Bytes of heap objects that are not freed yet", of("/memory/classes/heap/objects:bytes")),
		level("go.memory.heap.idle", "By", "Free heap retained by the runtime", of("/memory/classes/heap/free:bytes")),
		level("go.memory.heap.released", "By", "Free heap that was returned to the system", of(releasedHeap)),
		level("go.memory.objects", "{object}", "Heap objects that are not freed yet", of("/gc/heap/objects:objects")),
		level("go.memory.gc.goal", "By", "Target heap size of the next garbage collection", of("/gc/heap/goal:bytes")),
		counter("go.memory.allocated", "By", "Bytes allocated on the heap since the start", of("/gc/heap/allocs:bytes")),
		counter("go.memory.frees", "{object}", "Heap objects freed since the start", of("/gc/heap/frees:objects", "/gc/heap/tiny/allocs:objects")),
		counter("go.memory.gc.cycles", "{gc_cycle}", "Completed garbage collections", of("/gc/cycles/total:gc-cycles")),
		observePauses(m),
	)
}

const releasedHeap = "/memory/classes/heap/released:bytes"

func observeUsed(_ context.Context, o metric.Int64Observer) error {
	const memoryType = attribute.Key("go.memory.type")
	stacks := readRuntime("/memory/classes/heap/stacks:bytes")
	o.Observe(stacks, metric.WithAttributes(memoryType.String("stack")))
	o.Observe(readRuntime("/memory/classes/total:bytes")-readRuntime(releasedHeap)-stacks, metric.WithAttributes(memoryType.String("other")))
	return nil
}

func observePauses(m metric.Meter) error {
	total, errTotal := m.Float64ObservableCounter("go.memory.gc.pause.time", metric.WithUnit("s"), metric.WithDescription("Time for which garbage collections stopped the process"))
	longest, errLongest := m.Float64ObservableGauge("go.memory.gc.pause.max", metric.WithUnit("s"), metric.WithDescription("The longest pause of the last 256 garbage collections"))
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		var stats debug.GCStats
		debug.ReadGCStats(&stats)
		o.ObserveFloat64(total, stats.PauseTotal.Seconds())
		o.ObserveFloat64(longest, slices.Max(append(stats.Pause, 0)).Seconds())
		return nil
	}, total, longest)
	return errors.Join(errTotal, errLongest, err)
}
