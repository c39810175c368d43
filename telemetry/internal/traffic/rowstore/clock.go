package rowstore

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/increases"
)

// This file lets the streams of a process go on when a clock changes.

// shiftStarts makes the start times of all streams refer to another Export.Shift. A start time identifies
// a run of its process, so the correction of a clock must not look like a restart.
func (l *live) shiftStarts(shift int64) {
	by := shift - l.shift
	if by == 0 {
		return
	}
	l.shift = shift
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

// latestPoint returns the latest time at which the successor of p may take over its points.
func (w *Writer) latestPoint(p *process) int64 {
	if w.setsClockBack(p) {
		return w.Time - traffic.Step
	}
	return math.MaxInt64
}
