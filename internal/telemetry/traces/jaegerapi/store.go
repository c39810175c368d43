package jaegerapi

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Store is the source of traces. Its methods are called concurrently.
type Store interface {
	// Services returns the names of all services, sorted.
	Services(ctx context.Context) ([]string, error)
	// Operations returns the operations of a service, sorted by name.
	Operations(ctx context.Context, service string) ([]Operation, error)
	// Dependencies returns which services called which between start and end.
	Dependencies(ctx context.Context, start, end time.Time) ([]Dependency, error)
	// Find returns the traces that match q, the newest first, and whole unless a warning says otherwise.
	// An error that wraps
	// ErrTooMuch says that the search gave up before it found anything.
	Find(ctx context.Context, q Query) (Answer, error)
	// ByID returns the traces that exist among ids. start and end are a time hint,
	// and may be zero.
	ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (Answer, error)
}

// ErrTooMuch says that a query asks for more than the store reads for one.
var ErrTooMuch = errors.New("use a shorter range or specify the service")

// NotKept explains why a request may have no trace.
const NotKept = "Nodes keep only a sample of successful requests (10 % by default), and failed or slow ones up to a rate. " +
	"A stock KrakenD keeps the share that its trace_sample_rate says, and reports a request ID only with layers.global.report_headers. " +
	"A trace takes some seconds to arrive, and is kept for the manager's --traces-retention unless --traces-sample drops it."

// Answer is the result of a query.
type Answer struct {
	Traces []ptrace.Traces
	// Warnings say what the answer leaves out, and what to ask for instead.
	Warnings []string
	// StoppedAt is set if a search has stopped early. Traces that began before that time may be missing.
	StoppedAt time.Time
}

// StopText writes the time at which a search has stopped.
func StopText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// MaxTraces bounds the traces of one answer.
const MaxTraces = 1500

// Query selects the traces in which at least one span meets all conditions.
type Query struct {
	// Service is the service.name; empty means any.
	Service string
	// Operation is the span's name; empty means any.
	Operation string
	// Tags are attributes, of the span or its resource, that must have the
	// value in its string form. "error" is "true" for spans of status error.
	Tags map[string]string
	// Start and End bound the span's start time; zero is no bound.
	Start, End time.Time
	// MinDuration and MaxDuration bound the span's duration; zero is no bound.
	MinDuration, MaxDuration time.Duration
	// Limit is the number of traces; default 20, at most MaxTraces.
	Limit int
	// ExcludeService is a service.name whose spans do not match; empty means none.
	ExcludeService string
	// OfGateways says that the caller needs only the traces in which a gateway's span matches. A store may return others too.
	OfGateways bool
	// Among has all services for which the caller repeats the search, if Service is one of several. A store whose
	// searches are costly may skip the last ones, with a warning.
	Among []string
}

// Operation is a span name with its kind ("server", "client" …).
type Operation struct {
	Name string `json:"name"`
	Kind string `json:"spanKind"`
}

// Dependency counts the calls of one service by another.
type Dependency struct {
	Parent    string `json:"parent"`
	Child     string `json:"child"`
	CallCount uint64 `json:"callCount"`
}
