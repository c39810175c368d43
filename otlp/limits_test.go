package otlp

import (
	"bytes"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

var testLimits = limits{elements: 100_000, attributes: 128, events: 1000, depth: 12, cost: 256 << 20}

// unknownField makes a request unusual, so that pdata has to decode it.
var unknownField = repeat(1717, 1)

// decoded is wire.Metrics or wire.Traces.
type decoded interface {
	Read([]byte, wire.Limits) error
	Decode([]byte, wire.Limits) (wire.Omitted, error)
	AppendRequest([]byte) ([]byte, error)
	Bytes() int64
}

// decodeWithin decodes a request. cost is the most memory that was reserved apart
// from the result itself.
func decodeWithin(body []byte, sig signal, lim limits) (d decoded, left wire.Omitted, cost int64, err error) {
	d = new(wire.Traces)
	if sig == metricsSignal {
		d = new(wire.Metrics)
	}
	left, err = d.Decode(body, wire.Limits{
		Elements: lim.elements, Attributes: lim.attributes, Events: lim.events, Depth: lim.depth,
		Memory: func(total int64) error {
			if cost = max(cost, total-d.Bytes()); total > lim.cost {
				return tooCostly(lim.cost)
			}
			return nil
		},
	})
	return d, left, cost, decodeRefusal(err)
}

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
	root signal
	num  protowire.Number
	path []protowire.Number
}{
	{"resource metrics", metricsSignal, 1, nil},
	{"scope metrics", metricsSignal, 2, []protowire.Number{1}},
	{"scope metrics of old", metricsSignal, 1000, []protowire.Number{1}},
	{"metric", metricsSignal, 2, []protowire.Number{2, 1}},
	{"gauge again and again", metricsSignal, 5, []protowire.Number{2, 2, 1}},
	{"number point", metricsSignal, 1, []protowire.Number{5, 2, 2, 1}},
	{"histogram point", metricsSignal, 1, []protowire.Number{9, 2, 2, 1}},
	{"exponential point", metricsSignal, 1, []protowire.Number{10, 2, 2, 1}},
	{"summary point", metricsSignal, 1, []protowire.Number{11, 2, 2, 1}},
	{"quantile", metricsSignal, 6, []protowire.Number{1, 11, 2, 2, 1}},
	{"exemplar", metricsSignal, 5, []protowire.Number{1, 5, 2, 2, 1}},
	{"entity", metricsSignal, 3, []protowire.Number{1, 1}},
	{"entity keys", metricsSignal, 3, []protowire.Number{3, 1, 1}},
	{"resource spans", tracesSignal, 1, nil},
	{"span", tracesSignal, 2, []protowire.Number{2, 1}},
	{"event", tracesSignal, 11, []protowire.Number{2, 2, 1}},
	{"link", tracesSignal, 13, []protowire.Number{2, 2, 1}},
	{"attribute", tracesSignal, 9, []protowire.Number{2, 2, 1}},
	{"resource attribute", tracesSignal, 1, []protowire.Number{1, 1}},
	{"array value", tracesSignal, 1, []protowire.Number{5, 2, 9, 2, 2, 1}},
	{"map value", tracesSignal, 1, []protowire.Number{6, 2, 9, 2, 2, 1}},
	{"value again and again", tracesSignal, 1, []protowire.Number{2, 9, 2, 2, 1}},
}

// A request that pdata would inflate a hundredfold is refused or trimmed first.
func TestBombsNeverReachPdata(t *testing.T) {
	small := testLimits
	small.elements, small.cost = 5000, 8<<20
	for _, b := range bombs {
		t.Run(b.name, func(t *testing.T) {
			body := slices.Concat(unknownField, nest(repeat(b.num, 300_000), b.path...))
			// This comes first, because a server's allocations would count too.
			if n := testing.AllocsPerRun(1, func() { decodeWithin(body, b.root, small) }); n > 100 {
				t.Errorf("decoding made %v allocations; want few", n)
			}
			r := newRig(t, Options{MaxElements: small.elements}, anyone)
			r.lim.cost = small.cost
			path := "/v1/" + string(b.root)
			got := r.post(t, path, mediaProto, "", body)
			isTrimmed := strings.Contains(got.message, "left out") || b.name == "exemplar" // Those are dropped without a message.
			if got.http != http.StatusRequestEntityTooLarge && !isTrimmed {
				t.Errorf("got %+v; want it refused as too large, or trimmed", got)
			}
		})
	}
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
		{"a resource in two halves", nest(bytes.Repeat(nest(repeat(1, 100), 1), 2), 1), 72, accepted},
		{"129 attributes with padded tags", nest(bytes.Repeat([]byte{9<<3 | 2 | 0x80, 0, 0}, 129), 2, 2, 1), 1, accepted},
		{"a short parent ID", nest([]byte("abc"), 4, 2, 2, 1), 1, accepted},
		{"a link with a short ID", nest([]byte("abc"), 1, 13, 2, 2, 1), 1, accepted},
		{"a name that is a number", nest([]byte{5 << 3, 1}, 2, 2, 1), 0, badRequest},
		{"unknown fields", nest(nest([]byte("x"), 1717), 2, 2, 1), 0, accepted},
	} {
		body := bytes.Clone(tt.body)
		_, left, _, err := decodeWithin(body, tracesSignal, testLimits)
		got := accepted
		if ref, ok := errors.AsType[*refusal](err); ok {
			got = ref.reason
		}
		if got != tt.want || left.Parts != tt.leftOut {
			t.Errorf("%s: got %s (%v), %d left out; want %s, %d", tt.name, reasons[got].label, err, left.Parts, reasons[tt.want].label, tt.leftOut)
		}
		if !bytes.Equal(body, tt.body) {
			t.Errorf("%s: the sender's bytes were changed", tt.name)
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
	const pointBytes, spanBytes = 120, 240 // at least, in pdata
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, left, cost, err := decodeWithin(slices.Concat(unknownField, b), metricsSignal, testLimits); err == nil && left.Items == 0 {
			req := pmetricotlp.NewExportRequest()
			if req.UnmarshalProto(b) == nil && int64(req.Metrics().DataPointCount())*pointBytes > cost {
				t.Fatalf("decoded %d points; estimated %d bytes", req.Metrics().DataPointCount(), cost)
			}
		}
		if _, left, cost, err := decodeWithin(slices.Concat(unknownField, b), tracesSignal, testLimits); err == nil && left.Items == 0 {
			req := ptraceotlp.NewExportRequest()
			if req.UnmarshalProto(b) == nil && int64(req.Traces().SpanCount())*spanBytes > cost {
				t.Fatalf("decoded %d spans; estimated %d bytes", req.Traces().SpanCount(), cost)
			}
		}
		jsonCost(b, testLimits)
	})
}
