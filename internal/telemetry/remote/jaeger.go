package remote

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

var errNotJaeger = errors.New("the response is not from a Jaeger query API")

// jaegerAPI is one version of Jaeger's query API.
type jaegerAPI interface {
	probe(ctx context.Context) error
	services(ctx context.Context) ([]string, error)
	operations(ctx context.Context, service string) ([]jaegerapi.Operation, error)
	search(ctx context.Context, service string, q jaegerapi.Query) ([]ptrace.Traces, error)
	trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error)
}

// jaeger uses /api/v3 and falls back to the older routes. It stays with the version that
// worked last, so it also follows an upgrade of the engine.
type jaeger struct {
	client   *client
	gateways func(attributes map[string]string, since time.Time) []string
	preferV1 atomic.Bool
	listed   atomic.Pointer[serviceList]
}

// either calls one version, and the other if the engine may not support the first.
func (j *jaeger) either(v1First bool, call func(jaegerAPI) error) error {
	var first, second jaegerAPI = jaegerV3{j.client}, jaegerV1{j.client}
	if v1First {
		first, second = second, first
	}
	err := call(first)
	// VictoriaTraces responds to unknown routes with 400. Early versions of /api/v3 respond
	// to unknown traces with 500.
	if status := statusOf(err); !noRoute(err) && status != http.StatusBadRequest && status != http.StatusInternalServerError {
		return err
	}
	switch again := call(second); {
	case again == nil:
		j.preferV1.Store(!v1First)
		return nil
	case noRoute(again):
		return err
	default:
		return again
	}
}

// noRoute reports whether err says that a route does not exist. Jaeger may serve its web
// page there.
func noRoute(err error) bool {
	status := statusOf(err)
	return status == http.StatusNotFound || status == http.StatusNotImplemented || errors.Is(err, errNotJaeger)
}

// fetch is either for calls that return a list.
func fetch[T any](j *jaeger, v1First bool, call func(jaegerAPI) ([]T, error)) (list []T, err error) {
	err = j.either(v1First, func(a jaegerAPI) (err error) {
		list, err = call(a)
		return err
	})
	return list, err
}

func (j *jaeger) probe(ctx context.Context) error {
	return j.either(j.preferV1.Load(), func(a jaegerAPI) error { return a.probe(ctx) })
}

func (j *jaeger) services(ctx context.Context) ([]string, error) {
	return fetch(j, j.preferV1.Load(), func(a jaegerAPI) ([]string, error) { return a.services(ctx) })
}

func (j *jaeger) operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	return fetch(j, j.preferV1.Load(), func(a jaegerAPI) ([]jaegerapi.Operation, error) { return a.operations(ctx, service) })
}

func (j *jaeger) trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error) {
	found, err := fetch(j, j.preferV1.Load(), func(a jaegerAPI) ([]ptrace.Traces, error) { return a.trace(ctx, id) })
	if status := statusOf(err); status == http.StatusNotFound || status == http.StatusBadRequest {
		return nil, nil // neither version has the trace
	}
	return found, err
}

func (j *jaeger) find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error) {
	services, warnings, err := j.servicesFor(ctx, q)
	if err != nil {
		return jaegerapi.Answer{}, err
	}
	// Most versions of Jaeger that have both APIs silently ignore attributes in /api/v3.
	v1First := j.preferV1.Load() || len(q.Tags) > 0
	found, err := gather(ctx, services, func(ctx context.Context, service string) ([]ptrace.Traces, error) {
		return fetch(j, v1First, func(a jaegerAPI) ([]ptrace.Traces, error) { return a.search(ctx, service, q) })
	})
	return jaegerapi.Answer{Traces: found, Warnings: warnings}, err
}

// dependencies uses the older route, which Jaeger has kept.
func (j *jaeger) dependencies(ctx context.Context, start, end time.Time) ([]jaegerapi.Dependency, error) {
	list, err := jaegerV1{j.client}.dependencies(ctx, start, end)
	if noRoute(err) {
		return nil, nil
	}
	return list, err
}
