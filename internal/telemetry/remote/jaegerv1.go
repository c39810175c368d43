package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// jaegerV1 speaks the JSON API under /api of VictoriaTraces and of Jaeger before 2.21.
type jaegerV1 struct{ *client }

// decodeJaeger reads the list in the envelope of an answer. It takes the results
// of a call.
func decodeJaeger[T any](body []byte, err error) ([]T, error) {
	if err != nil {
		return nil, err
	}
	var answer struct{ Data []T }
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber() // tags hold 64-bit integers
	if d.Decode(&answer) != nil {
		return nil, fmt.Errorf("%w: %.100q", errNotJaeger, body)
	}
	return answer.Data, nil
}

func (j jaegerV1) probe(ctx context.Context) error {
	_, err := decodeJaeger[string](j.send(ctx, http.MethodGet, "api/services", nil))
	return err
}

func (j jaegerV1) services(ctx context.Context) ([]string, error) {
	return decodeJaeger[string](j.call(ctx, http.MethodGet, "api/services", nil))
}

func (j jaegerV1) operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	ops, err := decodeJaeger[jaegerapi.Operation](j.call(ctx, http.MethodGet, "api/operations", url.Values{"service": {service}}))
	if status := statusOf(err); status != http.StatusNotFound && status != http.StatusBadRequest {
		return ops, err
	}
	// VictoriaTraces has only the older call, with the name in its path.
	if strings.Contains(service, "..") {
		return nil, nil
	}
	names, err := decodeJaeger[string](j.call(ctx, http.MethodGet, "api/services/"+url.PathEscape(service)+"/operations", nil))
	for _, name := range names {
		ops = append(ops, jaegerapi.Operation{Name: name})
	}
	return ops, err
}

func (j jaegerV1) dependencies(ctx context.Context, start, end time.Time) ([]jaegerapi.Dependency, error) {
	return decodeJaeger[jaegerapi.Dependency](j.call(ctx, http.MethodGet, "api/dependencies", url.Values{
		"endTs": {strconv.FormatInt(end.UnixMilli(), 10)}, "lookback": {strconv.FormatInt(end.Sub(start).Milliseconds(), 10)},
	}))
}

func (j jaegerV1) search(ctx context.Context, service string, q jaegerapi.Query) ([]ptrace.Traces, error) {
	return decodeJaegerTraces(j.call(ctx, http.MethodGet, "api/traces", jaegerSearch(service, q)))
}

func jaegerSearch(service string, q jaegerapi.Query) url.Values {
	form := url.Values{
		"service": {service}, "limit": {strconv.Itoa(q.Limit)},
		"start": {strconv.FormatInt(q.Start.UnixMicro(), 10)}, "end": {strconv.FormatInt(q.End.UnixMicro(), 10)},
	}
	if q.Operation != "" {
		form.Set("operation", q.Operation)
	}
	if q.MinDuration > 0 {
		form.Set("minDuration", q.MinDuration.String())
	}
	if q.MaxDuration > 0 {
		form.Set("maxDuration", q.MaxDuration.String())
	}
	if len(q.Tags) > 0 {
		tags, _ := json.Marshal(q.Tags) // strings always encode
		form.Set("tags", string(tags))
	}
	return form
}

func (j jaegerV1) trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error) {
	found, err := decodeJaegerTraces(j.call(ctx, http.MethodGet, fmt.Sprintf("api/traces/%x", id[:]), nil))
	if e, ok := errors.AsType[*statusError](err); ok && e.status == http.StatusNotFound && json.Valid(e.body) {
		return nil, nil // the route exists, and the trace does not
	}
	return found, err
}
