package manager

import (
	"log/slog"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// memoryShare is how much of the container's or the machine's memory the Go
// runtime may use before its collector works harder. The rest is for the kernel:
// the stores read their files through its cache.
const memoryShare = 0.8

// LimitMemory gives the Go runtime a soft memory limit, from the control group or
// else the machine, unless GOMEMLIMIT says it. Receivers refuse telemetry, as
// retryable, when four fifths of it are in use (otlp.Options.SoftMemory).
func LimitMemory(log *slog.Logger) {
	before := debug.SetMemoryLimit(-1)
	if _, err := memlimit.Set(
		memlimit.WithRatio(memoryShare),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	); err != nil {
		log.Warn("no memory limit is set: set GOMEMLIMIT, or a flood of telemetry may crash the process", "err", err)
		return
	}
	if limit := debug.SetMemoryLimit(-1); limit != before {
		log.Info("using a memory limit", "soft_limit_bytes", limit, "telemetry_refused_from", limit/5*4)
	}
}

const (
	// sampleBytes is what a query holds of a sample; a histogram counts as several.
	sampleBytes = 16
	// fewestSamples lets the page's own queries pass on the smallest machine.
	fewestSamples = 1_000_000
)

// maxSamples is --query-max-samples, or less where as many queries as may run at
// once could take more than a third of the memory limit.
func (o Options) maxSamples(memory int64) int {
	if memory <= 0 || memory == math.MaxInt64 {
		return o.QueryMaxSamples
	}
	fit := memory / 3 / sampleBytes / int64(max(o.QueryConcurrency, 1))
	return int(min(int64(o.QueryMaxSamples), max(fit, fewestSamples)))
}

// querySlots is --query-concurrency, or less where so many queries with the fewest samples could take more than a
// third of the memory limit. Two remain, so that no caller can keep the others waiting.
func (o Options) querySlots(memory int64) int {
	if memory <= 0 {
		return o.QueryConcurrency
	}
	fit := memory / 3 / sampleBytes / int64(max(o.maxSamples(memory), 1))
	return int(min(int64(o.QueryConcurrency), max(fit, 2)))
}

// traceCache returns the size of the trace store's read cache: its default, or less under a small memory limit.
func traceCache(memory int64) int64 { return min(max(memory/64, 4<<20), 64<<20) }

const (
	defaultMaxSeries = 2_000_000
	// seriesBytes is the part of the memory limit that a series with thin traffic needs. It covers
	// the live activity that comes with it, and the garbage between two collections.
	// A busy series takes twice as much; see memoryShort.
	seriesBytes = 3 << 10
	// seriesShare is the share of the memory limit from which new series are refused. From four
	// fifths on, all telemetry is.
	seriesShare = 0.72
)

// memoryShort reports whether the heap has no room for new series, unless --metrics-max-series is set.
func (o Options) memoryShort() bool {
	live, most := o.seriesHeap()
	return most > 0 && live > most
}

// seriesHeap returns the live heap, and the size from which new series are refused. That is 0 if there is none.
func (o Options) seriesHeap() (live, most int64) {
	if o.MetricsMaxSeries != defaultMaxSeries {
		return 0, 0
	}
	return readMemory().live, int64(seriesShare * float64(debug.SetMemoryLimit(-1)))
}

// maxSeries is --metrics-max-series. Its default is lowered to what fits the memory limit, so that
// new series are refused before a lack of memory refuses all telemetry.
func (o Options) maxSeries(memory int64) int {
	if o.MetricsMaxSeries != defaultMaxSeries || memory <= 0 {
		return o.MetricsMaxSeries
	}
	return int(min(defaultMaxSeries, max(memory/seriesBytes, int64(o.MetricsMaxSeriesPerNode))))
}
