package block

import "go.opentelemetry.io/collector/pdata/pcommon"

// The weight of spans estimates the bytes of their JSON in an answer. A block stores each string once, so its
// size says little about that.
const (
	spanWeight = 400
	// partWeight is that of an attribute, an event or a link without its text.
	partWeight = 60
)

// TraceWeight returns the weight of the spans of one trace.
func (b *Block) TraceWeight(id pcommon.TraceID) (weight int64) {
	t, ok := b.findTrace(id)
	if !ok {
		return 0
	}
	for row := range b.spans {
		if b.spans[row].trace == t {
			weight += b.weightOf(row)
		}
	}
	return weight
}

// weightOf includes the resource with the first span of each run that has it.
func (b *Block) weightOf(row int) int64 {
	s := &b.spans[row]
	text := b.strs.list
	weight := spanWeight + len(text[s.name]) + len(text[s.message]) + len(text[s.state]) + b.attrsWeight(s.attrs)
	weight += b.attrsWeight(b.scopes[s.scope].attrs)
	for _, e := range b.events[s.events.off:][:s.events.n] {
		weight += partWeight + len(text[e.name]) + b.attrsWeight(e.attrs)
	}
	for _, l := range b.links[s.links.off:][:s.links.n] {
		weight += 2*partWeight + len(text[l.state]) + b.attrsWeight(l.attrs)
	}
	if row == 0 || b.spans[row-1].resource != s.resource || b.spans[row-1].trace != s.trace {
		weight += b.attrsWeight(b.resources[s.resource].attrs)
	}
	return int64(weight)
}

func (b *Block) attrsWeight(l extent) (weight int) {
	for _, a := range b.attrsOf(l) {
		weight += partWeight + len(b.strs.list[a.key])
		if a.typ == typeString || a.typ == typeOther {
			weight += len(b.strs.list[a.n])
		}
	}
	return weight
}

// DecodedSize estimates the most memory that decoding takes, in bytes.
func (o *Stored) DecodedSize() int64 {
	const spanBytes, stringBytes = 400, 16

	n := o.spans*spanBytes + o.strings*stringBytes
	for _, f := range o.frames {
		n += f.size
	}
	return int64(n)
}
