package traces

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// maxDependencySpans limits the dependency graph to the newest spans of the
// requested time. Older spans are not counted.
const maxDependencySpans = 500_000

// graphSpanBytes is what the graph takes for a span.
const graphSpanBytes = 300

// Dependencies returns which services called which between start and end. A span
// whose parent belongs to another service counts as one call. So does a client span
// without a child: most backends of a gateway send no spans, and appear under their
// address. It reads at most the newest half million spans, or as many as fit Options.ReadBytes.
func (s *Store) Dependencies(ctx context.Context, start, end time.Time) ([]Dependency, error) {
	if err := s.beginQuery(); err != nil {
		return nil, err
	}
	defer s.endQuery()
	g := newGraph(block.NewMatcher(block.Query{Start: clampTime(start), End: clampTime(end)}))
	g.maxSpans = int(min(maxDependencySpans, s.o.ReadBytes/graphSpanBytes))
	defer membudget.Keep(ctx)()
	s.mu.RLock()
	for _, b := range s.growingLocked() {
		g.add(b)
	}
	frozen := s.frozenLocked()
	s.mu.RUnlock()
	for _, b := range frozen {
		g.add(b)
	}
	for _, p := range s.partitions.newestFirst(g.m.Starts()) {
		if err := s.graphPartition(ctx, p, g); err != nil {
			return nil, err
		}
		if len(g.service) >= g.maxSpans {
			break
		}
	}
	return g.dependencies(), nil
}

func (s *Store) graphPartition(ctx context.Context, p partition, g *graph) (err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: key(p, kindSummary), UpperBound: key(p, kindSummary+1)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.Last(); ok && len(g.service) < g.maxSpans; ok = it.Prev() {
		if err := ctx.Err(); err != nil {
			return err
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		_, _, rest, err := parseKey(it.Key())
		if err != nil || len(rest) != 4 {
			return errors.Join(errBadKey, err)
		}
		if lo, hi := block.SummaryTimes(v); !g.m.Overlaps(lo, hi) {
			continue
		}
		id := blockID{p, binary.BigEndian.Uint32(rest)}
		o, err := s.readBlock(id)
		if err != nil {
			return err
		}
		if o == nil {
			continue
		}
		done, err := membudget.Hold(ctx, int64(len(g.service)+o.Len())*graphSpanBytes+o.DecodedSize())
		done() // See the Keep in Dependencies.
		if err != nil {
			return err
		}
		if b, err := o.Decode(); err != nil {
			s.reportMalformed(id, err)
		} else {
			g.add(b)
		}
	}
	return it.Error()
}

// graph joins spans with their parents, which may lie in other blocks.
type graph struct {
	m        *block.Matcher
	maxSpans int
	numbers  map[string]uint32
	names    []string
	service  map[spanRef]uint32 // of each span
	calls    map[spanRef]call   // of each span with a parent
	peers    map[spanRef]uint32 // whom each client span called
}

type spanRef struct {
	trace pcommon.TraceID
	id    pcommon.SpanID
}

type call struct {
	parent spanRef
	child  uint32
}

func newGraph(m *block.Matcher) *graph {
	return &graph{m: m, numbers: map[string]uint32{}, service: map[spanRef]uint32{}, calls: map[spanRef]call{}, peers: map[spanRef]uint32{}}
}

func (g *graph) add(b *block.Block) {
	for i := range b.Len() {
		s := b.Span(i)
		if !g.m.Overlaps(s.Start(), s.Start()) {
			continue
		}
		n := g.number(s.Service())
		ref := spanRef{s.TraceID(), s.ID()}
		g.service[ref] = n
		if peer := peerOf(s); peer != "" {
			g.peers[ref] = g.number(peer)
		}
		if !s.Parent().IsEmpty() {
			g.calls[ref] = call{spanRef{ref.trace, s.Parent()}, n}
		}
	}
}

// peerOf returns whom a client span called, or "".
func peerOf(s block.Span) string {
	if s.Kind() != ptrace.SpanKindClient {
		return ""
	}
	if name, ok := s.Attr("peer.service"); ok {
		return name
	}
	address, _ := s.Attr("server.address")
	if _, port := binnacle.BackendID(address).Split(); port != 0 || address == "" {
		return address // KrakenD puts the port into the address
	}
	if port, ok := s.Attr("server.port"); ok {
		return net.JoinHostPort(address, port)
	}
	return address
}

func (g *graph) number(service string) uint32 {
	n, ok := g.numbers[service]
	if !ok {
		n = uint32(len(g.names))
		g.numbers[service] = n
		g.names = append(g.names, service)
	}
	return n
}

func (g *graph) dependencies() []Dependency {
	type pair struct{ parent, child uint32 }
	counts := map[pair]uint64{}
	counted := map[spanRef]bool{} // client spans whose call was counted through a child
	behind := map[uint32]uint32{} // the service that answers at an address
	for ref, c := range g.calls {
		if p, ok := g.service[c.parent]; ok && p != c.child {
			counts[pair{p, c.child}]++
			counted[c.parent] = true
			if peer, ok := g.peers[c.parent]; ok {
				behind[peer] = max(behind[peer], c.child) // the same choice in any order
			}
		} else if _, nested := g.peers[ref]; nested {
			counted[c.parent] = true
		}
	}
	for ref, peer := range g.peers {
		if service, ok := behind[peer]; ok {
			peer = service
		}
		if caller := g.service[ref]; !counted[ref] && caller != peer {
			counts[pair{caller, peer}]++
		}
	}
	var out []Dependency
	for p, n := range counts {
		out = append(out, Dependency{Parent: g.names[p.parent], Child: g.names[p.child], CallCount: n})
	}
	slices.SortFunc(out, func(a, b Dependency) int {
		return cmp.Or(cmp.Compare(a.Parent, b.Parent), cmp.Compare(a.Child, b.Child))
	})
	return out
}
