package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// tempo speaks the API of Grafana Tempo.
//
// Source: Tempo's documentation, "Tempo HTTP API".
type tempo struct{ *client }

const tempoServices = "api/v2/search/tag/resource.service.name/values"

// tempoAnswer has the fields of all answers that are read.
type tempoAnswer struct {
	TagValues []struct{ Value string }
	Traces    []struct{ TraceID string }
	Trace     json.RawMessage
}

// decodeTempo takes the results of a call.
func decodeTempo(body []byte, err error) (a tempoAnswer, _ error) {
	if err == nil && json.Unmarshal(body, &a) != nil {
		return tempoAnswer{}, fmt.Errorf("the response is not from a Tempo API: %.100q", body)
	}
	return a, err
}

// tempoRange widens a range to whole seconds. Without one, Tempo searches only
// its last minutes.
func tempoRange(start, end time.Time) url.Values {
	return url.Values{"start": {strconv.FormatInt(start.Unix(), 10)}, "end": {strconv.FormatInt(end.Unix()+1, 10)}}
}

func (t tempo) probe(ctx context.Context) error {
	_, err := decodeTempo(t.send(ctx, http.MethodGet, tempoServices, nil))
	return err
}

func (t tempo) services(ctx context.Context) (names []string, _ error) {
	a, err := decodeTempo(t.call(ctx, http.MethodGet, tempoServices, tempoRange(time.Now().Add(-defaultRange), time.Now())))
	for _, v := range a.TagValues {
		names = append(names, v.Value)
	}
	return names, err
}

func (t tempo) operations(ctx context.Context, service string) (ops []jaegerapi.Operation, _ error) {
	form := tempoRange(time.Now().Add(-defaultRange), time.Now())
	form.Set("q", traceQL(jaegerapi.Query{Service: service}))
	a, err := decodeTempo(t.call(ctx, http.MethodGet, "api/v2/search/tag/name/values", form))
	for _, v := range a.TagValues {
		ops = append(ops, jaegerapi.Operation{Name: v.Value})
	}
	return ops, err
}

// dependencies returns none: Tempo publishes its service graph as metrics.
func (tempo) dependencies(context.Context, time.Time, time.Time) ([]jaegerapi.Dependency, error) {
	return nil, nil
}

func (t tempo) find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error) {
	form := tempoRange(q.Start, q.End)
	form.Set("q", traceQL(q)+" with (most_recent=true)") // or Tempo stops at the first matches
	form.Set("limit", strconv.Itoa(q.Limit))
	a, err := decodeTempo(t.call(ctx, http.MethodGet, "api/search", form))
	if statusOf(err) == http.StatusBadRequest { // the hint is experimental
		form.Set("q", traceQL(q))
		a, err = decodeTempo(t.call(ctx, http.MethodGet, "api/search", form))
	}
	if err != nil {
		return jaegerapi.Answer{}, err
	}
	ids := make([]pcommon.TraceID, min(len(a.Traces), q.Limit))
	for i := range ids {
		if err := parseID(ids[i][:], a.Traces[i].TraceID); err != nil {
			return jaegerapi.Answer{}, err
		}
	}
	found, err := gather(ctx, ids, t.trace)
	return jaegerapi.Answer{Traces: found}, err
}

func (t tempo) trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error) {
	found, err := decodeTempoTrace(t.call(ctx, http.MethodGet, fmt.Sprintf("api/v2/traces/%x", id[:]), nil))
	if statusOf(err) == http.StatusNotFound {
		return nil, nil
	}
	return found, err
}

// decodeTempoTrace reads a trace in protobuf's own JSON, which has ids in base64
// where OTLP's has them in hexadecimal.
func decodeTempoTrace(body []byte, err error) ([]ptrace.Traces, error) {
	a, err := decodeTempo(body, err)
	if err != nil || len(a.Trace) == 0 || string(a.Trace) == "null" {
		return nil, err
	}
	var data tracepb.TracesData
	var td ptrace.Traces
	if err = (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(a.Trace, &data); err == nil {
		if body, err = proto.Marshal(&data); err == nil {
			td, err = new(ptrace.ProtoUnmarshaler).UnmarshalTraces(body)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("remote storage sent a malformed trace: %w", err)
	}
	return []ptrace.Traces{td}, nil
}

// traceQL selects the spans that fulfil all of q.
func traceQL(q jaegerapi.Query) string {
	var all []string
	if q.Service != "" {
		all = append(all, "resource.service.name = "+strconv.Quote(q.Service))
	}
	if q.ExcludeService != "" {
		all = append(all, "resource.service.name != "+strconv.Quote(q.ExcludeService))
	}
	if q.Operation != "" {
		all = append(all, "name = "+strconv.Quote(q.Operation))
	}
	if q.MinDuration > 0 {
		all = append(all, fmt.Sprintf("duration >= %dns", q.MinDuration))
	}
	if q.MaxDuration > 0 {
		all = append(all, fmt.Sprintf("duration <= %dns", q.MaxDuration))
	}
	for _, key := range slices.Sorted(maps.Keys(q.Tags)) {
		all = append(all, tagCondition(key, q.Tags[key]))
	}
	return "{" + strings.Join(all, " && ") + "}"
}

var (
	traceQLLiteral = regexp.MustCompile(`^(true|false|-?(0|[1-9]\d{0,17})(\.\d+)?)$`)
	traceQLName    = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

// tagCondition matches a tag by its text, as Jaeger does. TraceQL has types, so
// 500 is asked for as a string and as a number.
func tagCondition(key, value string) string {
	switch {
	case key == "error" && value == "true":
		return "status = error"
	case key == "span.kind" && slices.Contains([]string{"internal", "server", "client", "producer", "consumer"}, value):
		return "kind = " + value
	}
	is := `."` + traceQLName.Replace(key) + `" = `
	if traceQLLiteral.MatchString(value) {
		return "(" + is + strconv.Quote(value) + " || " + is + value + ")"
	}
	return is + strconv.Quote(value)
}
