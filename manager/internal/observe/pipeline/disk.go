package pipeline

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A disk that fills up takes counts last. Spans and the metrics of other services are refused while a reserve
// is still free, and only the metrics of gateways and managers may use that up. Before that, the oldest traces go.

const (
	// storeReserve is the free space below which the stores refuse everything.
	storeReserve = 64 << 20
	// The reserve for counts lies above that. It is one part in countsReserveParts of the disk, up to maxCountsReserve.
	countsReserveParts = 4
	maxCountsReserve   = 448 << 20
	// measureEvery is how often writes check the free space.
	measureEvery = 100 * time.Millisecond
	// spanPause is how long a sender of refused spans is asked to wait.
	spanPause = 5 * time.Second
)

const lowDiskMessage = "the manager's disk is almost full, and the rest is kept for the counts of gateways: free some space"

var errSpansRefused = otlp.Retry(fmt.Errorf("%w: %s", traces.ErrReadOnly, lowDiskMessage), spanPause)

// A volume is the disk of one store. It is safe for concurrent use.
type volume struct {
	dir   string
	usage func(dir string) (free, size uint64, err error)

	mu       sync.Mutex // guards what follows
	measured time.Time
	lastRoom int64
}

// room returns the free bytes beyond the reserve for counts. It is negative once that is in use.
func (v *volume) room() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.measured) < measureEvery {
		return v.lastRoom
	}
	v.measured = time.Now()
	v.lastRoom = math.MaxInt64
	if free, size, err := v.usage(v.dir); err == nil { // The stores log an error.
		v.lastRoom = int64(free) - int64(storeReserve+min(size/countsReserveParts, maxCountsReserve))
	}
	return v.lastRoom
}

// isLow reports whether only the reserve for counts is left.
func (v *volume) isLow() bool { return v.room() < 0 }

// A diskGuard is the first sink. What it refuses reaches neither a store nor a queue on disk.
type diskGuard struct {
	p                           *Pipeline
	metrics, traces             volume
	refusedPoints, droppedSpans *vm.Counter
}

func newDiskGuard(p *Pipeline) *diskGuard {
	return &diskGuard{
		p:             p,
		metrics:       volume{dir: p.o.MetricsStore.Dir, usage: p.o.DiskUsage},
		traces:        volume{dir: p.o.TraceStore.Dir, usage: p.o.DiskUsage},
		refusedPoints: p.o.Metrics.GetOrCreateCounter(`binnacle_low_disk_rejected_total{signal="metrics"}`),
		droppedSpans:  p.o.Metrics.GetOrCreateCounter(`binnacle_low_disk_rejected_total{signal="traces"}`),
	}
}

// WriteMetrics implements otlp.Sink. It rejects the points of other services for good, because a Collector
// that retried them would hold up the counts in its queue.
func (g *diskGuard) WriteMetrics(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
	g.p.series.Metrics(md)
	next := g.p.o.Replication
	isOwn := !o.Peer.IsValid()
	if o.Managed || isOwn || !g.metrics.isLow() || g.p.Metrics.ReadOnly() {
		return next.WriteMetrics(ctx, o, md)
	}
	var kept wire.Metrics
	for i := range md.Resources {
		res := &md.Resources[i]
		if role, _ := g.p.Senders.Identify(o, res); role != dialect.Service {
			kept.Resources = append(kept.Resources, *res)
		}
	}
	result, err := next.WriteMetrics(ctx, o, &kept)
	if rejected := md.Points() - kept.Points(); rejected > 0 && err == nil {
		g.refusedPoints.Add(rejected)
		result.Rejected += rejected
		result.Message = lowDiskMessage
	}
	return result, err
}

// WriteTraces implements otlp.Sink.
func (g *diskGuard) WriteTraces(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
	switch {
	case !g.traces.isLow():
		return g.p.receiveSpans(ctx, o, td)
	case o.SharesQueue && !g.p.Metrics.ReadOnly():
		g.droppedSpans.Add(td.Spans())
		return otlp.Result{Rejected: td.Spans(), Message: lowDiskMessage}, nil
	}
	return otlp.Result{}, errSpansRefused
}
