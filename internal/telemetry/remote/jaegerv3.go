package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// jaegerV3 speaks Jaeger's /api/v3.
//
// Source: jaeger: cmd/jaeger/internal/extension/jaegerquery/internal/apiv3.
type jaegerV3 struct{ *client }

// messageV3 has the fields of all responses that are read.
type messageV3 struct {
	Services   []string
	Operations []jaegerapi.Operation
	Result     json.RawMessage
	Error      *struct{ Message string }
}

// decodeV3 takes the results of a call.
func decodeV3(body []byte, err error) (m messageV3, _ error) {
	if err == nil && json.Unmarshal(body, &m) != nil {
		return messageV3{}, fmt.Errorf("%w: %.100q", errNotJaeger, body)
	}
	return m, err
}

func (j jaegerV3) probe(ctx context.Context) error {
	_, err := decodeV3(j.send(ctx, http.MethodGet, "api/v3/services", nil))
	return err
}

func (j jaegerV3) services(ctx context.Context) ([]string, error) {
	m, err := decodeV3(j.call(ctx, http.MethodGet, "api/v3/services", nil))
	return m.Services, err
}

func (j jaegerV3) operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	m, err := decodeV3(j.call(ctx, http.MethodGet, "api/v3/operations", url.Values{"service": {service}}))
	return m.Operations, err
}

func (j jaegerV3) search(ctx context.Context, service string, q jaegerapi.Query) ([]ptrace.Traces, error) {
	form := url.Values{}
	set := func(name, formerName, value string) { // each version of Jaeger ignores the names it does not know
		form.Set("query."+name, value)
		form.Set("query."+formerName, value)
	}
	set("serviceName", "service_name", service)
	set("searchDepth", "num_traces", strconv.Itoa(q.Limit))
	set("startTimeMin", "start_time_min", q.Start.UTC().Format(time.RFC3339Nano))
	set("startTimeMax", "start_time_max", q.End.Add(time.Nanosecond).UTC().Format(time.RFC3339Nano)) // exclusive
	if q.Operation != "" {
		set("operationName", "operation_name", q.Operation)
	}
	if q.MinDuration > 0 {
		set("durationMin", "duration_min", q.MinDuration.String())
	}
	if q.MaxDuration > 0 {
		set("durationMax", "duration_max", q.MaxDuration.String())
	}
	if len(q.Tags) > 0 {
		tags, _ := json.Marshal(q.Tags) // strings always encode
		form.Set("query.attributes", string(tags))
	}
	return decodeV3Traces(j.call(ctx, http.MethodGet, "api/v3/traces", form))
}

func (j jaegerV3) trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error) {
	return decodeV3Traces(j.call(ctx, http.MethodGet, fmt.Sprintf("api/v3/traces/%x", id[:]), nil))
}

// decodeV3Traces reads a stream of messages, each with spans of any number of traces.
func decodeV3Traces(body []byte, err error) ([]ptrace.Traces, error) {
	if e, ok := errors.AsType[*statusError](err); ok && e.status == http.StatusNotFound {
		if m, _ := decodeV3(e.body, nil); m.Error != nil {
			return nil, nil // the route exists, and nothing matches
		}
	}
	if err != nil {
		return nil, err
	}
	all := ptrace.NewTraces()
	for d := json.NewDecoder(bytes.NewReader(body)); ; {
		var m messageV3
		switch err := d.Decode(&m); {
		case errors.Is(err, io.EOF):
			return splitByTrace(all)
		case m.Error != nil:
			return nil, fmt.Errorf("remote storage failed during its response: %.300q", m.Error.Message)
		case err != nil, len(m.Result) == 0:
			return nil, fmt.Errorf("%w: %.100q", errNotJaeger, body)
		}
		// Early versions send a draft of OTLP's JSON, in which no spans are found.
		td, err := new(ptrace.JSONUnmarshaler).UnmarshalTraces(m.Result)
		if err != nil || td.SpanCount() == 0 && td.ResourceSpans().Len() > 0 {
			return nil, fmt.Errorf("%w: %.100q", errNotJaeger, m.Result)
		}
		td.ResourceSpans().MoveAndAppendTo(all.ResourceSpans())
	}
}

// splitByTrace moves the spans of each trace into a Traces of its own.
func splitByTrace(all ptrace.Traces) (traces []ptrace.Traces, _ error) {
	byID, copied := map[pcommon.TraceID]ptrace.Traces{}, 0
	for _, rs := range all.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			targets := map[pcommon.TraceID]ptrace.SpanSlice{}
			for _, span := range ss.Spans().All() {
				id := span.TraceID()
				if _, ok := byID[id]; !ok {
					byID[id] = ptrace.NewTraces()
					traces = append(traces, byID[id])
				}
				if _, ok := targets[id]; !ok {
					resource := byID[id].ResourceSpans().AppendEmpty()
					scope := resource.ScopeSpans().AppendEmpty()
					rs.Resource().CopyTo(resource.Resource())
					ss.Scope().CopyTo(scope.Scope())
					targets[id] = scope.Spans()
					if copied += new(ptrace.ProtoMarshaler).ResourceSpansSize(resource); copied > maxAnswer {
						return nil, errTooLarge
					}
				}
				span.MoveTo(targets[id].AppendEmpty())
			}
		}
	}
	return traces, nil
}
