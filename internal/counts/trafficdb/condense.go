package trafficdb

import (
	"cmp"
	"slices"
)

// sortRows sorts rows by shape and slot, and returns them. Those of one stream and time keep their order.
func sortRows(rows []row) []row {
	type key struct {
		at             int64
		shape, process uint32
		index          int
	}
	keys := make([]key, len(rows))
	for i := range rows {
		keys[i] = key{rows[i].at, rows[i].shape, rows[i].process, i}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.shape != b.shape {
			return cmp.Compare(a.shape, b.shape)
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
type sums map[sumKey]*Value

type sumKey struct {
	slot
	shape uint32
	flags flags
}

func (s sums) add(r *row) {
	k := sumKey{r.slot, r.shape, r.flags}
	v := s[k]
	if v == nil {
		v = new(Value)
		s[k] = v
		if !r.flags.has(chained) {
			v.coarsen(countScale)
		}
	}
	v.add(&r.packed, 1)
}

// rows returns the sums in the order of sortRows. A stream's absolute row comes first, and its absent one last.
func (s sums) rows() []row {
	var buckets arena
	ranks := [3][]row{1: make([]row, 0, len(s))}
	for k, v := range s {
		rank := 1
		if k.flags.has(absolute) {
			rank = 0
		} else if k.flags.has(absent) {
			rank = 2
		}
		ranks[rank] = append(ranks[rank], row{k.slot, k.shape, k.flags, buckets.pack(v)})
	}
	return sortRows(append(slices.Insert(ranks[1], 0, ranks[0]...), ranks[2]...))
}

// condense adds up sorted rows over time, and gives them the newest time of their process. If keep
// has counted, the result counts the same. If it has chained, it leaves each stream the same.
func condense(rows []row, keep flags) []row {
	type state struct {
		newest          int64
		shape           uint32
		replaced, later bool // of the rows that follow: one is absolute; one is chained
	}
	states := map[uint32]*state{}
	for i := range rows {
		r := &rows[i]
		if states[r.process] == nil {
			states[r.process] = &state{}
		}
		states[r.process].newest = max(states[r.process].newest, r.at)
	}
	all := sums{}
	for _, r := range slices.Backward(rows) {
		s := states[r.process]
		if s.shape != r.shape {
			*s = state{newest: s.newest, shape: r.shape}
		}
		if !(r.flags & keep).has(chained) || s.replaced || s.later && r.flags.has(absent) {
			r.flags &= counted | hidden
		} else {
			s.later, s.replaced = true, r.flags.has(absolute)
		}
		if !keep.has(counted) { // Nothing comes before totals, so their rows need not be absolute.
			r.flags, r.revision = r.flags&(chained|absent), 0
		}
		r.at = s.newest
		if r.flags.has(keep) {
			all.add(&r)
		}
	}
	return all.rows()
}
