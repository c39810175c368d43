package histsum

import (
	"math"
	"sort"
)

// Mark is an export that left out unchanged points. Each series of its metric and process that has a
// sample since Full has the same value again at T. Both are Unix ms.
type Mark struct{ T, Full int64 }

// rowInfo places a row among the samples of its series, which include the repeated ones.
type rowInfo struct {
	schema int32
	// The row is repeated at marks[from:to].
	from, to int32
	// index is the number of samples before it.
	index int32
	// stale is the time of a stale marker that follows it, or notStale.
	stale int64
}

const notStale = math.MaxInt64

// endAt notes a stale marker.
func (r *rows) endAt(t int64) {
	if n := len(r.info); n > 0 {
		r.info[n-1].stale = min(r.info[n-1].stale, t)
	}
}

// place fills in the info of the rows before end. That needs the row after each, or all rows.
func (r *rows) place(end int) {
	for ; r.placed < end; r.placed++ {
		i := r.placed
		info := &r.info[i]
		if i > 0 {
			before := r.info[i-1]
			info.index, info.from = before.index+1+before.to-before.from, before.to
		}
		for int(info.from) < len(r.marks) && r.marks[info.from].T <= r.t[i] {
			info.from++
		}
		next := info.stale
		if i+1 < len(r.t) {
			next = min(next, r.t[i+1])
		}
		marks, t, to := r.marks, r.t[i], int(info.from)
		for to < len(marks) && marks[to].T < next && marks[to].Full <= t {
			to++
		}
		info.to = int32(to)
	}
}

// grid holds the windows (end-window, end] of a query's steps, in Unix ms.
type grid struct{ start, step, window int64 }

// cuts reports whether a window may begin or end in [a, b).
func (g grid) cuts(a, b int64) bool {
	wait := func(edge int64) int64 { return ((edge-a)%g.step + g.step) % g.step }
	return min(wait(g.start), wait(g.start-g.window)) < b-a
}

// thin drops the rows that no rate depends on: those that are neither next to the edge of a window
// nor next to a reset. It keeps the last two, from which place goes on.
func (r *rows) thin(g grid) {
	r.place(len(r.t) - 1)
	n, before := 0, int64(0)
	for i, t := range r.t {
		needed := i == 0 || i >= len(r.t)-2 || r.reset[i] || r.reset[i+1] || g.cuts(before, r.t[i+1])
		if before = t; !needed {
			continue
		}
		r.t[n], r.count[n], r.sum[n], r.zero[n], r.reset[n], r.lo[n], r.info[n] = t, r.count[i], r.sum[i], r.zero[i], r.reset[i], r.lo[i], r.info[i]
		r.off[n+1] = r.off[n] + copy(r.all[r.off[n]:], r.all[r.off[i]:r.off[i+1]])
		n++
	}
	r.truncate(n)
	r.placed = n - 1
}

// sample is a row, or one of its repetitions.
type sample struct {
	row, index int
	t          int64
}

// repeatsUpTo returns how often a row is repeated up to t.
func (r *rows) repeatsUpTo(row int, t int64) int {
	marks := r.marks[r.info[row].from:r.info[row].to]
	if len(marks) == 0 {
		return 0
	}
	return sort.Search(len(marks), func(i int) bool { return marks[i].T > t })
}

// sample returns the nth repetition of a row, or for 0 the row itself.
func (r *rows) sample(row, n int) sample {
	s := sample{row, int(r.info[row].index) + n, r.t[row]}
	if n > 0 {
		s.t = r.marks[int(r.info[row].from)+n-1].T
	}
	return s
}

// cursor finds the samples of one window after the other.
type cursor struct {
	r      *rows
	passed int // rows up to the window's beginning
	seen   int // rows up to its end
}

// window returns the first and the last sample in (begin, end], if there is one.
func (c *cursor) window(begin, end int64) (first, last sample, ok bool) {
	r := c.r
	for c.seen < len(r.t) && r.t[c.seen] <= end {
		c.seen++
	}
	for c.passed < len(r.t) && r.t[c.passed] <= begin {
		c.passed++
	}
	if c.seen == 0 {
		return first, last, false
	}
	if last = r.sample(c.seen-1, r.repeatsUpTo(c.seen-1, end)); last.t <= begin {
		return first, last, false
	}
	if row := c.passed - 1; row >= 0 {
		if n := r.repeatsUpTo(row, begin); n < int(r.info[row].to-r.info[row].from) {
			return r.sample(row, n+1), last, true
		}
	}
	return r.sample(c.passed, 0), last, true
}

// startsAnew reports whether the sample after s follows a reset.
func (r *rows) startsAnew(s sample) bool {
	next := s.row + 1
	return next < len(r.t) && r.reset[next] && int(r.info[next].index) == s.index+1
}
