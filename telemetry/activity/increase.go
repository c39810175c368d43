package activity

import (
	"cmp"

	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// known returns the stream that is cached in a point's cell, or nil. The
// aggregator's mutex guards the cell's contents.
func (in *ingest) known(dp *wire.Point) *stream {
	if dp.Cell == nil {
		return nil
	}
	if st, ok := dp.Cell.Of.(*stream); ok && st.sender == in.sender {
		return st
	}
	return nil
}

// advance is the fast path for an explicit cumulative point. It handles one that is
// newer than the last, with the same start and layout and no lower count. For any
// other it records nothing and returns false.
func (in *ingest) advance(how meaning.Metric, st *stream, dp *wire.Point) bool {
	n := dp.Counts.Len()
	if st.bounds == nil || len(st.n) != n || n < 2 || n != dp.Bounds.Len()+1 || st.target == nil || st.revision != in.origin.Revision {
		return false
	}
	if b, ok := in.layouts.get(dp.Bounds, how.Factor); !ok || b != st.bounds {
		return false
	}
	in.times(dp.Start, dp.Time)
	if in.cur.t <= st.t || in.cur.start != st.start {
		return false
	}
	for j, before := range st.n {
		if c := dp.Counts.Uint64(j); c < before || c > maxCount {
			return false
		}
	}
	sum := seconds(dp.Sum, how.Factor)
	inc := increase{buckets: in.scratch.buckets[:0], sum: max(0, sum-st.sum), coarser: st.bounds.coarser}
	for j, before := range st.n {
		if c := dp.Counts.Uint64(j); c > before {
			st.n[j] = c
			st.bounds.spread[j].distribute(c-before, &inc)
		}
	}
	in.scratch.buckets = inc.buckets[:0]
	in.advanced(st, sum, 0, &inc)
	return true
}

// advanceExponential is the fast path for an exponential point with unchanged scale
// and offset, as our own gateways nearly always send.
func (in *ingest) advanceExponential(how meaning.Metric, st *stream, dp *wire.Point) bool {
	if st.bounds != nil || len(st.n) == 0 || st.target == nil || st.revision != in.origin.Revision || len(dp.Negative.Counts) > 0 {
		return false
	}
	exp, first, shift := storedLayout(int(dp.Scale), int(dp.Positive.Offset), how.Factor)
	if exp != int(st.exp) || first != int(st.offset) || dp.Scale > 20 || dp.Zero < st.zero || dp.Zero > maxCount || len(dp.Positive.Counts) > maxBuckets {
		return false
	}
	in.times(dp.Start, dp.Time)
	if in.cur.t <= st.t || in.cur.start != st.start {
		return false
	}
	var ok bool
	if in.counts, ok = merged(in.counts[:0], dp.Positive.Counts, int(dp.Positive.Offset), shift); !ok || len(in.counts) < len(st.n) {
		return false
	}
	for j, before := range st.n {
		if in.counts[j] < before {
			return false
		}
	}
	for len(st.n) < len(in.counts) {
		st.n = append(st.n, 0)
	}
	sum := seconds(dp.Sum, how.Factor)
	zero := dp.Zero - st.zero
	inc := increase{count: zero, zero: zero, buckets: in.scratch.buckets[:0], sum: max(0, sum-st.sum), coarser: st.coarser()}
	for j, c := range in.counts {
		d := c - st.n[j]
		switch {
		case d == 0:
			continue
		case exp == scale:
			inc.count += d
			inc.buckets = append(inc.buckets, bucket{clampIndex(first + j), d})
		default:
			distributeExponential(first+j, exp, d, &inc)
		}
		st.n[j] = c
	}
	in.scratch.buckets = inc.buckets[:0]
	in.advanced(st, sum, dp.Zero, &inc)
	return true
}

// advanced finishes a fast path: it updates the stream's time and sum, and records
// the increase.
func (in *ingest) advanced(st *stream, sum float64, zero uint64, inc *increase) {
	from := st.t
	st.t, st.sum, st.zero = in.cur.t, sum, zero
	in.newest = max(in.newest, in.cur.t)
	in.markFed(st)
	if inc.count > 0 {
		in.increase(st, inc, max(from, min(in.previous, in.cur.t-1)), from)
	}
}

// point is the general path for dp, which has been read into in.cur. st is its
// stream, or nil if it must be looked up.
func (in *ingest) point(how meaning.Metric, m *wire.Metric, dp *wire.Point, st *stream) {
	delta, known := m.Temporality == wire.Delta, true
	if st == nil || in.ofAnotherProcess(st, m) {
		// A stream that changes its kind or temporality is another stream.
		form := byte(0)
		if in.cur.bounds == nil {
			form |= 1
		}
		if delta {
			form |= 2
		}
		attrs := in.places.attributesOf(how, dp.Key)
		var hash uint64
		hash, in.buf = streamHash(in.procID, m.Scope, m.Name, form, attrs.hash, in.buf)
		if m.ScopeVersion != "" && !in.sender.managed {
			hash = in.withVersion(hash, m.ScopeVersion, delta)
		}
		hash = in.withStart(hash, m)
		if st = in.sender.streams[hash]; st == nil {
			if !in.admitsStream() {
				return
			}
			st, known = &stream{sender: in.sender}, false
			in.sender.streams[hash] = st
			in.streams++
		}
		st.sender, st.process = in.sender, in.process
		if dp.Cell != nil {
			dp.Cell.Of = st
		}
		if attrs.place == nil {
			attrs.place = in.places.intern(placeOf(how, dp.Key))
		}
		st.place = cmp.Or(st.place, attrs.place)
	}
	if st.target == nil || st.revision != in.origin.Revision {
		in.setTargets(st)
	}
	in.markFed(st)
	switch {
	case delta:
		in.delta(st)
	case st.gap.continues(&in.cur):
		in.fill(st, in.previous)
	default:
		in.cumulative(st, known)
	}
}

// delta records in.cur as a point of a delta stream.
func (in *ingest) delta(st *stream) {
	if !st.newDelta(in.cur.t) {
		in.self.verdicts[duplicate].Inc()
		return
	}
	inc, _ := subtract(nil, &in.cur, &in.scratch)
	from := cmp.Or(in.cur.start, max(in.began, st.t))
	st.t, in.newest = max(st.t, in.cur.t), max(in.newest, in.cur.t)
	if inc.count > 0 {
		in.increase(st, &inc, from, from)
	}
}

// admitsStream reports whether in.cur may begin a stream, and otherwise counts why not.
func (in *ingest) admitsStream() bool {
	switch {
	case in.process.freed != 0 && in.cur.t <= in.process.freed:
		in.self.verdicts[outOfOrder].Inc()
		return false
	case len(in.sender.streams) >= in.o.MaxStreamsPerSender || in.streams >= in.o.MaxStreams:
		in.self.overStreams.Inc()
		in.newest, in.process.refused = max(in.newest, in.cur.t), in.cur.t
		return false
	}
	return true
}

// newDelta records a delta point's time, and reports whether the point is new.
func (st *stream) newDelta(t int64) bool {
	if st.deltas == nil {
		st.deltas = new(deltaTimes)
	}
	seen, oldest := st.deltas, 0
	for i, s := range seen {
		if s == t {
			return false
		}
		if s < seen[oldest] {
			oldest = i
		}
	}
	if t < seen[oldest] && seen[oldest] != 0 {
		return false // too old to rule out a duplicate
	}
	seen[oldest] = t
	return true
}

// cumulative makes in.cur the latest point of a cumulative stream, and records the increase.
func (in *ingest) cumulative(st *stream, known bool) {
	cur := &in.cur
	if !known { // it continues an empty point
		st.point = point{start: cur.start, t: cur.start}
	}
	inc, begin, v := in.step(&st.point)
	if v != next {
		in.self.verdicts[v].Inc()
	}
	if v > reset {
		return
	}
	// A point that was left out of the previous export had not changed by then.
	from := max(begin, min(in.previous, cur.t-1))
	if !known {
		if from = in.newFrom(from); in.repeats(st) { // it is only the base of the next point
			inc = increase{}
		}
	}
	switch {
	case inc.count == 0:
	case from != 0 && st.gap == nil && in.delivery.spans(begin, cur.t):
		st.gap = &gap{base: st.point.clone(), head: cur.clone(), ahead: inc.count, revision: in.origin.Revision}
		st.count(inc.count)
	default:
		in.increase(st, &inc, from, begin)
	}
	keep := st.n
	st.point = *cur
	st.n = append(keep[:0], cur.n...)
	in.newest = max(in.newest, cur.t)
}

// step returns the increase from prev to in.cur, and the time from which it counts.
func (in *ingest) step(prev *point) (inc increase, from int64, v verdict) {
	cur := &in.cur
	if prev.t == prev.start && prev.count() == 0 && cur.t >= prev.t {
		inc, _ = subtract(nil, cur, &in.scratch)
		return inc, prev.t, next
	}
	inc, grown := subtract(prev, cur, &in.scratch)
	if v = judge(prev, cur, grown); v == reset {
		inc, _ = subtract(nil, cur, &in.scratch)
		return inc, max(cur.start, prev.t), v
	}
	return inc, prev.t, v
}

// newFrom corrects the time from which the first point of a stream counts. It returns 0 if the
// requests may be of any age.
func (in *ingest) newFrom(from int64) int64 {
	cur := &in.cur
	// Nothing is known of the time before the checkpoint, or without one before the start.
	old := cur.start < cmp.Or(in.restored, in.started.UnixNano())
	switch {
	case in.began == 0:
		if from = in.firstFrom(cur); old && cur.t-from > in.limit {
			return 0
		}
	case sameExport(in.process.refused, in.began): // it may have waited for room
		return 0
	case old && in.restored == 0 && in.justStarted() && cur.t-cur.start > in.limit: // the first export may have left it out
		return 0
	case in.previous == 0:
		from = max(from, cur.t-int64(rollupStep))
	}
	return from
}

func (in *ingest) justStarted() bool {
	age := in.wall - in.started.UnixNano()
	return age >= 0 && age < minLimit
}

// repeats reports whether the first point of a stream includes requests that have been counted.
func (in *ingest) repeats(st *stream) bool {
	cur := &in.cur
	// A release that did not count by reason has stored those in the gateways' own series.
	upgraded := st.place.signal > tally.Calls && in.began != 0 && !in.process.sent.Has(tally.Responses)
	return upgraded || in.began == 0 && in.countedBefore(cur) || in.process.mayRepeat(cur)
}

// firstFrom estimates when the requests in a process's first point began. A process
// exports no histogram before its first request, so its start time can be far too
// early and look like a gap. A managed node's exports arrive complete and in order,
// so its first point covers one interval. The exception is a process that this
// manager may have seen before a restart.
func (in *ingest) firstFrom(p *point) int64 {
	live := max(p.start, p.t-int64(rollupStep))
	started := in.started.UnixNano()
	switch {
	case !in.sender.managed:
		return p.start
	case p.start >= started:
		return live
	case in.restored == 0: // there is no checkpoint
		return p.start
	case p.t-started < minLimit: // it may have begun at any time since the checkpoint
		return max(p.start, min(in.restored, live))
	}
	return live
}
