package activity

import (
	"cmp"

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
func (in *ingest) advance(how metric, st *stream, dp *wire.Point) bool {
	n := dp.Counts.Len()
	if st.bounds == nil || len(st.n) != n || n < 2 || n != dp.Bounds.Len()+1 || st.target == nil || st.revision != in.origin.Revision {
		return false
	}
	if b, ok := in.layouts.get(dp.Bounds, how.factor); !ok || b != st.bounds {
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
	sum := seconds(dp.Sum, how.factor)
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
func (in *ingest) advanceExponential(how metric, st *stream, dp *wire.Point) bool {
	if st.bounds != nil || len(st.n) == 0 || st.target == nil || st.revision != in.origin.Revision || len(dp.Negative.Counts) > 0 {
		return false
	}
	exp, first, shift := storedLayout(int(dp.Scale), int(dp.Positive.Offset), how.factor)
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
	sum := seconds(dp.Sum, how.factor)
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
		in.increase(st, inc, from)
	}
}

// point is the general path for dp, which has been read into in.cur. st is its
// stream, or nil if it must be looked up.
func (in *ingest) point(how metric, m *wire.Metric, dp *wire.Point, st *stream) {
	delta, known := m.Temporality == wire.Delta, true
	if st == nil {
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
	var inc increase
	var from int64
	if delta {
		if !st.newDelta(in.cur.t) {
			in.self.verdicts[duplicate].Inc()
			return
		}
		inc, _ = subtract(nil, &in.cur, &in.scratch)
		if from = in.cur.start; from == 0 {
			from = max(in.began, st.t)
		}
		st.t = max(st.t, in.cur.t)
	} else {
		var v verdict
		inc, from, v = in.cumulative(st, known)
		if v > reset {
			in.self.verdicts[v].Inc()
			return
		}
		if v == reset {
			in.self.verdicts[reset].Inc()
		}
	}
	in.newest = max(in.newest, in.cur.t)
	if inc.count > 0 {
		in.increase(st, &inc, from)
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

// cumulative makes in.cur the latest point of a cumulative stream. It returns the
// increase, and the time from which it counts.
func (in *ingest) cumulative(st *stream, known bool) (inc increase, from int64, v verdict) {
	cur := &in.cur
	if !known {
		// A new stream began after the process's last export, or it would have been
		// in it.
		inc, _ = subtract(nil, cur, &in.scratch)
		from = max(cur.start, in.began)
		if in.began == 0 {
			from = in.firstFrom(cur)
		} else if sameExport(in.process.refused, in.began) { // it may be older, and have waited for room
			from = 0
		}
		if in.began == 0 && in.countedBefore(cur) || in.process.mayRepeat(cur) { // it is only the base of the next point
			inc, _ = subtract(cur, cur, &in.scratch)
		}
	} else {
		var grown bool
		inc, grown = subtract(&st.point, cur, &in.scratch)
		v = judge(&st.point, cur, grown)
		from = st.t
		switch v {
		case next:
		case reset:
			inc, _ = subtract(nil, cur, &in.scratch)
			from = max(cur.start, st.t)
		default:
			return inc, 0, v
		}
	}
	keep := st.n
	st.point = *cur
	st.n = append(keep[:0], cur.n...)
	return inc, from, v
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
