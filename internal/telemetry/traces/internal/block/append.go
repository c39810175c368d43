package block

import (
	"encoding/binary"
	"math"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Append copies the spans of t into the block. It skips spans without a trace or
// span ID, and returns their number.
func (b *Block) Append(t *wire.Traces) (invalid int) {
	for i := range t.Resources {
		rs := &t.Resources[i]
		res := b.addResource(rs)
		for j := range rs.Scopes {
			ss := &rs.Scopes[j]
			sc := b.addScope(ss)
			for k := range ss.Spans {
				if sp := &ss.Spans[k]; sp.TraceID == [16]byte{} || sp.ID == [8]byte{} {
					invalid++
				} else {
					b.addSpan(sp, operation(ss, sp), res, sc)
				}
			}
		}
	}
	return invalid
}

func (b *Block) addResource(rs *wire.ResourceSpans) uint32 {
	r := resource{schema: b.strs.add(rs.Schema), dropped: rs.Dropped, attrs: extent{off: uint32(len(b.attrs))}}
	for _, a := range rs.Attrs[:min(len(rs.Attrs), MaxAttrs)] {
		b.attrs = append(b.attrs, b.attr(a.Key, a.Value))
	}
	r.attrs.n = uint32(len(b.attrs)) - r.attrs.off
	if v, ok := rs.Attrs.Get("service.name"); ok {
		r.service = b.strs.add(v.View())
	}
	return b.internResource(r)
}

// internResource returns the index of a resource, adding it if it is new. Its
// attributes must be the last in b.attrs.
func (b *Block) internResource(r resource) uint32 {
	key := b.groupKey('r', r.attrs, r.schema, r.dropped)
	if i, ok := b.groupIdx[string(key)]; ok {
		b.attrs = b.attrs[:r.attrs.off] // drop the duplicate attributes
		return i
	}
	i := uint32(len(b.resources))
	b.resources = append(b.resources, r)
	b.groupIdx[string(key)] = i
	return i
}

func (b *Block) addScope(ss *wire.ScopeSpans) uint32 {
	return b.internScope(scope{
		attrs:   b.addAttrs(ss.Attrs),
		name:    b.strs.add(ss.Name),
		version: b.strs.add(ss.Version),
		schema:  b.strs.add(ss.Schema),
		dropped: ss.Dropped,
	})
}

// internScope does for a scope what internResource does for a resource.
func (b *Block) internScope(s scope) uint32 {
	key := b.groupKey('s', s.attrs, s.schema, s.dropped, s.name, s.version)
	if i, ok := b.groupIdx[string(key)]; ok {
		b.attrs = b.attrs[:s.attrs.off]
		return i
	}
	i := uint32(len(b.scopes))
	b.scopes = append(b.scopes, s)
	b.groupIdx[string(key)] = i
	return i
}

// groupKey is the identity of a resource or scope within the block, valid until the
// next call.
func (b *Block) groupKey(kind byte, attrs extent, more ...uint32) []byte {
	k := append(b.scratch[:0], kind)
	for _, m := range more {
		k = binary.AppendUvarint(k, uint64(m))
	}
	for _, a := range b.attrsOf(attrs) {
		k = binary.AppendUvarint(k, uint64(a.key))
		k = append(k, byte(a.typ))
		k = binary.AppendUvarint(k, a.n)
	}
	b.scratch = k
	return k
}

func (b *Block) internTrace(id pcommon.TraceID) uint32 {
	if t := b.lastTrace; int(t) < len(b.traces) && b.traces[t] == id {
		return t // the usual case
	}
	t, ok := b.traceIdx[id]
	if !ok {
		t = uint32(len(b.traces))
		b.traces = append(b.traces, id)
		b.traceIdx[id] = t
	}
	b.lastTrace = t
	return t
}

func (b *Block) addSpan(in *wire.Span, name string, res, sc uint32) {
	s := span{
		id: in.ID, parent: in.Parent,
		start: in.Start, end: in.End,
		trace: b.internTrace(in.TraceID), resource: res, scope: sc,
		name:    b.strs.add(name),
		state:   b.strs.add(in.State),
		message: b.strs.add(in.Message),
		flags:   in.Flags,
		attrs:   b.addAttrs(in.Attrs),
		dropped: in.Dropped,
		kind:    clampEnum(in.Kind),
		status:  clampEnum(in.Status),
	}
	s.events = extent{uint32(len(b.events)), uint32(len(in.Events))}
	for i := range in.Events {
		e := &in.Events[i]
		b.events = append(b.events, event{time: e.Time, name: b.strs.add(e.Name), dropped: e.Dropped, attrs: b.addAttrs(e.Attrs)})
	}
	s.links = extent{uint32(len(b.links)), uint32(len(in.Links))}
	for i := range in.Links {
		l := &in.Links[i]
		b.links = append(b.links, link{
			trace: l.TraceID, id: l.ID, state: b.strs.add(l.State),
			flags: l.Flags, dropped: l.Dropped, attrs: b.addAttrs(l.Attrs),
		})
	}
	b.spans = append(b.spans, s)
	b.updateSummary(&s)
}

// clampEnum keeps an enum within the four bits the format has for it; a value
// that no version of OTLP defines becomes 0, "unspecified".
func clampEnum(v int32) uint8 {
	if v < 0 || v > 15 {
		return 0
	}
	return uint8(v)
}

// MaxAttrs limits the attributes stored for one span, resource or other element. It
// is eight times the receiver's default limit.
const MaxAttrs = 1024

func (b *Block) addAttrs(in wire.PointAttrs) extent {
	l := extent{off: uint32(len(b.attrs))}
	for a := range in.All() {
		if len(b.attrs)-int(l.off) == MaxAttrs {
			break
		}
		b.attrs = append(b.attrs, b.attr(a.Key, a.Value))
	}
	l.n = uint32(len(b.attrs)) - l.off
	return l
}

func (b *Block) attr(key string, v wire.Value) attr {
	a := attr{key: b.strs.add(key)}
	switch v.Type {
	case wire.Str:
		a.typ, a.n = typeString, uint64(b.strs.add(v.View()))
	case wire.Int:
		a.typ, a.n = typeInt, uint64(v.Int())
	case wire.Double:
		a.typ, a.n = typeDouble, math.Float64bits(v.Double())
	case wire.Bool:
		a.typ = typeBool
		if v.Bool() {
			a.n = 1
		}
	case wire.Empty:
	default:
		b.scratch = appendValue(b.scratch[:0], v)
		a.typ, a.n = typeOther, uint64(b.strs.add(string(b.scratch)))
	}
	return a
}
