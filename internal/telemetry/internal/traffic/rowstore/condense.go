package rowstore

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// sums adds up the rows that differ only in their values. Its zero value is empty.
type sums struct {
	index map[sumKey]int // in list
	list  []rowSum
	last  int // the sum that was added to last, which in sorted rows is mostly the next one too

	sorter  rowSorter
	result  []Row
	buckets traffic.Arena
}

// A sumKey has no padding, so that a map hashes it in one piece.
type sumKey struct {
	at               int64
	revision         binnacle.Revision
	process, attrSet uint32
	flags            uint64
}

type rowSum struct {
	key   sumKey
	value traffic.Value
}

func (s *sums) add(r *Row) {
	k := sumKey{r.At, r.revision, r.process, r.attrSet, uint64(r.flags)}
	if len(s.list) == 0 || s.list[s.last].key != k {
		s.last = s.find(k)
	}
	s.list[s.last].value.Add(&r.Packed, 1)
}

// find returns the index of a sum, and adds an empty one if the key is new.
func (s *sums) find(k sumKey) int {
	if i, known := s.index[k]; known {
		return i
	}
	if s.index == nil {
		s.index = map[sumKey]int{}
	}
	i := len(s.list)
	s.index[k] = i
	s.list = slices.Grow(s.list, 1)[:i+1] // An earlier sum leaves the memory of its buckets there.
	sum := &s.list[i]
	sum.key = k
	sum.value.Reset()
	if !flags(k.flags).has(cumulative) {
		sum.value.Coarsen(traffic.CountScale)
	}
	return i
}

// take empties s, and returns its sums in sorted order. They are valid until the next call. A stream's
// absolute row comes first, and its absent one last.
func (s *sums) take() []Row {
	s.result = s.result[:0]
	s.buckets = s.buckets[:0]
	for _, rank := range [...]flags{absolute, absolute | absent, 0, absent} {
		for i := range s.list {
			k := &s.list[i].key
			if f := flags(k.flags); f&(absolute|absent) == rank {
				s.result = append(s.result, Row{Slot{k.at, k.revision, k.process}, k.attrSet, f, s.buckets.Pack(&s.list[i].value)})
			}
		}
	}
	clear(s.index)
	s.list = s.list[:0]
	return s.sorter.sort(s.result)
}

// condense adds up rows over time, and gives them the newest time of their process. If keep has counted,
// the result counts the same. If it has cumulative, it leaves each stream the same. The result is that of all.take.
func condense(all *sums, rows []Row, keep flags) []Row {
	type state struct {
		newest          int64
		attrSet         uint32
		replaced, later bool // of the rows that follow: one is absolute; one is cumulative
	}
	states := map[uint32]*state{}
	for i := range rows {
		r := &rows[i]
		s := states[r.process]
		if s == nil {
			s = new(state)
			states[r.process] = s
		}
		s.newest = max(s.newest, r.At)
	}
	for _, r := range slices.Backward(all.sorter.sort(rows)) {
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
	return all.take()
}
