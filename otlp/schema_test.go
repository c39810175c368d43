package otlp

import (
	"bytes"
	"errors"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"
)

var testLimits = limits{elements: 100_000, attributes: 128, events: 1000, depth: 12, cost: 256 << 20}

// nest wraps b as field n of each of nums, from the inside out.
func nest(b []byte, nums ...protowire.Number) []byte {
	for _, n := range nums {
		b = protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), b)
	}
	return b
}

// repeat is count empty messages of field num, two or three bytes each.
func repeat(num protowire.Number, count int) []byte {
	one := protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), nil)
	b := make([]byte, 0, count*len(one))
	for range count {
		b = append(b, one...)
	}
	return b
}

// bombs are requests of many empty messages, by the path of field numbers from
// the repeated message outwards.
var bombs = []struct {
	name string
	root kind
	num  protowire.Number
	path []protowire.Number
}{
	{"resource metrics", metricsRequest, 1, nil},
	{"scope metrics", metricsRequest, 2, []protowire.Number{1}},
	{"scope metrics of old", metricsRequest, 1000, []protowire.Number{1}},
	{"metric", metricsRequest, 2, []protowire.Number{2, 1}},
	{"gauge again and again", metricsRequest, 5, []protowire.Number{2, 2, 1}},
	{"number point", metricsRequest, 1, []protowire.Number{5, 2, 2, 1}},
	{"histogram point", metricsRequest, 1, []protowire.Number{9, 2, 2, 1}},
	{"exponential point", metricsRequest, 1, []protowire.Number{10, 2, 2, 1}},
	{"summary point", metricsRequest, 1, []protowire.Number{11, 2, 2, 1}},
	{"quantile", metricsRequest, 6, []protowire.Number{1, 11, 2, 2, 1}},
	{"exemplar", metricsRequest, 5, []protowire.Number{1, 5, 2, 2, 1}},
	{"entity", metricsRequest, 3, []protowire.Number{1, 1}},
	{"entity keys", metricsRequest, 3, []protowire.Number{3, 1, 1}},
	{"resource spans", tracesRequest, 1, nil},
	{"span", tracesRequest, 2, []protowire.Number{2, 1}},
	{"event", tracesRequest, 11, []protowire.Number{2, 2, 1}},
	{"link", tracesRequest, 13, []protowire.Number{2, 2, 1}},
	{"attribute", tracesRequest, 9, []protowire.Number{2, 2, 1}},
	{"resource attribute", tracesRequest, 1, []protowire.Number{1, 1}},
	{"array value", tracesRequest, 1, []protowire.Number{5, 2, 9, 2, 2, 1}},
	{"map value", tracesRequest, 1, []protowire.Number{6, 2, 9, 2, 2, 1}},
	{"value again and again", tracesRequest, 1, []protowire.Number{2, 9, 2, 2, 1}},
}

// A request that pdata would inflate a hundredfold is refused or trimmed first.
func TestBombsNeverReachPdata(t *testing.T) {
	unknownField := repeat(1717, 1) // keeps package wire from reading the request in place
	for _, b := range bombs {
		t.Run(b.name, func(t *testing.T) {
			r := newRig(t, Options{MaxElements: 5000, DecodeBytes: 8 << 20}, anyone)
			path := map[kind]string{metricsRequest: "/v1/metrics", tracesRequest: "/v1/traces"}[b.root]
			body := slices.Concat(unknownField, nest(repeat(b.num, 300_000), b.path...))
			got := r.post(t, path, mediaProto, "", body)
			if got.http != http.StatusRequestEntityTooLarge && !strings.Contains(got.message, "left out") {
				t.Errorf("got %+v; want it refused as too large, or trimmed", got)
			}
			if n := testing.AllocsPerRun(1, func() { trim(body, b.root, testLimits) }); n > 100 {
				t.Errorf("trim made %v allocations; want few", n)
			}
		})
	}
}

// TestCostEstimate holds the estimate against what decoding really allocates: it
// may not promise much less.
func TestCostEstimate(t *testing.T) {
	unlimited := limits{elements: 1 << 30, attributes: 1 << 30, events: 1 << 30, depth: 12, cost: 1 << 40}
	check := func(t *testing.T, body []byte, root kind) {
		t.Helper()
		_, _, cost, err := trim(body, root, unlimited)
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		var keep any
		if root == metricsRequest {
			r := pmetricotlp.NewExportRequest()
			err = r.UnmarshalProto(body)
			keep = r
		} else {
			r := ptraceotlp.NewExportRequest()
			err = r.UnmarshalProto(body)
			keep = r
		}
		if err != nil {
			t.Fatal(err)
		}
		runtime.GC() // what stays is what a slice grown too large keeps, too
		runtime.ReadMemStats(&after)
		live := int64(after.HeapAlloc) - int64(before.HeapAlloc)
		t.Logf("body %d, cost %d, allocated %d, live %d", len(body), cost, after.TotalAlloc-before.TotalAlloc, live)
		if live > cost*5/4+(64<<10) {
			t.Errorf("%d bytes in use; estimated %d", live, cost)
		}
		runtime.KeepAlive(keep)
	}
	for _, b := range bombs {
		t.Run(b.name, func(t *testing.T) { check(t, nest(repeat(b.num, 50_000), b.path...), b.root) })
	}
	t.Run("buckets", func(t *testing.T) {
		check(t, nest(make([]byte, 1<<20), 2, 8, 1, 10, 2, 2, 1), metricsRequest)
	})
	t.Run("honest traces", func(t *testing.T) {
		body, _ := ptraceotlp.NewExportRequestFromTraces(sampleTraces(10_000)).MarshalProto()
		check(t, body, tracesRequest)
	})
	t.Run("honest metrics", func(t *testing.T) {
		body, _ := pmetricotlp.NewExportRequestFromMetrics(sampleMetrics()).MarshalProto()
		check(t, body, metricsRequest)
	})
}

func TestTrimLimits(t *testing.T) {
	deep := []byte{}
	for range 13 {
		deep = nest(deep, 1, 5) // values of an array of a value
	}
	serviceAttrs := bytes.Repeat(nest([]byte("service.x"), 1, 1), 130)
	for _, tt := range []struct {
		name    string
		body    []byte
		leftOut int
		want    reason
	}{
		{"empty", nil, 0, accepted},
		{"128 attributes", nest(repeat(9, 128), 2, 2, 1), 0, accepted},
		{"129 attributes", nest(repeat(9, 129), 2, 2, 1), 1, accepted},
		{"130 identifying attributes", nest(serviceAttrs, 1, 1), 2, accepted},
		{"1001 links", nest(repeat(13, 1001), 2, 2, 1), 1, accepted},
		{"13 levels", nest(deep, 2, 9, 2, 2, 1), 1, accepted},
		{"100,000 elements", nest(repeat(2, 99_998), 2, 1), 0, accepted},
		{"100,001 elements", nest(repeat(2, 99_999), 2, 1), 0, tooLarge},
		{"cut short", []byte{0x0a, 0x05, 0x01}, 0, badRequest},
		{"not protobuf", []byte("hello, world"), 0, badRequest},
		{"unknown fields", nest(nest([]byte("x"), 1717), 2, 2, 1), 0, accepted},
	} {
		out, left, _, err := trim(tt.body, tracesRequest, testLimits)
		got := accepted
		if ref, ok := errors.AsType[*refusal](err); ok {
			got = ref.reason
		}
		if got != tt.want || left.parts != tt.leftOut {
			t.Errorf("%s: got %s (%v), %d left out; want %s, %d", tt.name, reasons[got].label, err, left.parts, reasons[tt.want].label, tt.leftOut)
		}
		if err == nil && tt.leftOut == 0 && !bytes.Equal(out, tt.body) {
			t.Errorf("%s: a request within the limits was changed", tt.name)
		}
	}
}

// FuzzCost checks that pdata finds no span or point that the estimate missed.
func FuzzCost(f *testing.F) {
	body, _ := ptraceotlp.NewExportRequestFromTraces(sampleTraces(2, "a", "b")).MarshalProto()
	f.Add(body)
	body, _ = pmetricotlp.NewExportRequestFromMetrics(sampleMetrics("a", "b")).MarshalProto()
	f.Add(body)
	for _, b := range bombs {
		f.Add(nest(repeat(b.num, 3), b.path...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if b, _, cost, err := trim(b, metricsRequest, testLimits); err == nil {
			req := pmetricotlp.NewExportRequest()
			if req.UnmarshalProto(b) == nil && int64(req.Metrics().DataPointCount())*schema[summaryPoint].cost > cost {
				t.Fatalf("decoded %d points; estimated %d bytes", req.Metrics().DataPointCount(), cost)
			}
		}
		if b, _, cost, err := trim(b, tracesRequest, testLimits); err == nil {
			req := ptraceotlp.NewExportRequest()
			if req.UnmarshalProto(b) == nil && int64(req.Traces().SpanCount())*schema[span].cost > cost {
				t.Fatalf("decoded %d spans; estimated %d bytes", req.Traces().SpanCount(), cost)
			}
		}
		jsonCost(b, testLimits)
	})
}
