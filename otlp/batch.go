package otlp

import (
	"context"
	"errors"
	"sync"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// batch is one export request of either signal, so that everything between
// the socket and the sink is written once.
type batch interface {
	// decode reads a body, within the limits and with the share for what it
	// takes. What it read may lie in body.
	decode(ctx context.Context, body []byte, json bool, lim limits, sh *share) error
	// instance returns the service.instance.id that all resources have, or "".
	instance() string
	attribute(*attribution) Result
	items() int
	write(context.Context, Sink, binnacle.Origin) (Result, error)
	// response encodes the answer of a success.
	response(r Result, json bool) ([]byte, error)
	// release gives memory back; the batch and its items are over.
	release()
}

// signal names what an exporter sends, in paths and labels.
type signal string

const (
	metricsSignal signal = "metrics"
	tracesSignal  signal = "traces"
	logsSignal    signal = "logs"
)

func newBatch(s signal) batch {
	if s == metricsSignal {
		return metricsBatches.Get().(*metricsBatch)
	}
	return tracesBatches.Get().(*tracesBatch)
}

// metricsBatch is read in place, see package wire.
type metricsBatch struct {
	m    wire.Metrics
	less Result // what was left out while it was read
}

var metricsBatches = sync.Pool{New: func() any { return new(metricsBatch) }}

// keepPoints and keepSpans are the largest memory for points and spans that goes
// back to a pool. Collectors send 8,192 spans at a time.
const (
	keepPoints = 1 << 20
	keepSpans  = 4 << 20
)

func (b *metricsBatch) release() {
	if b.m.Bytes() <= keepPoints {
		metricsBatches.Put(b)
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
	less, err := readInPlace(ctx, body, metricsRequest, lim, sh, b.m.Read, wire.Normal)
	b.less = less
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

func (b *metricsBatch) attribute(a *attribution) Result { return b.less.and(a.metrics(&b.m)) }
func (b *metricsBatch) items() int                      { return b.less.Rejected + b.m.Points() }

func (b *metricsBatch) write(ctx context.Context, s Sink, o binnacle.Origin) (Result, error) {
	return s.WriteMetrics(ctx, o, &b.m)
}

// allStored is the usual answer.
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
	t    wire.Traces
	less Result
}

var tracesBatches = sync.Pool{New: func() any { return new(tracesBatch) }}

func (b *tracesBatch) release() {
	if b.t.Bytes() <= keepSpans {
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
	less, err := readInPlace(ctx, body, tracesRequest, lim, sh, b.t.Read, wire.NormalTraces)
	b.less = less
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

func (b *tracesBatch) attribute(a *attribution) Result { return b.less.and(a.traces(&b.t)) }
func (b *tracesBatch) items() int                      { return b.less.Rejected + b.t.Spans() }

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

// sameInstance returns the instance id of resource i, if those before had it, too.
func sameInstance(before string, i int, attrs *wire.Attrs) string {
	id, _ := attributes{attrs}.get(attrServiceInstance)
	if i > 0 && id != before {
		return ""
	}
	return id
}

// readInPlace reads a body within the limits and with the share for what it takes.
// One span or point that is too much is left out, and less says so. What read finds
// odd then, normal writes anew.
func readInPlace(ctx context.Context, body []byte, root kind, lim limits, sh *share, read func([]byte, wire.Limits) error, normal func([]byte) ([]byte, error)) (less Result, err error) {
	within := func(body []byte) error {
		return read(body, wire.Limits{
			Elements: lim.elements, Attributes: lim.attributes, Events: lim.events, Depth: lim.depth,
			Memory: func(total int64) error {
				if total += int64(len(body)); total > lim.cost {
					return tooCostly(lim.cost)
				}
				return sh.grow(ctx, total)
			},
		})
	}
	isOver := func(err error) bool { _, over := errors.AsType[*wire.LimitError](err); return over }
	if err = within(body); !isOver(err) && !errors.Is(err, wire.ErrOdd) {
		return Result{}, err
	}
	// The body and its copy, which grows a little if counts of dropped parts are added.
	if err := sh.grow(ctx, 3*int64(len(body))); err != nil {
		return Result{}, err
	}
	body, left, cost, err := trim(body, root, lim)
	if err != nil {
		return Result{}, err
	}
	less = left.result(lim)
	if err = within(body); !errors.Is(err, wire.ErrOdd) {
		return less, err
	}
	if cost > lim.cost {
		return Result{}, tooCostly(lim.cost)
	}
	if err := sh.grow(ctx, cost); err != nil {
		return Result{}, err
	}
	again, err := normal(body)
	if err != nil {
		return Result{}, refuse(badRequest, "the request is not OTLP protobuf: %w", err)
	}
	if err = within(again); errors.Is(err, wire.ErrOdd) || isOver(err) {
		return Result{}, refuse(badRequest, "the request is not OTLP protobuf: %w", err)
	}
	return less, err
}
