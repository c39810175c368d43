package histsum

import (
	"math"
	"sort"
)

// Mark is an export that left out unchanged points. Each series of its metric and process that has a
// sample since Full has the same value again at T. Both are Unix ms.
type Mark struct {
	T, Full int64
	exports int // before T; see AppendMark
}

// AppendMark appends the next mark of a metric and process.
func AppendMark(marks []Mark, t, full int64) []Mark {
	m := Mark{T: t, Full: full}
	if n := len(marks) - 1; n >= 0 {
		m.exports = marks[n].exports + 1
		if full > marks[n].T && full < t {
			m.exports++
		}
	}
	return append(marks, m)
}

// exportsUpTo returns the number of exports up to t that the marks tell of, and the first mark after t.
func exportsUpTo(marks []Mark, t int64) (n, next int) {
	switch next = sort.Search(len(marks), func(i int) bool { return marks[i].T > t }); {
	case next == 0:
		return 0, 0
	case next == len(marks) || marks[next].Full > t:
		return marks[next-1].exports + 1, next
	}
	return marks[next].exports, next
}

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

// tail is the newest sample that has been read. It need not have a row.
type tail struct {
	t     int64 // or neverRepeated
	index int32 // the number of samples so far
	mark  int   // the first after t
	row   bool
}

const neverRepeated = math.MinInt64

// endAt notes a stale marker.
func (r *rows) endAt(t int64) {
	if r.tail.row {
		r.info[len(r.info)-1].stale = t
	}
	r.repeatUntil(t)
}

// repeatUntil counts the repetitions of the newest sample before t.
func (r *rows) repeatUntil(t int64) {
	marks, last, to := r.marks, r.tail.t, r.tail.mark
	const stride = 8 // An idle series is repeated some dozen times.
	for to+stride <= len(marks) && marks[to+stride-1].T < t && marks[to+stride-1].Full <= last {
		to += stride
	}
	for to < len(marks) && marks[to].T < t && marks[to].Full <= last {
		to++
	}
	if r.tail.row {
		r.info[len(r.info)-1].to = int32(to)
	}
	r.tail = tail{t: neverRepeated, index: r.tail.index + int32(to-r.tail.mark), mark: to}
}

// pass counts a sample without giving it a row.
func (r *rows) pass(t int64) {
	if r.marks != nil {
		r.repeatUntil(t)
		for r.tail.mark < len(r.marks) && r.marks[r.tail.mark].T <= t {
			r.tail.mark++
		}
	}
	r.tail.t, r.tail.row = t, false
	r.tail.index++
}

// marksBeginIn reports whether c has exports from before the first mark, which passChunk would miss.
func (r *rows) marksBeginIn(c piece) bool {
	return len(r.marks) > 0 && c.min < r.marks[0].Full && r.marks[0].T <= c.max
}

// passChunk counts the samples of a chunk without decoding it. If some are repeated, it takes the number of exports
// for theirs. That misses full exports in a row, which changes a rate by less than half an interval's worth.
func (r *rows) passChunk(c piece) {
	r.pass(c.min)
	before, _ := exportsUpTo(r.marks, c.min)
	upTo, next := exportsUpTo(r.marks, c.max)
	r.tail.t, r.tail.mark = c.max, next
	r.tail.index += int32(max(upTo-before, c.samples()-1))
	r.decoder.hasBefore = false
}

// grid holds the windows (end-window, end] of a query's steps, in Unix ms. The zero value cuts everywhere.
type grid struct {
	start, step, window int64
	from, edge          int64 // No window begins or ends in [from, edge).
}

// cuts reports whether a window may begin or end in [a, b).
func (g *grid) cuts(a, b int64) bool {
	if a < g.from || a >= g.edge {
		g.seek(a)
	}
	return g.edge < b
}

func (g *grid) seek(a int64) {
	if g.step == 0 {
		g.edge = math.MinInt64
		return
	}
	wait := func(edge int64) int64 {
		d := (edge - a) % g.step
		return d + g.step&(d>>63)
	}
	g.from, g.edge = a, a+min(wait(g.start), wait(g.start-g.window))
}

// thin drops the rows that no rate depends on: those that are neither next to the edge of a window
// nor next to a reset.
func (r *rows) thin() {
	n, before := 0, int64(0)
	for i, t := range r.t {
		needed := i == 0 || i == len(r.t)-1 || r.reset[i] || r.reset[i+1] || r.grid.cuts(before, r.t[i+1])
		before = t
		if !needed {
			continue
		}
		r.t[n], r.count[n], r.sum[n], r.zero[n], r.reset[n], r.lo[n], r.info[n] = t, r.count[i], r.sum[i], r.zero[i], r.reset[i], r.lo[i], r.info[i]
		r.off[n+1] = r.off[n] + copy(r.all[r.off[n]:], r.all[r.off[i]:r.off[i+1]])
		n++
	}
	r.truncate(n)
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
