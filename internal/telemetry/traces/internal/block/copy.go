package block

import "go.opentelemetry.io/collector/pdata/pcommon"

// CopyTraces copies to b the spans of each trace src.Traces()[t] for which keep[t]
// is true.
func (b *Block) CopyTraces(src *Block, keep []bool) {
	c := newCopier(src, b)
	for i := range src.spans {
		if s := &src.spans[i]; keep[s.trace] {
			c.span(s)
		}
	}
}

// copier translates string, resource and scope numbers from one block to another.
// Its tables hold the new number plus one, or 0 if there is none yet.
type copier struct {
	from, to                *Block
	strs, resources, scopes []uint32
}

func newCopier(from, to *Block) *copier {
	c := &copier{from: from, to: to, strs: make([]uint32, len(from.strs.list))}
	c.resources = make([]uint32, len(from.resources))
	c.scopes = make([]uint32, len(from.scopes))
	return c
}

func (c *copier) str(i uint32) uint32 {
	if c.strs[i] == 0 {
		c.strs[i] = c.to.strs.add(c.from.strs.list[i]) + 1
	}
	return c.strs[i] - 1
}

func (c *copier) attrs(l extent) extent {
	out := extent{uint32(len(c.to.attrs)), l.n}
	for _, a := range c.from.attrsOf(l) {
		a.key = c.str(a.key)
		if a.typ == typeString || a.typ == typeOther {
			a.n = uint64(c.str(uint32(a.n)))
		}
		c.to.attrs = append(c.to.attrs, a)
	}
	return out
}

func (c *copier) resource(i uint32) uint32 {
	if c.resources[i] == 0 {
		r := c.from.resources[i]
		r.attrs, r.service, r.schema = c.attrs(r.attrs), c.str(r.service), c.str(r.schema)
		c.resources[i] = c.to.internResource(r) + 1
	}
	return c.resources[i] - 1
}

func (c *copier) scope(i uint32) uint32 {
	if c.scopes[i] == 0 {
		s := c.from.scopes[i]
		s.attrs, s.name, s.version, s.schema = c.attrs(s.attrs), c.str(s.name), c.str(s.version), c.str(s.schema)
		c.scopes[i] = c.to.internScope(s) + 1
	}
	return c.scopes[i] - 1
}

func (c *copier) span(in *span) {
	s := *in
	s.trace = c.to.internTrace(c.from.traces[in.trace])
	s.resource, s.scope = c.resource(in.resource), c.scope(in.scope)
	s.name, s.state, s.message = c.str(in.name), c.str(in.state), c.str(in.message)
	s.attrs = c.attrs(in.attrs)
	s.events.off = uint32(len(c.to.events))
	for _, e := range c.from.events[in.events.off : in.events.off+in.events.n] {
		e.name, e.attrs = c.str(e.name), c.attrs(e.attrs)
		c.to.events = append(c.to.events, e)
	}
	s.links.off = uint32(len(c.to.links))
	for _, l := range c.from.links[in.links.off : in.links.off+in.links.n] {
		l.state, l.attrs = c.str(l.state), c.attrs(l.attrs)
		c.to.links = append(c.to.links, l)
	}
	c.to.spans = append(c.to.spans, s)
	c.to.updateSummary(&s)
}

// Pick copies the spans of some traces into a block of their own.
func (b *Block) Pick(ids ...pcommon.TraceID) *Block {
	keep := make([]bool, len(b.traces))
	for _, id := range ids {
		if t, ok := b.findTrace(id); ok {
			keep[t] = true
		}
	}
	out := New()
	out.CopyTraces(b, keep)
	return out
}
