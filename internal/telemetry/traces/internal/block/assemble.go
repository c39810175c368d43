package block

import (
	"cmp"
	"slices"
	"strconv"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// assembly joins the spans of one trace from several blocks. It drops duplicates,
// which retried batches cause.
type assembly struct {
	td    ptrace.Traces
	found []spanPosition
	seen  map[spanIdentity]bool
}

// spanPosition locates a span in a block.
type spanPosition struct {
	b   *Block
	row int
}

// spanIdentity distinguishes the spans of a trace. The ID is not enough, because old
// tracers use one ID for the client and the server span.
type spanIdentity struct {
	id    pcommon.SpanID
	start uint64
	kind  uint8
}

func newAssembly(td ptrace.Traces) *assembly {
	return &assembly{td: td, seen: map[spanIdentity]bool{}}
}

// Assemble returns the spans of a trace by start time, grouped by resource and
// scope. ok is false if the blocks hold none.
func Assemble(blocks []*Block, id pcommon.TraceID) (td ptrace.Traces, ok bool) {
	a := newAssembly(ptrace.NewTraces())
	for _, b := range blocks {
		a.add(b, id)
	}
	if len(a.found) == 0 {
		return ptrace.Traces{}, false
	}
	a.finish()
	return a.td, true
}

// add collects the trace's spans from b.
func (a *assembly) add(b *Block, id pcommon.TraceID) {
	t, ok := b.findTrace(id)
	if !ok {
		return
	}
	for i := range b.spans {
		s := &b.spans[i]
		if s.trace != t {
			continue
		}
		k := spanIdentity{s.id, s.start, s.kind}
		if !a.seen[k] {
			a.seen[k] = true
			a.found = append(a.found, spanPosition{b, i})
		}
	}
}

// finish sorts the collected spans and copies them into a.td.
func (a *assembly) finish() {
	slices.SortStableFunc(a.found, func(x, y spanPosition) int {
		return cmp.Compare(x.b.spans[x.row].start, y.b.spans[y.row].start)
	})
	resources := map[string]ptrace.ResourceSpans{}
	scopes := map[string]ptrace.ScopeSpans{}
	keys := map[*Block]*groupKeys{}
	for _, p := range a.found {
		k := keys[p.b]
		if k == nil {
			k = &groupKeys{b: p.b, resources: map[uint32]string{}, scopes: map[uint32]string{}}
			keys[p.b] = k
		}
		s := &p.b.spans[p.row]
		rk := k.resource(s.resource)
		rs, ok := resources[rk]
		if !ok {
			rs = a.td.ResourceSpans().AppendEmpty()
			p.b.fillResource(rs, s.resource)
			resources[rk] = rs
		}
		sk := rk + k.scope(s.scope)
		ss, ok := scopes[sk]
		if !ok {
			ss = rs.ScopeSpans().AppendEmpty()
			p.b.fillScope(ss, s.scope)
			scopes[sk] = ss
		}
		p.b.fillSpan(ss.Spans().AppendEmpty(), p.row)
	}
}

// groupKeys makes keys for a block's resources and scopes that can be compared
// across blocks.
type groupKeys struct {
	b                 *Block
	resources, scopes map[uint32]string
}

func (g *groupKeys) resource(i uint32) string {
	k, ok := g.resources[i]
	if !ok {
		r := &g.b.resources[i]
		k = g.key(r.attrs, r.schema)
		g.resources[i] = k
	}
	return k
}

func (g *groupKeys) scope(i uint32) string {
	k, ok := g.scopes[i]
	if !ok {
		s := &g.b.scopes[i]
		k = g.key(s.attrs, s.schema, s.name, s.version)
		g.scopes[i] = k
	}
	return k
}

func (g *groupKeys) key(l extent, more ...uint32) string {
	var k []byte
	for _, m := range more {
		k = appendString(k, g.b.strs.list[m])
	}
	for _, a := range g.b.attrsOf(l) {
		k = appendString(k, g.b.strs.list[a.key])
		k = append(k, byte(a.typ))
		if a.typ == typeString || a.typ == typeOther {
			k = appendString(k, g.b.strs.list[a.n])
		} else {
			k = strconv.AppendUint(append(k, ' '), a.n, 16)
		}
	}
	return string(append(k, 0))
}
