package rowstore

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file decides whether a sender has restarted under the same labels. The runs (runs.go), the
// requests that a stop loses (stops.go) and the streams of the earlier run all follow from that.

// A restart is what one export shows of a restart since the export before it.
type restart struct {
	// at is when the new run began, or 0 if there is none.
	at int64
	// hasResets says that some streams count from zero again.
	hasResets bool
	// isCertain says that no stream of the earlier run can go on.
	isCertain bool
}

// noteReset notes a point that counts from zero again.
func (w *Writer) noteReset(s *AttrSet, p *increases.Point) {
	w.restart.hasResets = w.restart.hasResets || s.Signal != tally.NoSignal
	if s.Signal != tally.Responses {
		return
	}
	at := p.Time
	if p.HasStart() {
		at = p.Start
	}
	w.restart.at = min(cmp.Or(w.restart.at, at), at)
}

// findRestart completes w.restart when all points have been added.
func (w *Writer) findRestart() {
	previous := w.state.Arrival.Previous
	// Before the first export of a process, previous can be its start.
	hasEarlierRun := previous >= w.p.First || w.restart.hasResets
	if hasEarlierRun && w.startedAfter(previous) {
		w.restart.at = w.Start
		w.restart.isCertain = w.restart.hasResets || w.IsKrakenD // All its streams have the start of the process.
	}
}

// startedAfter reports whether the process of the export began after an export of time last.
func (w *Writer) startedAfter(last int64) bool {
	// A part of an export can have only new streams, and those can have start times of their own.
	isPart := w.p.splits() || w.state.Arrival.IsFurtherPart
	showsStart := !w.hasDeltas() && !w.hasUnknownStart() && (!isPart || w.restart.hasResets || w.IsKrakenD)
	// Other products can begin each point at the time of the one before.
	return showsStart && (w.Start > last || (w.Start == last && w.IsKrakenD))
}

func (w *Writer) hasDeltas() bool {
	return slices.ContainsFunc(w.metrics, func(m *metric) bool { return m.Delta })
}

// endEarlierRun sets the rows of the streams to zero that a restarted gateway has not used yet. Their start
// times are not stored, so once they had been restored, their next point could pass for an increase.
func (w *Writer) endEarlierRun(m *metric) {
	if !w.restart.isCertain || m.Delta || w.p.Shared {
		return
	}
	for id, st := range m.streams {
		if st.export == w.serial || st.ended {
			continue
		}
		st.ended = true
		m.setAbsent(st, true)
		s := &AttrSet{id: id, family: m.family}
		w.row(s, m.time, cumulative|absolute|hidden, traffic.Packed{Scale: st.point().Scale})
		w.row(s, m.time, cumulative|absent, traffic.Packed{})
	}
}
