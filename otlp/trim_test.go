package otlp

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// crowd puts n attributes into m.
func crowd(m pcommon.Map, n int) {
	for i := range n {
		m.PutStr(fmt.Sprint("crowd.", i), "x")
	}
}

// deepen puts a value of so many levels into m.
func deepen(m pcommon.Map, levels int) {
	v := m.PutEmpty("deep")
	for range levels {
		v = v.SetEmptyMap().PutEmpty("x")
	}
}

// spanOf returns a request with one span that has these fields alone.
func spanOf(fields ...[]byte) []byte {
	var b []byte
	for i, v := range fields {
		b = protowire.AppendBytes(protowire.AppendTag(b, protowire.Number(i+1), protowire.BytesType), v)
	}
	for _, field := range []protowire.Number{2, 2, 1} { // ScopeSpans, ResourceSpans, request
		b = protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), b)
	}
	return b
}

// One span that is too much costs no other.
func TestSpansThatAreTooMuch(t *testing.T) {
	td := sampleTraces(7, "service.name", "shop")
	spans := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans()
	crowd(td.ResourceSpans().At(0).Resource().Attributes(), 300)
	td.ResourceSpans().At(0).Resource().Attributes().PutStr("service.namespace", "last") // it still counts
	crowd(td.ResourceSpans().At(0).ScopeSpans().At(0).Scope().Attributes(), 300)
	spans.At(1).SetDroppedAttributesCount(5)
	crowd(spans.At(1).Attributes(), 300)
	for range 1200 {
		spans.At(2).Events().AppendEmpty().SetName("e")
	}
	crowd(spans.At(3).Events().AppendEmpty().Attributes(), 200)
	crowd(spans.At(4).Links().AppendEmpty().Attributes(), 200)
	deepen(spans.At(5).Attributes(), 40)
	body, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	body = append(body, spanOf(make([]byte, 15), make([]byte, 8))...)
	body = append(body, spanOf(make([]byte, 16), make([]byte, 9))...)

	r := newRig(t, Options{}, anyone)
	sink := r.sink
	got := r.post(t, "/v1/traces", mediaProto, "", body)
	if got.http != http.StatusOK || got.rejected != 2 || !strings.Contains(got.message, "16 bytes") || !strings.Contains(got.message, "left out") {
		t.Errorf("got %+v; want two spans rejected for their ids, and a word on what was left out", got)
	}
	if _, n := sink.counts(); n != 7 {
		t.Fatalf("%d spans are kept; want 7", n)
	}
	kept := sink.traces[0].ResourceSpans().At(0)
	if v, _ := kept.Resource().Attributes().Get("service.namespace"); v.Str() != "last" {
		t.Error("the resource lost an attribute that says who it is")
	}
	one := kept.ScopeSpans().At(0).Spans().At(1)
	before := spans.At(1).Attributes().Len()
	if n := one.Attributes().Len(); n != 128 || one.DroppedAttributesCount() != uint32(5+before-128) {
		t.Errorf("%d attributes are kept, %d counted as dropped; want 128 and %d", n, one.DroppedAttributesCount(), 5+before-128)
	}
	events := spans.At(2).Events().Len()
	if s := kept.ScopeSpans().At(0).Spans().At(2); s.Events().Len() != 1000 || int(s.DroppedEventsCount()) != events-1000 {
		t.Errorf("%d events are kept, %d counted as dropped; want 1000 and %d", s.Events().Len(), s.DroppedEventsCount(), events-1000)
	}
	if _, ok := kept.ScopeSpans().At(0).Spans().At(5).Attributes().Get("deep"); ok {
		t.Error("a value of 40 levels is kept")
	}
}

// A point without some of its attributes would be another series: it is refused.
func TestPointsThatAreTooMuch(t *testing.T) {
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", "shop")
	crowd(rm.Resource().Attributes(), 300)
	m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("berths")
	points := m.SetEmptyGauge().DataPoints()
	for i := range 4 {
		points.AppendEmpty().SetIntValue(int64(i))
	}
	crowd(points.At(1).Attributes(), 129)
	deepen(points.At(2).Attributes(), 40)
	crowd(points.At(3).Exemplars().AppendEmpty().FilteredAttributes(), 200)
	body, err := pmetricotlp.NewExportRequestFromMetrics(md).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, Options{}, anyone)
	sink := r.sink
	got := r.post(t, "/v1/metrics", mediaProto, "", body)
	if got.http != http.StatusOK || got.rejected != 2 || !strings.Contains(got.message, "more than 128 attributes") {
		t.Errorf("got %+v; want two points rejected, and why", got)
	}
	if n, _ := sink.counts(); n != 2 {
		t.Errorf("%d points are kept; want 2", n)
	}
}

// An id that is none costs its span only, in JSON too.
func TestBadIDInJSON(t *testing.T) {
	body := `{"resourceSpans":[{"scopeSpans":[{"spans":[
		{"traceId":"5b8efff798038103d269b633813fc60c","spanId":"eee19b7ec3c1b174","name":"good \"traceId\":\"x\""},
		{"traceId":"not hex","spanId":"eee19b7ec3c1b175","name":"bad"}]}]}]}`
	r := newRig(t, Options{}, anyone)
	sink := r.sink
	if got := r.post(t, "/v1/traces", mediaJSON, "", []byte(body)); got.http != http.StatusOK {
		t.Fatalf("got %+v; want 200", got)
	}
	spans := sink.traces[0].ResourceSpans().At(0).ScopeSpans().At(0).Spans()
	if spans.Len() != 2 || spans.At(0).Name() != `good "traceId":"x"` || !spans.At(1).TraceID().IsEmpty() {
		t.Errorf("got %d spans, the first %q; want both, the second without an id, which the store refuses", spans.Len(), spans.At(0).Name())
	}
}

// FuzzTrim checks that a trimmed request is forwarded in the usual form and within
// the limits.
func FuzzTrim(f *testing.F) {
	td := sampleTraces(2, "service.name", "shop")
	crowd(td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Attributes(), 9)
	body, _ := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	f.Add(body)
	f.Add(spanOf(make([]byte, 15)))
	lim := limits{elements: 1000, attributes: 4, events: 3, depth: 2, cost: 1 << 20}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, sig := range []signal{tracesSignal, metricsSignal} {
			d, _, _, err := decodeWithin(b, sig, lim)
			if err != nil {
				continue
			}
			trimmed, err := d.AppendRequest(nil)
			if err == nil {
				err = d.Read(trimmed, wire.Limits{Elements: lim.elements, Attributes: lim.attributes, Events: lim.events, Depth: lim.depth})
			}
			if err != nil {
				t.Fatalf("the trimmed request is still refused: %v", err)
			}
		}
	})
}
