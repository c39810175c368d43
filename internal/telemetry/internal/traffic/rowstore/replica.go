package rowstore

import (
	"bytes"
	"maps"
	"math"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// replicas holds the points that others with the same labels and another start time have replaced.
// The series of such replicas overwrite each other, but each is counted. A restart looks the same
// at first.
type replicas struct {
	points map[replica]increases.PackedPoint
	// unknown is the time before which a replica may have begun, and been counted, without a point here.
	unknown int64
}

type replica struct {
	attrSet uint32
	start   int64
}

// maxReplicaPoints bounds the points of a process's replicas to a few MiB.
const maxReplicaPoints = 50_000

// release drops the points before a time.
func (r *replicas) release(before int64) {
	maps.DeleteFunc(r.points, func(_ replica, p increases.PackedPoint) bool {
		if p.At < before {
			r.unknown = max(r.unknown, p.Start+1)
		}
		return p.At < before
	})
}

// changeReplica stores a point whose start time is not that of its stream.
func (w *Writer) changeReplica(m *metric, s *AttrSet, st *stream, p *increases.Point) {
	r, replaced := &w.p.replicas, st.point()
	if r.points == nil || len(r.points) >= maxReplicaPoints {
		r.release(math.MaxInt64)
		r.points = map[replica]increases.PackedPoint{}
	}
	last, known := r.points[replica{s.id, p.Start}]
	if p.Time <= st.at && (!w.p.Shared || p.Time <= last.At) {
		w.addLate(m, s, st, p)
		return
	}
	replaced.Buckets = bytes.Clone(replaced.Buckets)
	r.points[replica{s.id, st.start}] = replaced
	isRestart := !known && p.Start >= max(st.at, r.unknown)
	if isRestart {
		w.advance(m, s, st, p, increases.OfNext(w.stateOf(m, st), p, &w.diff))
		return
	}
	w.p.Shared = true
	next := p.Pack(&w.arena)
	w.row(s, p.Time, cumulative|absolute|m.visibility(), next.Packed)
	increases.Difference(&last, p, &w.diff)
	wasNeverCounted := p.Start >= max(r.unknown, w.db.opened)
	if w.diff.Count > 0 && (known || wasNeverCounted) {
		w.count(s, p.Time, max(last.At, p.Start), m.visibility(), w.arena.Pack(&w.diff))
	} else if w.diff.Count > 0 {
		w.lose(s, api.GapUndated, max(p.Start, r.unknown))
	}
	st.set(&next, &w.scratch)
	m.setAbsent(st, false)
}
