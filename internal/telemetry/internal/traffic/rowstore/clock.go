package rowstore

import (
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file lets the streams of a process go on when a clock changes.

// followShift notes the Export.Shift of an export of time at. A start time identifies a run of its process,
// so the correction of a clock must not look like a restart.
//
// Each stream of a node has its own start, which was read before or after its clock was set, and its spool
// mixes both shifts. So no start time that the wrong clock can have given is compared any more.
func (p *process) followShift(shift, at int64) {
	by := shift - p.shift
	p.shift = shift
	switch {
	case by == 0 || p.Newest == 0:
	case p.Managed:
		p.doubtedStarts = max(p.doubtedStarts, at+max(by, -by))
	default:
		p.moveStarts(by)
	}
}

// replaceDoubtedStart gives a cumulative point the start time of its stream, if its own is in doubt. A new
// stream may then have begun at any time since the export before, or within a gap if sparse exports have left it out.
func (w *Writer) replaceDoubtedStart(m *metric, st *stream, p *increases.Point) {
	switch {
	case p.Start >= w.p.doubtedStarts || m.Delta:
	case st.at != 0:
		p.Start = st.start
	case w.state.Arrival.Previous != 0:
		p.Start = min(p.Start, w.p.WholeUntil(w.state.Arrival.Previous))
	}
}

func (n *node) followClock(x *Export) {
	if x.Time <= n.newest {
		return
	}
	if by := x.Shift - n.shift; n.newest != 0 && by > traffic.Second {
		n.setBackAt = x.Time
		n.setBackBy = by
	}
	n.shift = x.Shift
}

// doubtBeginning lets a new worker begin with the gap of its node, if the clock was set back in that gap. Its
// start times can then be too late.
func (w *Writer) doubtBeginning(n *node) {
	endsGap := n.hasGap(n.heard) && w.Time >= n.gapEnd && w.Time-n.gapEnd < traffic.Step
	if w.Managed && endsGap && w.Start > n.filled && n.setBackAt > n.filled {
		w.p.Newest = n.filled
		w.p.doubtedStarts = n.setBackAt + n.setBackBy
	}
}

// correctBeginning takes the beginning of a worker from the first export of its spool. The export that overtook
// the spool was made after the clock had been set, so it could not tell.
func (w *Writer) correctBeginning() {
	p := w.p
	if p.doubtedStarts == 0 || len(p.Gaps) == 0 {
		return
	}
	first := &p.Gaps[0]
	if first.To != p.First || w.Time >= first.To || w.hasUnknownStart() {
		return
	}
	first.From = max(first.From, w.Start)
	if w.Time-w.Start < 2*traffic.Step { // If it has exported before, that had no traffic.
		first.From = max(first.From, traffic.StartOf(w.Time, traffic.Step))
	}
}

// moveStarts adds to the start times of all streams.
func (l *live) moveStarts(by int64) {
	move := func(start int64) int64 {
		if start == 0 {
			return 0
		}
		return start + by
	}
	for _, m := range l.metrics {
		for _, st := range m.streams {
			st.start = move(st.start)
		}
		for _, st := range m.overflow {
			st.start = move(st.start)
		}
	}
	if l.replicas.points == nil {
		return
	}
	moved := make(map[replica]increases.PackedPoint, len(l.replicas.points))
	for r, p := range l.replicas.points {
		p.Start = move(p.Start)
		moved[replica{r.attrSet, p.Start}] = p
	}
	l.replicas.points = moved
}

// setsClockBack reports whether the export is current although p has exported a later time. That follows a
// correction of the sender's clock or of the manager's. All exports would then be late until that time.
func (w *Writer) setsClockBack(p *process) bool {
	if w.Time >= p.Newest {
		return false
	}
	now := time.Now().UnixMilli()
	isCurrent := w.Time > now-outage && w.Time < now+outage
	wasCorrected := w.Shift < p.shift && p.Newest > now+traffic.Step
	return isCurrent && (wasCorrected || p.Newest > now+maxAhead)
}
