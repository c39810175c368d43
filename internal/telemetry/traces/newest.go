package traces

import (
	"bytes"
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// newest collects up to limit traces, preferring those with the newest matching
// spans.
type newest struct {
	limit  int
	starts map[pcommon.TraceID]uint64
	floor  uint64 // the oldest start among them, once limit traces are known
	grown  bool   // since floor was found
	// unread is the newest start in the block at which the search gave up, or 0.
	unread uint64
}

func newNewest(limit int) *newest {
	return &newest{limit: limit, starts: map[pcommon.TraceID]uint64{}}
}

// wants reports whether a span that starts at t could change the result.
func (n *newest) wants(t uint64) bool {
	return len(n.starts) < n.limit || t > n.floor
}

func (n *newest) add(id pcommon.TraceID, start uint64) {
	if !n.wants(start) {
		return
	}
	if old, ok := n.starts[id]; ok && old >= start {
		return
	}
	n.starts[id] = start
	n.grown = true
	// Trim in bulk, to spread the cost of sorting.
	if len(n.starts) >= 2*n.limit {
		n.trim()
	}
}

// trim forgets all but the newest.
func (n *newest) trim() {
	if !n.grown {
		return
	}
	n.grown = false
	ids := n.sorted()
	for _, id := range ids[min(n.limit, len(ids)):] {
		delete(n.starts, id)
	}
	if len(ids) >= n.limit {
		n.floor = n.starts[ids[n.limit-1]]
	}
}

func (n *newest) sorted() []pcommon.TraceID {
	type trace struct {
		id    pcommon.TraceID
		start uint64
	}
	all := make([]trace, 0, len(n.starts))
	for id, start := range n.starts {
		all = append(all, trace{id, start})
	}
	slices.SortFunc(all, func(a, b trace) int {
		if a.start != b.start {
			return cmp.Compare(b.start, a.start)
		}
		return bytes.Compare(a.id[:], b.id[:])
	})
	ids := make([]pcommon.TraceID, len(all))
	for i := range all {
		ids[i] = all[i].id
	}
	return ids
}

func (n *newest) ids() []pcommon.TraceID {
	n.trim()
	return n.sorted()
}
