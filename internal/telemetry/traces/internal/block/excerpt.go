package block

import (
	"cmp"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// An Excerpt collects a part of a trace that is too large to be read whole: its newest requests with a matching span.
// A request is a server span with all below it. A client that repeats one trace ID puts many into a trace.
type Excerpt struct {
	// Block has the spans, and Weight is theirs.
	Block  *Block
	Weight int64
	// StoppedAt is the start of the newest request that did not fit, in Unix nanoseconds, or 0.
	StoppedAt uint64

	trace   pcommon.TraceID
	matcher *Matcher
	limit   int64
	taken   map[pcommon.SpanID]bool
	// newer has the requests of the block before that were left out. A span is sent when it ends, so a parent
	// can be in a newer block than its matching child.
	newer []*request
}

// A request is the part of one that is in a block.
type request struct {
	block   *Block
	root    *span
	rows    []int
	matches bool
}

// NewExcerpt returns an empty excerpt of a trace, which takes spans up to a weight.
func NewExcerpt(trace pcommon.TraceID, m *Matcher, limit int64) *Excerpt {
	return &Excerpt{Block: New(), trace: trace, matcher: m, limit: limit, taken: map[pcommon.SpanID]bool{}}
}

// Add takes from b what belongs to the excerpt. Blocks must come newest first. It returns false once it is full.
func (e *Excerpt) Add(b *Block) bool {
	var left []*request
	to := newCopier(b, e.Block)
	for _, r := range e.requestsOf(b) {
		if !r.matches && !e.taken[r.root.parent] {
			left = append(left, r)
			continue
		}
		if !e.takeParentOf(r) || !e.take(r, to) {
			return false
		}
	}
	e.newer = left
	return true
}

func (e *Excerpt) takeParentOf(child *request) bool {
	if isServer(child.root) || e.taken[child.root.parent] {
		return true
	}
	for _, r := range e.newer {
		if slices.ContainsFunc(r.rows, func(row int) bool { return r.block.spans[row].id == child.root.parent }) {
			return e.take(r, newCopier(r.block, e.Block))
		}
	}
	return true
}

// take copies a request if it fits. Of a first one that does not, it copies what does.
func (e *Excerpt) take(r *request, to *copier) bool {
	var weight int64
	fits := 0
	for _, row := range r.rows {
		next := r.block.weightOf(row)
		if e.Weight+weight+next > e.limit && (e.Weight > 0 || fits > 0) {
			e.StoppedAt = max(r.root.start, 1)
			break
		}
		weight += next
		fits++
	}
	if fits == len(r.rows) || e.Weight == 0 {
		e.Weight += weight
		for _, row := range r.rows[:fits] {
			e.taken[r.block.spans[row].id] = true
			to.span(&r.block.spans[row])
		}
	}
	return fits == len(r.rows)
}

// requestsOf returns those of the trace in b, the newest first. Each has its oldest span first.
func (e *Excerpt) requestsOf(b *Block) []*request {
	t, ok := b.findTrace(e.trace)
	if !ok {
		return nil
	}
	var rows []int
	byID := map[pcommon.SpanID]*span{}
	for row := range b.spans {
		if s := &b.spans[row]; s.trace == t {
			rows = append(rows, row)
			byID[s.id] = s
		}
	}
	slices.SortStableFunc(rows, func(x, y int) int { return cmp.Compare(b.spans[x].start, b.spans[y].start) })
	m := blockMatcher{Matcher: e.matcher, b: b}
	mayMatch := m.resolve()
	byRoot := map[*span]*request{}
	for _, row := range rows {
		root := rootOf(&b.spans[row], byID)
		r := byRoot[root]
		if r == nil {
			r = &request{block: b, root: root}
			byRoot[root] = r
		}
		r.rows = append(r.rows, row)
		r.matches = r.matches || mayMatch && m.span(&b.spans[row])
	}
	return slices.SortedFunc(maps.Values(byRoot), func(x, y *request) int {
		return cmp.Or(cmp.Compare(y.root.start, x.root.start), cmp.Compare(y.rows[0], x.rows[0]))
	})
}

// rootOf returns the topmost server span above s, or else the topmost span.
func rootOf(s *span, byID map[pcommon.SpanID]*span) *span {
	const maxDepth = 100 // Parents may form a circle.

	var server *span
	for depth := 0; ; depth++ {
		if isServer(s) {
			server = s
		}
		parent := byID[s.parent]
		if parent == nil || depth == maxDepth {
			return cmp.Or(server, s)
		}
		s = parent
	}
}

func isServer(s *span) bool { return ptrace.SpanKind(s.kind) == ptrace.SpanKindServer }
