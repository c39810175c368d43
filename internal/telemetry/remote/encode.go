package remote

import (
	"encoding/hex"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// maxRequestBytes is the size at which an encoder begins another request.
const maxRequestBytes = 256 << 10

// pointKind has the field numbers that differ between the kinds of data points.
// Other numbers stand where they are used, with the field's name.
//
// Source: opentelemetry-proto, metrics/v1/metrics.proto.
type pointKind struct{ data, attributes, exemplars, flags protowire.Number }

var (
	gaugePoint       = pointKind{data: 5, attributes: 7, exemplars: 5, flags: 8}
	explicitPoint    = pointKind{data: 9, attributes: 9, exemplars: 8, flags: 10}
	exponentialPoint = pointKind{data: 10, attributes: 1, exemplars: 11, flags: 10}
)

// request is an ExportMetricsServiceRequest with one resource.
type request struct {
	points int
	body   []byte
}

// scratches hold the requests that are being written. Growing a new buffer would allocate five times their size.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

// encoder writes samples as OTLP, without building the messages first: every
// point of the fleet passes here.
type encoder struct {
	message
	classic bool
	done    []request
	points  int     // in message
	scratch *[]byte // has the memory of message

	name   string // of the metric that is open
	kind   pointKind
	bounds []float64 // its classic bounds, once they were needed
	counts []uint64
}

func (e *encoder) float(ls labels.Labels, t int64, v float64, exs []exemplar.Exemplar) {
	e.beginPoint(gaugePoint, ls, t, value.IsStaleNaN(v), exs)
	e.double(4, v) // as_double
	e.end()
}

// histogram takes one whose counts are whole numbers.
func (e *encoder) histogram(ls labels.Labels, t int64, h *histogram.FloatHistogram, exs []exemplar.Exemplar) {
	kind := exponentialPoint
	if e.classic || h.UsesCustomBuckets() {
		kind = explicitPoint
	}
	e.beginPoint(kind, ls, t, value.IsStaleNaN(h.Sum), exs)
	e.fixed(4, uint64(h.Count)) // count
	e.double(5, h.Sum)          // sum
	if kind == explicitPoint {
		e.explicitBuckets(h)
	} else {
		e.varint(6, protowire.EncodeZigZag(int64(h.Schema)))        // scale
		e.fixed(7, uint64(h.ZeroCount))                             // zero_count
		e.exponentialBuckets(8, h.PositiveSpans, h.PositiveBuckets) // positive
		e.exponentialBuckets(9, h.NegativeSpans, h.NegativeBuckets) // negative
		e.double(14, h.ZeroThreshold)                               // zero_threshold
	}
	e.end()
}

func (e *encoder) exponentialBuckets(field protowire.Number, spans []histogram.Span, counts []float64) {
	if len(counts) == 0 {
		return
	}
	e.begin(field)
	// Prometheus numbers a bucket by its upper bound, OTLP by its lower one.
	e.varint(1, protowire.EncodeZigZag(int64(spans[0].Offset)-1)) // offset
	e.begin(2)                                                    // bucket_counts
	for i, s := range spans {
		if i > 0 {
			e.b = append(e.b, make([]byte, s.Offset)...)
		}
		for _, n := range counts[:s.Length] {
			e.b = protowire.AppendVarint(e.b, uint64(n))
		}
		counts = counts[s.Length:]
	}
	e.end()
	e.end()
}

func (e *encoder) explicitBuckets(h *histogram.FloatHistogram) {
	bounds, slack := h.CustomValues, 1.0
	if !h.UsesCustomBuckets() {
		if e.bounds == nil {
			e.bounds = metrics.ClassicBounds(e.name)
		}
		bounds, slack = e.bounds, 1-1e-12 // the same bound may differ in its last bit
	}
	e.counts = append(e.counts[:0], make([]uint64, len(bounds)+1)...)
	for it := h.AllBucketIterator(); it.Next(); {
		b := it.At()
		i, _ := slices.BinarySearch(bounds, b.Upper*slack)
		e.counts[i] += uint64(b.Count)
	}
	e.begin(6) // bucket_counts
	for _, n := range e.counts {
		e.b = protowire.AppendFixed64(e.b, n)
	}
	e.end()
	e.begin(7) // explicit_bounds
	for _, bound := range bounds {
		e.b = protowire.AppendFixed64(e.b, math.Float64bits(bound))
	}
	e.end()
}

// beginPoint opens a data point and writes what all kinds have.
func (e *encoder) beginPoint(kind pointKind, ls labels.Labels, t int64, stale bool, exs []exemplar.Exemplar) {
	if len(e.b) >= maxRequestBytes {
		e.finish()
	}
	if name := ls.Get(model.MetricNameLabel); e.points == 0 || name != e.name || kind != e.kind {
		e.beginMetric(name, kind)
	}
	e.points++
	e.begin(1) // data_points
	ls.Range(func(l labels.Label) {
		if l.Name != model.MetricNameLabel {
			e.attribute(kind.attributes, l)
		}
	})
	e.fixed(3, uint64(t)*1e6) // time_unix_nano
	if stale {
		e.varint(kind.flags, 1) // no recorded value
	}
	for _, ex := range exs {
		e.exemplar(kind.exemplars, ex)
	}
}

func (e *encoder) beginMetric(name string, kind pointKind) {
	if e.points == 0 {
		e.scratch = scratches.Get().(*[]byte)
		e.b = (*e.scratch)[:0]
		e.begin(1)    // resource_metrics
		e.text(1, "") // resource
		e.begin(2)    // scope_metrics
	} else {
		e.end() // the data and the metric before
		e.end()
	}
	e.name, e.kind, e.bounds = name, kind, nil
	e.begin(2)      // metrics
	e.text(1, name) // name
	e.begin(kind.data)
	if kind != gaugePoint {
		e.varint(2, 2) // aggregation_temporality: cumulative
	}
}

func (e *encoder) attribute(field protowire.Number, l labels.Label) {
	e.begin(field)
	e.text(1, l.Name)  // key
	e.begin(2)         // value
	e.text(1, l.Value) // string_value
	e.end()
	e.end()
}

func (e *encoder) exemplar(field protowire.Number, ex exemplar.Exemplar) {
	e.begin(field)
	e.fixed(2, uint64(ex.Ts)*1e6) // time_unix_nano
	e.double(3, ex.Value)         // as_double
	ex.Labels.Range(func(l labels.Label) {
		switch id, _ := hex.DecodeString(l.Value); {
		case l.Name == "span_id" && len(id) == 8:
			e.text(4, string(id))
		case l.Name == "trace_id" && len(id) == 16:
			e.text(5, string(id))
		default:
			e.attribute(7, l) // filtered_attributes
		}
	})
	e.end()
}

// finish closes the open request and returns all requests so far.
func (e *encoder) finish() []request {
	if e.points > 0 {
		for len(e.open) > 0 {
			e.end()
		}
		e.done = append(e.done, request{e.points, slices.Clone(e.b)})
		*e.scratch = e.b
		scratches.Put(e.scratch)
		e.scratch, e.b, e.points = nil, nil, 0
	}
	return e.done
}

// message writes nested protobuf messages front to back.
type message struct {
	b    []byte
	open []int // where the content of each open message begins
}

// begin opens a message or a packed field, with one byte left for its length.
func (m *message) begin(field protowire.Number) {
	m.b = append(protowire.AppendTag(m.b, field, protowire.BytesType), 0)
	m.open = append(m.open, len(m.b))
}

func (m *message) end() {
	at := m.open[len(m.open)-1]
	m.open = m.open[:len(m.open)-1]
	var room [10]byte
	length := protowire.AppendVarint(room[:0], uint64(len(m.b)-at))
	m.b[at-1] = length[0]
	if len(length) > 1 {
		m.b = slices.Insert(m.b, at, length[1:]...)
	}
}

func (m *message) text(field protowire.Number, s string) {
	m.b = protowire.AppendString(protowire.AppendTag(m.b, field, protowire.BytesType), s)
}

func (m *message) varint(field protowire.Number, v uint64) {
	m.b = protowire.AppendVarint(protowire.AppendTag(m.b, field, protowire.VarintType), v)
}

func (m *message) fixed(field protowire.Number, v uint64) {
	m.b = protowire.AppendFixed64(protowire.AppendTag(m.b, field, protowire.Fixed64Type), v)
}

func (m *message) double(field protowire.Number, v float64) { m.fixed(field, math.Float64bits(v)) }
