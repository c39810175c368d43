package remote

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// decodeJaegerTraces turns Jaeger's JSON back into OTLP. It takes the results of a call.
func decodeJaegerTraces(body []byte, err error) ([]ptrace.Traces, error) {
	traces, err := decodeJaeger[jaegerapi.Trace](body, err)
	if err != nil {
		return nil, err
	}
	var out []ptrace.Traces
	for _, t := range traces {
		td := ptrace.NewTraces()
		resources := map[string]ptrace.ResourceSpans{}
		for _, s := range t.Spans {
			rs, ok := resources[s.ProcessID]
			if !ok {
				rs = td.ResourceSpans().AppendEmpty()
				resources[s.ProcessID] = rs
				process := t.Processes[s.ProcessID]
				rs.Resource().Attributes().PutStr("service.name", process.ServiceName)
				putTags(rs.Resource().Attributes(), process.Tags)
			}
			if err := addSpan(rs.ScopeSpans().AppendEmpty(), s); err != nil {
				return nil, err
			}
		}
		out = append(out, td)
	}
	return out, nil
}

func addSpan(scope ptrace.ScopeSpans, s jaegerapi.Span) error {
	trace, id, err := parseIDs(s.TraceID, s.SpanID)
	if err != nil {
		return err
	}
	span := scope.Spans().AppendEmpty()
	span.SetTraceID(trace)
	span.SetSpanID(id)
	span.SetName(s.OperationName)
	span.SetFlags(s.Flags)
	span.SetStartTimestamp(pcommon.Timestamp(s.StartTime * 1000))
	span.SetEndTimestamp(pcommon.Timestamp((s.StartTime + s.Duration) * 1000))
	for _, ref := range s.References {
		switch toTrace, to, err := parseIDs(ref.TraceID, ref.SpanID); {
		case err != nil:
			return err
		case ref.RefType == "CHILD_OF" && toTrace == trace && span.ParentSpanID().IsEmpty():
			span.SetParentSpanID(to)
		default:
			link := span.Links().AppendEmpty()
			link.SetTraceID(toTrace)
			link.SetSpanID(to)
		}
	}
	for _, log := range s.Logs {
		event := span.Events().AppendEmpty()
		event.SetTimestamp(pcommon.Timestamp(log.Timestamp * 1000))
		putTags(event.Attributes(), log.Fields)
		event.SetName(take(event.Attributes(), "event"))
	}
	putTags(span.Attributes(), s.Tags)
	tagsToFields(span, scope.Scope())
	return nil
}

// tagsToFields moves what Jaeger keeps in tags to OTLP's fields.
func tagsToFields(span ptrace.Span, scope pcommon.InstrumentationScope) {
	attrs := span.Attributes()
	scope.SetName(take(attrs, "otel.scope.name"))
	scope.SetVersion(take(attrs, "otel.scope.version"))
	span.TraceState().FromRaw(take(attrs, "w3c.tracestate"))
	span.Status().SetMessage(take(attrs, "otel.status_description"))
	kind := take(attrs, "span.kind")
	for k := ptrace.SpanKindInternal; k <= ptrace.SpanKindConsumer; k++ {
		if jaegerapi.KindName(k) == kind {
			span.SetKind(k)
		}
	}
	code := take(attrs, "otel.status_code")
	if v, ok := attrs.Get("error"); ok && v.AsString() == "true" {
		attrs.Remove("error")
		code = "ERROR"
	}
	switch code {
	case "ERROR":
		span.Status().SetCode(ptrace.StatusCodeError)
	case "OK":
		span.Status().SetCode(ptrace.StatusCodeOk)
	}
}

// take removes an attribute and returns its value, or "".
func take(attrs pcommon.Map, key string) (text string) {
	if v, ok := attrs.Get(key); ok {
		text = v.AsString()
		attrs.Remove(key)
	}
	return text
}

// putTags keeps a value that is not of its stated type as text.
func putTags(attrs pcommon.Map, tags []jaegerapi.Tag) {
	for _, tag := range tags {
		text := fmt.Sprint(tag.Value)
		var v any = text
		var err error
		switch tag.Type {
		case "bool":
			v, err = strconv.ParseBool(text)
		case "int64":
			v, err = strconv.ParseInt(text, 10, 64)
		case "float64":
			v, err = strconv.ParseFloat(text, 64)
		case "binary":
			v, err = base64.StdEncoding.DecodeString(text)
		}
		if err != nil || attrs.PutEmpty(tag.Key).FromRaw(v) != nil {
			attrs.PutStr(tag.Key, text)
		}
	}
}

func parseIDs(traceText, spanText string) (trace pcommon.TraceID, span pcommon.SpanID, err error) {
	err = errors.Join(parseID(trace[:], traceText), parseID(span[:], spanText))
	return trace, span, err
}

// parseID reads hexadecimal digits, of which engines leave out leading zeros.
func parseID(id []byte, text string) error {
	if missing := 2*len(id) - len(text); missing >= 0 {
		if _, err := hex.Decode(id, []byte(strings.Repeat("0", missing)+text)); err == nil {
			return nil
		}
	}
	return fmt.Errorf("remote storage sent the malformed id %.40q", text)
}
