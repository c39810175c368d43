package trafficdb

import (
	"bytes"
	"maps"
	"math"
)

// replicas holds the points that others with the same labels and another start time have replaced.
// The series of such replicas overwrite each other, but each is counted. A restart looks the same
// at first.
type replicas struct {
	points map[replica]point
	// unknown is the time before which a replica may have begun, and been counted, without a point here.
	unknown int64
}

type replica struct {
	shape uint32
	start int64
}

// maxReplicaPoints bounds those of a process.
const maxReplicaPoints = 50_000

// release drops the points before a time.
func (r *replicas) release(before int64) {
	maps.DeleteFunc(r.points, func(_ replica, p point) bool {
		if p.at < before {
			r.unknown = max(r.unknown, p.start+1)
		}
		return p.at < before
	})
}

// changeReplica stores a point whose start time is not that of its stream.
func (w *Writer) changeReplica(m *metric, s *Shape, st *stream, p *Point) {
	r, replaced := &w.p.replicas, st.point()
	if r.points == nil || len(r.points) >= maxReplicaPoints {
		r.release(math.MaxInt64)
		r.points = map[replica]point{}
	}
	last, known := r.points[replica{s.id, p.Start}]
	if p.Time <= st.at && (!w.p.shared || p.Time <= last.at) {
		w.addLate(m, s, p)
		return
	}
	replaced.buckets = bytes.Clone(replaced.buckets)
	r.points[replica{s.id, st.start}] = replaced
	if !known && p.Start >= max(st.at, r.unknown) {
		w.advance(m, s, st, p)
		return
	}
	w.p.shared = true
	next := point{p.Start, p.Time, w.arena.pack(&p.Value)}
	w.row(s, p.Time, chained|absolute|m.visibility(), next.packed)
	w.difference(&last, p)
	if w.diff.Count > 0 && (known || p.Start >= max(r.unknown, w.db.opened)) {
		w.count(s, p.Time, max(last.at, p.Start), m.visibility(), w.arena.pack(&w.diff))
	}
	st.set(&next, &w.scratch)
	m.setAbsent(st, false)
}
