package jaegerapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The JSON of Jaeger's query service, as its page and Grafana's Jaeger data
// source read it: times and durations in microseconds, ids in hexadecimal.
//
// Source: jaeger: internal/uimodel/model.go, and for tags the collector
// contrib's translator/jaeger.

type response struct {
	Data   any     `json:"data"`
	Total  int     `json:"total"`
	Limit  int     `json:"limit"`
	Offset int     `json:"offset"`
	Errors []Error `json:"errors"`
	// Warnings is not part of Jaeger's API. It says what a search has left out, even if it found no trace.
	Warnings []string `json:"warnings,omitempty"`
}

// Error is an entry of errors.
type Error struct {
	Code    int    `json:"code"`
	Message string `json:"msg"`
	TraceID string `json:"traceID,omitempty"`
}

// Trace is one trace with the processes that its spans name.
type Trace struct {
	TraceID   string             `json:"traceID"`
	Spans     []Span             `json:"spans"`
	Processes map[string]Process `json:"processes"`
	Warnings  []string           `json:"warnings"`
}

// Span is one span.
type Span struct {
	TraceID       string      `json:"traceID"`
	SpanID        string      `json:"spanID"`
	Flags         uint32      `json:"flags,omitempty"`
	OperationName string      `json:"operationName"`
	References    []Reference `json:"references"`
	StartTime     uint64      `json:"startTime"`
	Duration      uint64      `json:"duration"`
	Tags          []Tag       `json:"tags"`
	Logs          []Log       `json:"logs"`
	ProcessID     string      `json:"processID"`
	Warnings      []string    `json:"warnings"`
}

// Reference points to the parent of a span, or to a span that it links.
type Reference struct {
	RefType string `json:"refType"` // CHILD_OF or FOLLOWS_FROM
	TraceID string `json:"traceID"`
	SpanID  string `json:"spanID"`
}

// Process is the resource of spans.
type Process struct {
	ServiceName string `json:"serviceName"`
	Tags        []Tag  `json:"tags"`
}

// Log is an event of a span.
type Log struct {
	Timestamp uint64 `json:"timestamp"`
	Fields    []Tag  `json:"fields"`
}

// Tag is an attribute.
type Tag struct {
	Key   string `json:"key"`
	Type  string `json:"type"` // string, bool, int64, float64, binary
	Value any    `json:"value"`
}

// toTrace converts one trace.
func toTrace(td ptrace.Traces) Trace {
	out := Trace{Spans: []Span{}, Processes: map[string]Process{}}
	known := map[pcommon.SpanID]bool{}
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, sp := range ss.Spans().All() {
				known[sp.SpanID()] = true
			}
		}
	}
	for i, rs := range td.ResourceSpans().All() {
		pid := fmt.Sprintf("p%d", i+1)
		out.Processes[pid] = toProcess(rs.Resource())
		for _, ss := range rs.ScopeSpans().All() {
			for _, sp := range ss.Spans().All() {
				js := toSpan(sp, ss.Scope(), known)
				js.ProcessID = pid
				out.TraceID = js.TraceID
				out.Spans = append(out.Spans, js)
			}
		}
	}
	slices.SortStableFunc(out.Spans, func(a, b Span) int { return cmp.Compare(a.StartTime, b.StartTime) })
	return out
}

func toProcess(r pcommon.Resource) Process {
	p := Process{ServiceName: serviceName(r), Tags: []Tag{}}
	for k, v := range r.Attributes().All() {
		if k != "service.name" {
			p.Tags = append(p.Tags, toTag(k, v))
		}
	}
	return p
}

// serviceName returns Jaeger's service name for a resource.
func serviceName(r pcommon.Resource) string {
	if v, ok := r.Attributes().Get("service.name"); ok {
		return v.AsString()
	}
	return "unknown_service"
}

func toSpan(sp ptrace.Span, scope pcommon.InstrumentationScope, known map[pcommon.SpanID]bool) Span {
	start, end := uint64(sp.StartTimestamp()), uint64(sp.EndTimestamp())
	js := Span{
		TraceID:       sp.TraceID().String(),
		SpanID:        sp.SpanID().String(),
		Flags:         sp.Flags() & 0xff,
		OperationName: sp.Name(),
		References:    toReferences(sp),
		StartTime:     start / 1000,
		Tags:          toTags(sp, scope),
		Logs:          []Log{},
	}
	if end >= start {
		js.Duration = (end - start) / 1000
	} else {
		js.Warnings = append(js.Warnings, "the span ends before it starts: the clock of its host was set back")
	}
	if p := sp.ParentSpanID(); !p.IsEmpty() && !known[p] {
		js.Warnings = append(js.Warnings, "the parent span "+p.String()+" is not in the store")
	}
	for _, e := range sp.Events().All() {
		log := Log{Timestamp: uint64(e.Timestamp()) / 1000, Fields: []Tag{}}
		if e.Name() != "" {
			log.Fields = append(log.Fields, Tag{"event", "string", e.Name()})
		}
		for k, v := range e.Attributes().All() {
			log.Fields = append(log.Fields, toTag(k, v))
		}
		js.Logs = append(js.Logs, log)
	}
	return js
}

func toReferences(sp ptrace.Span) []Reference {
	refs := []Reference{}
	if p := sp.ParentSpanID(); !p.IsEmpty() {
		refs = append(refs, Reference{"CHILD_OF", sp.TraceID().String(), p.String()})
	}
	for _, l := range sp.Links().All() {
		refs = append(refs, Reference{"FOLLOWS_FROM", l.TraceID().String(), l.SpanID().String()})
	}
	return refs
}

// toTags returns a span's attributes, plus the OTLP fields that Jaeger shows as
// tags.
func toTags(sp ptrace.Span, scope pcommon.InstrumentationScope) []Tag {
	tags := make([]Tag, 0, sp.Attributes().Len()+4)
	str := func(key, value string) {
		if value != "" {
			tags = append(tags, Tag{key, "string", value})
		}
	}
	for k, v := range sp.Attributes().All() {
		tags = append(tags, toTag(k, v))
	}
	str("span.kind", KindName(sp.Kind()))
	switch sp.Status().Code() {
	case ptrace.StatusCodeError:
		if _, own := sp.Attributes().Get("error"); !own {
			tags = append(tags, Tag{"error", "bool", true})
		}
		str("otel.status_code", "ERROR")
	case ptrace.StatusCodeOk:
		str("otel.status_code", "OK")
	}
	str("otel.status_description", sp.Status().Message())
	str("otel.scope.name", scope.Name())
	str("otel.scope.version", scope.Version())
	str("w3c.tracestate", sp.TraceState().AsRaw())
	return tags
}

// KindName is Jaeger's name of a span kind, "" for an unspecified one.
func KindName(k ptrace.SpanKind) string {
	if k == ptrace.SpanKindUnspecified {
		return ""
	}
	return strings.ToLower(k.String())
}

// maxSafeInteger is the largest that JavaScript reads without rounding. Jaeger too sends larger ones as text.
const maxSafeInteger = 1<<53 - 1

func toTag(k string, v pcommon.Value) Tag {
	switch v.Type() {
	case pcommon.ValueTypeBool:
		return Tag{k, "bool", v.Bool()}
	case pcommon.ValueTypeInt:
		if n := v.Int(); n > maxSafeInteger || n < -maxSafeInteger {
			return Tag{k, "int64", v.AsString()}
		}
		return Tag{k, "int64", v.Int()}
	case pcommon.ValueTypeDouble:
		if s := v.AsString(); strings.ContainsAny(s, "NI") { // NaN and infinities are no JSON numbers
			return Tag{k, "string", s}
		}
		return Tag{k, "float64", v.Double()}
	case pcommon.ValueTypeBytes:
		return Tag{k, "binary", base64.StdEncoding.EncodeToString(v.Bytes().AsRaw())}
	}
	return Tag{k, "string", v.AsString()}
}
