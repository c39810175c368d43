package manager

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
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

// newBudget returns the memory for exports and queries in progress. It is two fifths of the memory limit, which
// leaves room for the stores, and for garbage.
func newBudget(memory int64) *membudget.Budget { return membudget.New(memory / 5 * 2) }

// endViewsFrom is the share of the memory limit from which a live heap ends the queries of viewers.
const endViewsFrom = 0.9

// lookAgainAfter is how long a high figure of the live heap stands, if large requests may have caused it.
const lookAgainAfter = 2 * time.Second

// guardMemory ends the queries of viewers whenever a garbage collection leaves too little. The engine of PromQL
// counts samples, but not all that it builds from them.
//
// It also repeats a collection that has met large requests. Its figure refuses work, so no other might follow soon.
func (m *Manager) guardMemory(ctx context.Context) error {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-nextCollection():
		case <-again:
			runtime.GC()
		}
		now := readMemory()
		share := float64(now.inUse()) / float64(now.limit)
		if share > endViewsFrom {
			m.budget.EndViews()
		}
		again = nil
		if share > seriesShare && float64(now.inUse()-m.budget.Passing()) < seriesShare*float64(now.limit) {
			again = time.After(lookAgainAfter)
		}
	}
}

// fewestSamples lets the page's own queries pass on the smallest machine.
const fewestSamples = 1_000_000

// maxSamples is --query-max-samples, or less where as many queries as may run at
// once could take more than a third of the memory limit.
func (o Options) maxSamples(memory int64) int {
	if memory <= 0 || memory == math.MaxInt64 {
		return o.QueryMaxSamples
	}
	fit := memory / 3 / querylimit.SampleBytes / int64(max(o.QueryConcurrency, 1))
	return int(min(int64(o.QueryMaxSamples), max(fit, fewestSamples)))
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
func (m *Manager) memoryShort() bool {
	live, most := m.opts.seriesHeap()
	return most > 0 && live > most && live-m.budget.Passing() > most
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
