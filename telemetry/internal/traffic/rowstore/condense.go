package rowstore

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
)

// sortRows sorts rows by attribute set and slot, and returns them. Those of one stream and time keep their order.
func sortRows(rows []Row) []Row {
	type key struct {
		at               int64
		attrSet, process uint32
		index            int
	}
	keys := make([]key, len(rows))
	for i := range rows {
		keys[i] = key{rows[i].At, rows[i].attrSet, rows[i].process, i}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.attrSet != b.attrSet {
			return cmp.Compare(a.attrSet, b.attrSet)
		}
		if a.at != b.at {
			return cmp.Compare(a.at, b.at)
		}
		return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.index, b.index))
	})
	for first := range keys { // Move the rows along each cycle of the permutation.
		held, to := rows[first], first
		for from := keys[to].index; from != first; to, from = from, keys[from].index {
			rows[to], keys[to].index = rows[from], to
		}
		rows[to], keys[to].index = held, to
	}
	return rows
}

// sums adds up the rows that differ only in their values.
type sums map[sumKey]*traffic.Value

type sumKey struct {
	Slot
	attrSet uint32
	flags   flags
}

func (s sums) add(r *Row) {
	k := sumKey{r.Slot, r.attrSet, r.flags}
	v := s[k]
	if v == nil {
		v = new(traffic.Value)
		s[k] = v
		if !r.flags.has(cumulative) {
			v.Coarsen(traffic.CountScale)
		}
	}
	v.Add(&r.Packed, 1)
}

// rows returns the sums in the order of sortRows. A stream's absolute row comes first, and its absent one last.
func (s sums) rows() []Row {
	var buckets traffic.Arena
	ranks := [3][]Row{1: make([]Row, 0, len(s))}
	for k, v := range s {
		rank := 1
		if k.flags.has(absolute) {
			rank = 0
		} else if k.flags.has(absent) {
			rank = 2
		}
		ranks[rank] = append(ranks[rank], Row{k.Slot, k.attrSet, k.flags, buckets.Pack(v)})
	}
	return sortRows(append(slices.Insert(ranks[1], 0, ranks[0]...), ranks[2]...))
}

// condense adds up sorted rows over time, and gives them the newest time of their process. If keep
// has counted, the result counts the same. If it has cumulative, it leaves each stream the same.
func condense(rows []Row, keep flags) []Row {
	type state struct {
		newest          int64
		attrSet         uint32
		replaced, later bool // of the rows that follow: one is absolute; one is cumulative
	}
	states := map[uint32]*state{}
	for i := range rows {
		r := &rows[i]
		if states[r.process] == nil {
			states[r.process] = &state{}
		}
		states[r.process].newest = max(states[r.process].newest, r.At)
	}
	all := sums{}
	for _, r := range slices.Backward(rows) {
		s := states[r.process]
		if s.attrSet != r.attrSet {
			*s = state{newest: s.newest, attrSet: r.attrSet}
		}
		isSuperseded := s.replaced || (s.later && r.flags.has(absent))
		if isSuperseded || !(r.flags & keep).has(cumulative) {
			r.flags &= counted | hidden
		} else {
			s.later = true
			s.replaced = r.flags.has(absolute)
		}
		if !keep.has(counted) { // Nothing comes before a checkpoint, so its rows need not be absolute.
			r.flags = r.flags & (cumulative | absent)
			r.revision = 0
		}
		r.At = s.newest
		if r.flags.has(keep) {
			all.add(&r)
		}
	}
	return all.rows()
}
