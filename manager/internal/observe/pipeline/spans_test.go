package pipeline

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// stockSpan returns an export with one span of a stock KrakenD, whose parent has the next lower ID.
func stockSpan(t testing.TB, id byte, kind ptrace.SpanKind, attrs map[string]any) []byte {
	td := ptrace.NewTraces()
	scope := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty()
	scope.Scope().SetName("io.krakend.krakend-otel")
	s := scope.Spans().AppendEmpty()
	s.SetTraceID(pcommon.TraceID{1})
	s.SetSpanID(pcommon.SpanID{id})
	s.SetParentSpanID(pcommon.SpanID{id - 1})
	s.SetKind(kind)
	s.Events().AppendEmpty().SetName("first-byte-time")
	if err := s.Attributes().FromRaw(attrs); err != nil {
		t.Fatal(err)
	}
	body, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	return body
}

var spanLimits = wire.Limits{Elements: 1 << 20, Attributes: 1 << 20, Events: 1 << 20, Depth: 10}

// edited returns an export as other managers and remote engines get it, or nil if it cannot be read.
func edited(t *testing.T, spans *krakend.Spans, body []byte) []byte {
	var batch, again wire.Traces
	if batch.Read(body, spanLimits) != nil {
		return nil
	}
	for i := range batch.Resources {
		masking.Spans(&batch.Resources[i], spans.UserAttribute)
		spans.Translate(&batch.Resources[i])
		maskUser(&batch.Resources[i], spans.UserAttribute)
	}
	encoded, _ := batch.AppendRequest(nil)
	if err := again.Read(encoded, spanLimits); err != nil || again.Spans() != batch.Spans() {
		t.Fatalf("got %d of %d spans back: %v", again.Spans(), batch.Spans(), err)
	}
	return encoded
}

var failedRequest = map[string]any{
	"http.response.status_code": 500, "client.address": "[::1]:58474", "url.full": "/pay?access_token=SECRET&page=2",
	"http.request.header.authorization": []any{"Bearer SECRET"}, "http.request.header.x-request-id": []any{"r-1"},
}

func TestEditedSpansAreEncodedAcrossExports(t *testing.T) {
	var spans krakend.Spans
	const failure = `Get "http://pay/timeout?api_key=SECRET": dial tcp 10.0.0.1:80: connect: connection refused`
	stage := edited(t, &spans, stockSpan(t, 2, ptrace.SpanKindInternal, map[string]any{"krakend.stage": "proxy", "error": failure}))
	server := edited(t, &spans, stockSpan(t, 1, ptrace.SpanKindServer, failedRequest))
	if both := slices.Concat(stage, server); bytes.Contains(both, []byte("SECRET")) {
		t.Errorf("a credential is left in %q", both)
	}
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(server)
	if err != nil {
		t.Fatal(err)
	}
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	for key, want := range map[string]string{
		reason.Attribute: "connection_refused", krakend.AttributeClient: "::1", "client.address": "[::1]:58474",
		"url.path": "/pay", "url.full": "/pay?access_token=REDACTED&page=2", "http.request.header.x-request-id": "[r-1]",
	} {
		if got := fmt.Sprint(s.Attributes().AsRaw()[key]); got != want {
			t.Errorf("%s: got %q; want %q", key, got, want)
		}
	}
	if s.Status().Code() != ptrace.StatusCodeError || s.Events().Len() != 1 {
		t.Errorf("got the status %v and %d events; want an error, and the event that was sent", s.Status().Code(), s.Events().Len())
	}
}

// serverAttributes plays a proxy span and then its server span, and returns the attributes of the latter.
func serverAttributes(t *testing.T, spans *krakend.Spans, proxy map[string]any, status int) map[string]any {
	proxy["krakend.stage"] = "proxy"
	if stage := edited(t, spans, stockSpan(t, 2, ptrace.SpanKindInternal, proxy)); bytes.Contains(stage, []byte("alice")) {
		t.Errorf("the user is left in %q", stage)
	}
	request := map[string]any{"http.route": "/home", "http.response.status_code": status, "client.address": "10.0.0.2:4000"}
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(edited(t, spans, stockSpan(t, 1, ptrace.SpanKindServer, request)))
	if err != nil {
		t.Fatal(err)
	}
	return td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Attributes().AsRaw()
}

func TestProxySpansTellTheirRequests(t *testing.T) {
	const condition = "request aborted by evaluator #0"
	header := func(value string) []any { return []any{value} }
	for _, c := range []struct {
		name   string
		proxy  map[string]any
		status int
		want   map[string]any
	}{
		{
			"a caller", map[string]any{"complete": true, krakend.AttributeForwardedFor: header("::ffff:192.0.2.7"), "http.request.header.x-auth-user": header("alice")}, 200,
			map[string]any{krakend.AttributeClient: "192.0.2.7", "binnacle.consumer": "alice"},
		},
		{"no address", map[string]any{"complete": true, krakend.AttributeForwardedFor: header("<b>")}, 200, map[string]any{krakend.AttributeClient: "10.0.0.2"}},
		{"static data", map[string]any{"error": "no hosts available"}, 200, map[string]any{reason.Attribute: nil}},
		{"no hosts and no data", map[string]any{"error": "no hosts available"}, 500, map[string]any{reason.AttributeError: "no hosts available"}},
		{"two conditions", map[string]any{"error": condition + "\n" + condition}, 200, map[string]any{reason.Attribute: nil, krakend.AttributeOmitted: krakend.ByCondition}},
		{"a condition and a breaker", map[string]any{"error": condition + "\ncircuit breaker is open"}, 200, map[string]any{krakend.AttributeCause: "breaker_open"}},
		{"a condition leaves nothing", map[string]any{"error": condition}, 500, map[string]any{reason.Attribute: "unknown", krakend.AttributeOmitted: nil}},
	} {
		got := serverAttributes(t, &krakend.Spans{UserAttribute: krakend.HeaderAttribute("X-Auth-User")}, c.proxy, c.status)
		for key, want := range c.want {
			if got[key] != want {
				t.Errorf("%s: got %s=%v; want %v", c.name, key, got[key], want)
			}
		}
	}
}

func FuzzEditedSpans(f *testing.F) {
	f.Add(stockSpan(f, 1, ptrace.SpanKindServer, failedRequest))
	f.Add(stockSpan(f, 3, ptrace.SpanKindClient, map[string]any{"server.address": "pay:80", "http.response.status_code": 502}))
	f.Add(stockSpan(f, 2, ptrace.SpanKindInternal, map[string]any{"krakend.stage": "proxy", krakend.AttributeForwardedFor: []any{"::1"}, "http.request.header.x-user": []any{"a"}}))
	f.Fuzz(func(t *testing.T, body []byte) {
		edited(t, &krakend.Spans{UserAttribute: krakend.HeaderAttribute("X-User")}, body)
	})
}
