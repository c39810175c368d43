package jaegerapi

import (
	"math"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// sanitize adapts a trace to Jaeger's UI, which rejects a whole trace for an empty
// value or a non-finite number. It turns those into text, and removes links without
// IDs.
//
// Source: jaeger-ui: packages/jaeger-ui/src/api/v3/schemas.ts, refinedAnyValue and
// refinedSpanLink.
func sanitize(td ptrace.Traces) {
	for _, rs := range td.ResourceSpans().All() {
		softenMap(rs.Resource().Attributes())
		for _, ss := range rs.ScopeSpans().All() {
			softenMap(ss.Scope().Attributes())
			for _, sp := range ss.Spans().All() {
				softenMap(sp.Attributes())
				for _, e := range sp.Events().All() {
					softenMap(e.Attributes())
				}
				sp.Links().RemoveIf(func(l ptrace.SpanLink) bool { return l.TraceID().IsEmpty() || l.SpanID().IsEmpty() })
				for _, l := range sp.Links().All() {
					softenMap(l.Attributes())
				}
			}
		}
	}
}

func softenMap(m pcommon.Map) {
	for _, v := range m.All() {
		softenValue(v)
	}
}

func softenValue(v pcommon.Value) {
	switch v.Type() {
	case pcommon.ValueTypeEmpty:
		v.SetStr("")
	case pcommon.ValueTypeDouble:
		if f := v.Double(); math.IsNaN(f) || math.IsInf(f, 0) {
			v.SetStr(v.AsString())
		}
	case pcommon.ValueTypeMap:
		softenMap(v.Map())
	case pcommon.ValueTypeSlice:
		for _, e := range v.Slice().All() {
			softenValue(e)
		}
	}
}
