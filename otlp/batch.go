package otlp

import (
	"context"
	"sync"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// batch is one export request, of any signal. It lets the signals share the
// code between socket and sink.
type batch interface {
	// decode reads a body within the limits, and charges its memory to sh. The batch
	// may refer to body afterwards.
	decode(ctx context.Context, body []byte, json bool, lim limits, sh *share) error
	// instance returns the service.instance.id that all resources have, or "".
	instance() string
	attribute(*attribution) Result
	items() int
	write(context.Context, Sink, binnacle.Origin) (Result, error)
	// response encodes a full or partial success.
	response(r Result, json bool) ([]byte, error)
	// release returns the batch to its pool. It must not be used afterwards.
	release()
}

// signal is an OTLP signal's name, as used in paths and labels.
type signal string

const (
	metricsSignal signal = "metrics"
	tracesSignal  signal = "traces"
	logsSignal    signal = "logs"
)

// newBatch returns an empty batch for a body of some bytes.
func (r *Receiver) newBatch(s signal, bodyBytes int) batch {
	switch s {
	case metricsSignal:
		if bodyBytes >= largeMetricsBody {
			return largeMetricsBatches.Get().(*metricsBatch)
		}
		return metricsBatches.Get().(*metricsBatch)
	case logsSignal:
		return &logsBatch{to: r.o.Logs}
	}
	return tracesBatches.Get().(*tracesBatch)
}

// metricsBatch is read in place, see package wire.
type metricsBatch struct {
	m       wire.Metrics
	omitted Result // the parts that exceeded a limit
}

// A request is charged for the memory of its batch, so only large requests get large batches.
var (
	metricsBatches      = sync.Pool{New: func() any { return new(metricsBatch) }}
	largeMetricsBatches = sync.Pool{New: metricsBatches.Get}
)

// maxPooledMetrics and maxPooledTraces are the largest batches, in bytes, that return to a pool.
// Collectors send 8,192 spans at a time.
const (
	maxPooledMetrics = 1 << 20
	maxPooledTraces  = 4 << 20
	// A body from largeMetricsBody on can take a batch of up to maxLargeMetrics.
	largeMetricsBody, maxLargeMetrics = 256 << 10, 8 << 20
)

func (b *metricsBatch) release() {
	switch size := b.m.Bytes(); {
	case size <= maxPooledMetrics:
		metricsBatches.Put(b)
	case size <= maxLargeMetrics:
		largeMetricsBatches.Put(b)
	}
}

func (b *metricsBatch) decode(ctx context.Context, body []byte, json bool, lim limits, sh *share) error {
	if json {
		req := pmetricotlp.NewExportRequest()
		again, err := throughJSON(ctx, body, lim, sh, req.UnmarshalJSON, req.MarshalProto)
		if err != nil {
			return err
		}
		body = again
	}
	omitted, err := readInPlace(ctx, body, lim, sh, b.m.Decode)
	b.omitted = omitted
	return err
}

func (b *metricsBatch) instance() (id string) {
	for i := range b.m.Resources {
		if id = sameInstance(id, i, &b.m.Resources[i].Attrs); id == "" {
			return ""
		}
	}
	return id
}

func (b *metricsBatch) attribute(a *attribution) Result { return b.omitted.plus(a.metrics(&b.m)) }
func (b *metricsBatch) items() int                      { return b.omitted.Rejected + b.m.Points() }

func (b *metricsBatch) write(ctx context.Context, s Sink, o binnacle.Origin) (Result, error) {
	return s.WriteMetrics(ctx, o, &b.m)
}

// allStored is the encoded response for a full success.
var allStored, _ = pmetricotlp.NewExportResponse().MarshalProto()

func (b *metricsBatch) response(r Result, json bool) ([]byte, error) {
	if r == (Result{}) && !json {
		return allStored, nil
	}
	resp := pmetricotlp.NewExportResponse()
	if r != (Result{}) {
		resp.PartialSuccess().SetRejectedDataPoints(int64(r.Rejected))
		resp.PartialSuccess().SetErrorMessage(r.Message)
	}
	if json {
		return resp.MarshalJSON()
	}
	return resp.MarshalProto()
}

// tracesBatch is read in place, too.
type tracesBatch struct {
	t       wire.Traces
	omitted Result
}

var tracesBatches = sync.Pool{New: func() any { return new(tracesBatch) }}

func (b *tracesBatch) release() {
	if b.t.Bytes() <= maxPooledTraces {
		tracesBatches.Put(b)
	}
}

func (b *tracesBatch) decode(ctx context.Context, body []byte, json bool, lim limits, sh *share) error {
	if json {
		req := ptraceotlp.NewExportRequest()
		again, err := throughJSON(ctx, body, lim, sh, req.UnmarshalJSON, req.MarshalProto)
		if err != nil {
			return err
		}
		body = again
	}
	omitted, err := readInPlace(ctx, body, lim, sh, b.t.Decode)
	b.omitted = omitted
	return err
}

func (b *tracesBatch) instance() (id string) {
	for i := range b.t.Resources {
		if id = sameInstance(id, i, &b.t.Resources[i].Attrs); id == "" {
			return ""
		}
	}
	return id
}

func (b *tracesBatch) attribute(a *attribution) Result { return b.omitted.plus(a.traces(&b.t)) }
func (b *tracesBatch) items() int                      { return b.omitted.Rejected + b.t.Spans() }

func (b *tracesBatch) write(ctx context.Context, s Sink, o binnacle.Origin) (Result, error) {
	return s.WriteTraces(ctx, o, &b.t)
}

func (b *tracesBatch) response(r Result, json bool) ([]byte, error) {
	if r == (Result{}) && !json {
		return allStored, nil // the same bytes for both signals
	}
	resp := ptraceotlp.NewExportResponse()
	if r != (Result{}) {
		resp.PartialSuccess().SetRejectedSpans(int64(r.Rejected))
		resp.PartialSuccess().SetErrorMessage(r.Message)
	}
	if json {
		return resp.MarshalJSON()
	}
	return resp.MarshalProto()
}

// sameInstance returns the instance ID of resource i, or "" if it differs from that
// of the previous resources.
func sameInstance(before string, i int, attrs *wire.Attrs) string {
	id, _ := attributes{attrs}.get(attrServiceInstance)
	if i > 0 && id != before {
		return ""
	}
	return id
}
