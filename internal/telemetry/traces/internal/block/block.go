package block

import (
	"iter"
	"math"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// A Block is a batch of spans in memory. It stores each string once and refers to it
// by number. So a span of ten attributes takes 270 bytes, against 2,000 as decoded
// protobuf.
//
// A block is safe for concurrent reads, but not while spans are added.
type Block struct {
	strs stringTable

	traces    []pcommon.TraceID
	traceIdx  map[pcommon.TraceID]uint32 // nil in blocks that come from a Stored
	lastTrace uint32                     // the trace of the last span added
	resources []resource
	scopes    []scope
	groupIdx  map[string]uint32 // encoded resource or scope -> index; nil in blocks read back

	spans  []span
	attrs  []attr
	events []event
	links  []link

	ops                map[opKey]opStat
	minStart, maxStart uint64 // Unix nanoseconds

	scratch []byte
}

// extent is a range within a block's attrs, events or links.
type extent struct{ off, n uint32 }

// attr is one attribute. n is a string number, or the bits of a number or bool.
type attr struct {
	n   uint64
	key uint32
	typ valueType
}

// valueType is the type of an attribute's value, and part of the file format.
type valueType uint8

const (
	typeEmpty  valueType = iota
	typeString           // n is a string number
	typeInt
	typeDouble
	typeBool
	typeOther // bytes, array or map; n is the number of a string that encodes it
	numTypes
)

type resource struct {
	attrs   extent
	service uint32 // string number of service.name
	schema  uint32
	dropped uint32
}

type scope struct {
	attrs         extent
	name, version uint32
	schema        uint32
	dropped       uint32
}

type span struct {
	id, parent      pcommon.SpanID
	start, end      uint64
	trace           uint32 // index into Block.traces
	resource, scope uint32
	name            uint32
	state           uint32 // tracestate
	message         uint32 // of the status
	flags           uint32
	attrs           extent
	events, links   extent    // runs of Block.events and Block.links
	dropped         [3]uint32 // attributes, events, links
	kind, status    uint8
}

type event struct {
	time    uint64
	name    uint32
	dropped uint32
	attrs   extent
}

type link struct {
	trace   pcommon.TraceID
	id      pcommon.SpanID
	state   uint32
	flags   uint32
	dropped uint32
	attrs   extent
}

// opKey identifies an operation of a service.
type opKey struct {
	service, name uint32
	kind          uint8
}

// opStat is the range of durations of an operation's spans.
type opStat struct {
	minDuration, maxDuration uint64 // nanoseconds
}

// New returns an empty block.
func New() *Block { return NewAfter(&Block{}) }

// NewAfter returns an empty block with slightly more capacity than prev used.
// Growing from nothing would add a fifth to the cost of filling it.
func NewAfter(prev *Block) *Block {
	room := func(n int) int { return n + n/16 }
	return &Block{
		strs:     newStringTable(room(len(prev.strs.list))),
		traces:   make([]pcommon.TraceID, 0, room(len(prev.traces))),
		traceIdx: make(map[pcommon.TraceID]uint32, room(len(prev.traces))),
		groupIdx: map[string]uint32{},
		ops:      make(map[opKey]opStat, len(prev.ops)),
		spans:    make([]span, 0, room(len(prev.spans))),
		attrs:    make([]attr, 0, room(len(prev.attrs))),
		events:   make([]event, 0, room(len(prev.events))),
		links:    make([]link, 0, room(len(prev.links))),
		minStart: math.MaxUint64,
	}
}

// Len returns the number of spans.
func (b *Block) Len() int { return len(b.spans) }

// Starts returns the earliest and latest start of a span, in Unix nanoseconds.
func (b *Block) Starts() (first, last uint64) { return b.minStart, b.maxStart }

// Traces returns the IDs of the block's traces. The caller must not change them.
func (b *Block) Traces() []pcommon.TraceID { return b.traces }

// HasTrace reports whether the block holds a span of the trace.
func (b *Block) HasTrace(id pcommon.TraceID) bool {
	_, ok := b.findTrace(id)
	return ok
}

func (b *Block) findTrace(id pcommon.TraceID) (uint32, bool) {
	if b.traceIdx == nil {
		i := slices.Index(b.traces, id)
		return uint32(i), i >= 0
	}
	t, ok := b.traceIdx[id]
	return t, ok
}

// Operation is a span name with its kind, such as "server" or "client".
type Operation struct{ Name, Kind string }

// Operations yields each pair of service and operation once.
func (b *Block) Operations() iter.Seq2[string, Operation] {
	return func(yield func(string, Operation) bool) {
		for k := range b.ops {
			if !yield(b.strs.list[k.service], Operation{b.strs.list[k.name], kindName(k.kind)}) {
				return
			}
		}
	}
}

// Size estimates the memory the block takes, in bytes.
func (b *Block) Size() int {
	return len(b.spans)*160 + len(b.attrs)*16 + len(b.events)*24 + len(b.links)*48 + b.strs.bytes + len(b.traces)*64
}

// updateSummary adds a span to the block's time range and operations.
func (b *Block) updateSummary(s *span) {
	b.minStart = min(b.minStart, s.start)
	b.maxStart = max(b.maxStart, s.start)
	k := opKey{b.resources[s.resource].service, s.name, s.kind}
	d := s.duration()
	st, ok := b.ops[k]
	if !ok {
		st.minDuration = d
	}
	st.minDuration = min(st.minDuration, d)
	st.maxDuration = max(st.maxDuration, d)
	b.ops[k] = st
}

// rebuildLookups restores traceIdx and ops, which are not stored, in a decoded
// block.
func (b *Block) rebuildLookups() {
	b.traceIdx = make(map[pcommon.TraceID]uint32, len(b.traces))
	for i, id := range b.traces {
		b.traceIdx[id] = uint32(i)
	}
	b.ops = map[opKey]opStat{}
	for i := range b.spans {
		b.updateSummary(&b.spans[i])
	}
}

// duration is in nanoseconds, 0 where the clock ran backwards.
func (s *span) duration() uint64 {
	if s.end < s.start {
		return 0
	}
	return s.end - s.start
}

// attrsOf returns the attributes in an extent.
func (b *Block) attrsOf(l extent) []attr { return b.attrs[l.off : l.off+l.n] }

// byTrace sorts span indexes by trace in linear time, which gives the row order on
// disk. Trace t has the spans order[firsts[t]:firsts[t+1]]. It reuses the given
// slices.
func (b *Block) byTrace(order, firsts []uint32) ([]uint32, []uint32) {
	if cap(firsts) < len(b.traces)+1 {
		firsts = make([]uint32, len(b.traces)+1)
	}
	firsts = firsts[:len(b.traces)+1]
	clear(firsts)
	for i := range b.spans {
		firsts[b.spans[i].trace+1]++
	}
	for i := 1; i < len(firsts); i++ {
		firsts[i] += firsts[i-1]
	}
	if cap(order) < len(b.spans) {
		order = make([]uint32, len(b.spans))
	}
	order = order[:len(b.spans)]
	for i := range b.spans {
		t := b.spans[i].trace
		order[firsts[t]] = uint32(i)
		firsts[t]++
	}
	copy(firsts[1:], firsts) // each entry has advanced to the start of the next trace
	firsts[0] = 0
	return order, firsts
}

// findAttr returns the first attribute of a key.
func (b *Block) findAttr(l extent, key string) (attr, bool) {
	for _, a := range b.attrsOf(l) {
		if b.strs.list[a.key] == key {
			return a, true
		}
	}
	return attr{}, false
}

func (b *Block) hasTag(l extent, key, value string) bool {
	for _, a := range b.attrsOf(l) {
		if b.strs.list[a.key] == key && b.valueString(a) == value {
			return true
		}
	}
	return false
}
