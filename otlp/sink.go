package otlp

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Sink is a store to which the receiver writes.
//
// The data are already attributed: service.instance.id is set, and binnacle.*
// attributes can be trusted. A sink must not change them, and must copy what it
// keeps. Even strings point into the request's buffer, which is reused. Calls may be
// concurrent.
//
// A nil error acknowledges the batch, except for Result.Rejected items. An error of Retry
// asks the sender to resend. Any other error is internal, and the sender will not resend.
type Sink interface {
	WriteMetrics(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (Result, error)
	WriteTraces(ctx context.Context, o binnacle.Origin, t *wire.Traces) (Result, error)
}

// Result says how much of a batch a sink accepted. The zero value means all.
type Result struct {
	// Rejected counts data points or spans that were refused for good; the
	// sender must not send them again.
	Rejected int
	// Message is a reason or a warning for the sender's operator.
	Message string
}

// merge merges the results of two stores for one batch. It keeps the larger count,
// because both may refuse the same item, and joins the messages.
func (r Result) merge(o Result) Result {
	r.Rejected = max(r.Rejected, o.Rejected)
	r.Message = joinMessages(r.Message, o.Message)
	return r
}

// plus sums the results for different items of one batch.
func (r Result) plus(o Result) Result {
	return Result{Rejected: r.Rejected + o.Rejected, Message: joinMessages(r.Message, o.Message)}
}

func joinMessages(a, b string) string {
	switch {
	case a == "" || a == b:
		return b
	case b == "":
		return a
	}
	return a + "; " + b
}

// SinkFuncs makes a Sink of functions. A nil function accepts and ignores its
// signal, so that a store of one signal is a Sink too.
type SinkFuncs struct {
	Metrics func(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (Result, error)
	Traces  func(ctx context.Context, o binnacle.Origin, t *wire.Traces) (Result, error)
}

// WriteMetrics implements Sink.
func (f SinkFuncs) WriteMetrics(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (Result, error) {
	if f.Metrics == nil {
		return Result{}, nil
	}
	return f.Metrics(ctx, o, m)
}

// WriteTraces implements Sink.
func (f SinkFuncs) WriteTraces(ctx context.Context, o binnacle.Origin, t *wire.Traces) (Result, error) {
	if f.Traces == nil {
		return Result{}, nil
	}
	return f.Traces(ctx, o, t)
}

// Fan gives every batch to each of sinks in turn and merges their results.
//
// It calls all sinks even if one fails, so that one full disk does not starve the
// others, and returns the first error. A retry then reaches the others twice, so
// sinks must ignore duplicates.
func Fan(sinks ...Sink) Sink { return fan(sinks) }

type fan []Sink

func (f fan) WriteMetrics(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (Result, error) {
	return f.each(func(s Sink) (Result, error) { return s.WriteMetrics(ctx, o, m) })
}

func (f fan) WriteTraces(ctx context.Context, o binnacle.Origin, t *wire.Traces) (Result, error) {
	return f.each(func(s Sink) (Result, error) { return s.WriteTraces(ctx, o, t) })
}

func (f fan) each(write func(Sink) (Result, error)) (Result, error) {
	var (
		all   Result
		first error
	)
	for _, s := range f {
		r, err := write(s)
		if err != nil {
			// A permanent error must not hide a retryable one: the sender
			// would drop a batch that a store still wants.
			if first == nil || (retryAfter(first) == 0 && retryAfter(err) != 0) {
				first = err
			}
			continue
		}
		all = all.merge(r)
	}
	if first != nil {
		return Result{}, first
	}
	return all, nil
}
