package trafficdb

import (
	"math"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// maxShares bounds the rows that one increase is spread over.
const maxShares = 120

// settle explains the failures among the new increases, and puts each increase into the steps of
// its interval. Those of our nodes lie within one, and keep their row.
func (w *Writer) settle() {
	w.explain()
	w.endNews()
	from, to := onMark(max(min(w.from, w.Time), w.Time-totalsKept, w.db.meta.kept[stepsKept])), onMark(w.Time)
	last := startOf(w.Time, step)
	for i, end := w.settled, len(w.rows); i < end && !w.Unstored; i++ {
		r := &w.rows[i]
		if !r.flags.has(counted) || r.shape == markShape || from >= last && startOf(r.at, step) == last {
			continue
		}
		r.flags &^= counted
		w.spread(r.row, min(from, to-1), to)
	}
	w.settled, w.from = len(w.rows), math.MaxInt64
}

// onMark returns the end of the step that an export of time at closes, or else at.
func onMark(at int64) int64 {
	if at%step <= slack {
		return floor(at, step)
	}
	return at
}

// spread divides r evenly among the steps of (from, to], in whole requests that add up to it.
func (w *Writer) spread(r row, from, to int64) {
	s := w.db.shapes.byID[r.shape]
	var rest, share Value
	rest.coarsen(countScale)
	rest.add(&r.packed, 1)
	// Remainders go to varying steps, but alike for responses and their reasons, and on each manager.
	odd := float64(uint32(xxhash.Sum64String(s.Key.Route)+uint64(to/second+int64(s.Key.Status))*0x9e3779b9)) / (1 << 32)
	every := ceil((to-from)/maxShares+1, step)
	for end := floor(from, step) + every; rest.Count > 0; end += every {
		due := r.count
		if end < to {
			due = min(due, uint64(float64(r.count)*float64(end-from)/float64(to-from)+odd))
		}
		if n := due - (r.count - rest.Count); n > 0 {
			take(&share, &rest, n, odd)
			w.row(s, min(end, to), counted|r.flags&hidden, w.arena.pack(&share))
		}
	}
}

// take moves n observations from rest to share, evenly from all buckets. odd, below 1, shifts the rounding.
func take(share, rest *Value, n uint64, odd float64) {
	share.set(rest)
	share.Count = n
	if n < rest.Count {
		share.Sum = uint64(int64(float64(int64(rest.Sum)) * float64(n) / float64(rest.Count)))
	}
	var seen, given uint64
	for j, have := range rest.Buckets {
		seen += have
		hi, lo := bits.Mul64(seen, n)
		lo, carry := bits.Add64(lo, min(uint64(odd*float64(rest.Count)), rest.Count-1), 0)
		due, _ := bits.Div64(hi+carry, lo, max(rest.Count, seen))
		share.Buckets[j], rest.Buckets[j], given = due-given, have-(due-given), due
	}
	rest.Count, rest.Sum = rest.Count-n, rest.Sum-share.Sum
}
