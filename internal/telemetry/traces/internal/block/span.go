package block

import (
	"math"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Span is a read-only view of one span in a block. It is valid until spans are
// added to the block.
type Span struct {
	b *Block
	s *span
}

// Span returns span i, counted from 0 in the order in which they were added.
func (b *Block) Span(i int) Span { return Span{b, &b.spans[i]} }

// Trace returns the position of the span's trace in Block.Traces.
func (s Span) Trace() int { return int(s.s.trace) }

// TraceID returns the ID of the span's trace.
func (s Span) TraceID() pcommon.TraceID { return s.b.traces[s.s.trace] }

// ID returns the span's ID.
func (s Span) ID() pcommon.SpanID { return s.s.id }

// Parent returns the ID of the span's parent, which is empty for a root.
func (s Span) Parent() pcommon.SpanID { return s.s.parent }

// Service returns the service.name of the span's resource.
func (s Span) Service() string { return s.b.strs.list[s.b.resources[s.s.resource].service] }

// Name returns the span's name, which Jaeger calls its operation.
func (s Span) Name() string { return s.b.strs.list[s.s.name] }

// Start returns the start time in Unix nanoseconds.
func (s Span) Start() uint64 { return s.s.start }

// Duration returns how long the span took, or 0 if its clock ran backwards.
func (s Span) Duration() time.Duration { return time.Duration(min(s.s.duration(), math.MaxInt64)) }

// Kind returns the span's kind.
func (s Span) Kind() ptrace.SpanKind { return ptrace.SpanKind(s.s.kind) }

// Status returns the span's status code.
func (s Span) Status() ptrace.StatusCode { return ptrace.StatusCode(s.s.status) }

// Attr returns an attribute of the span, or else of its resource, as text.
func (s Span) Attr(key string) (value string, ok bool) {
	a, ok := s.b.findAttr(s.s.attrs, key)
	if !ok {
		a, ok = s.b.findAttr(s.b.resources[s.s.resource].attrs, key)
	}
	if !ok {
		return "", false
	}
	return s.b.valueString(a), true
}

// IntAttr returns an attribute of the span that is an integer, or a string that
// holds one.
func (s Span) IntAttr(key string) (value int64, ok bool) {
	a, _ := s.b.findAttr(s.s.attrs, key)
	if a.typ == typeString {
		n, err := strconv.ParseInt(s.b.strs.list[a.n], 10, 64)
		return n, err == nil
	}
	return int64(a.n), a.typ == typeInt
}
