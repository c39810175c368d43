package rowstore

import (
	"cmp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file turns the points of a stream into rows. Package increases decides what each point adds.

// Add stores a point of an interned attribute set. It returns the time of the stream's point before it.
func (w *Writer) Add(s *AttrSet, form increases.Form, p *increases.Point) (previous int64, err error) {
	w.points(s).All++
	if s.overflow != nil {
		return p.Time, w.addOverflow(s, form, p)
	}
	m := w.beginMetric(s, form, p.Time)
	st := m.streams[s.id]
	if st == nil {
		if st, err = w.newStream(m, s, p); st == nil {
			return p.Time, err
		}
	}
	if st.export != w.serial {
		st.export = w.serial
		st.continued = false
		m.seen++
	} else if st.at == p.Time {
		w.loseEqualPoint(s, form, p)
		return 0, ErrCollision
	}
	w.touch(s, p.Time)
	if st.unlisted {
		if err = w.list(m, st); err != nil {
			defer w.unlist(s, len(w.rows), p.Time)
		}
	}

	if w.mayContinueAnother(m, st, p) {
		w.postpone(m, s, st, p)
		return 0, err
	}
	return w.addTo(m, s, st, form, p), err
}

// addTo stores a point of a stream, and returns the time of the point before it.
func (w *Writer) addTo(m *metric, s *AttrSet, st *stream, form increases.Form, p *increases.Point) (previous int64) {
	previous = st.at
	w.replaceDoubtedStart(m, st, p)
	state := w.stateOf(m, st)
	state.Form = form
	if form.Delta {
		state.LacksDelta = m.deltas[st].lacks(p.Time)
	}
	switch c := increases.Of(state, p, &w.diff); c.Verdict {
	case increases.Stale:
		w.sample(m, s, p.Time, absent, traffic.Packed{})
		st.export = 0
		m.seen--
	case increases.Duplicate:
		w.points(s).Duplicates++
		w.noteDuplicate(m, s, st, form, p)
	case increases.Conflict:
		w.points(s).Conflicts++
		w.lose(s, api.GapRefused, w.state.Arrival.Previous)
		w.sample(m, s, p.Time, 0, w.arena.Pack(&p.Value))
	case increases.Delta:
		w.addDelta(m, s, st, p, c)
	case increases.OtherReplica:
		w.changeReplica(m, s, st, p)
	case increases.Late:
		previous = w.addLate(m, s, st, p)
	default:
		w.advance(m, s, st, p, c)
	}
	return previous
}

// stateOf sets w.state to what is known of a stream, and returns it. begin has set the fields that
// all streams of an export share.
func (w *Writer) stateOf(m *metric, st *stream) *increases.Stream {
	w.state.Last = st.point()
	w.state.Absent = st.absent
	w.state.Form = m.Form
	w.state.Metric = m.MetricTimes
	w.state.Metric.Refused = max(m.Refused, w.p.lostStreams)
	return &w.state
}

// advance makes p the newest point of its stream.
func (w *Writer) advance(m *metric, s *AttrSet, st *stream, p *increases.Point, c increases.Change) {
	if c.Verdict == increases.Unchanged {
		st.start, st.at = p.Start, p.Time
		return
	}
	if isNew := st.at == 0; isNew || p.Time >= m.Newest {
		m.setAbsent(st, false)
	}
	if st.ended && c.Verdict == increases.Increased { // It belongs to a replica, which goes on.
		w.row(s, p.Time, cumulative|absolute|hidden, w.arena.Copy(w.state.Last.Packed))
	}
	st.ended = false
	next := w.addRows(m, s, p, c)
	st.set(&next, &w.scratch)
}

// addRows stores the change from w.state.Last to p, whose increase is in w.diff. It returns p packed.
func (w *Writer) addRows(m *metric, s *AttrSet, p *increases.Point, c increases.Change) increases.PackedPoint {
	last := &w.state.Last
	next := p.Pack(&w.arena)
	if c.Reset {
		w.points(s).Resets++
		w.noteReset(s, p)
	}
	w.noteUncounted(s, p, c)
	if c.ZeroAt != 0 {
		w.sample(m, s, c.ZeroAt, 0, traffic.Packed{Scale: p.Scale})
	}
	if c.Undated && s.timed() {
		w.update().Undated = append(w.update().Undated, Increase{s, p.Time, next.Packed})
	}
	replacing := cumulative | absolute | m.visibility()
	switch {
	case c.Verdict == increases.Baseline || w.isUnreadStage(m, s, p):
		w.row(s, p.Time, replacing, next.Packed)
	case c.Verdict == increases.Pending && w.Unstored && w.Managed:
		w.withheld = append(w.withheld, s)
	case c.Verdict == increases.Pending:
		w.row(s, p.Time, replacing, next.Packed)
		w.storePending(s, &pending{base: *last, head: next, revision: w.Revision, previous: w.state.Arrival.Previous})
		w.update().Waits = true
	case c.Verdict == increases.FromZero:
		w.count(s, p.Time, c.From, replacing, next.Packed)
	case p.Scale > last.Scale: // A sum of rows cannot get finer.
		w.row(s, p.Time, replacing, next.Packed)
		w.count(s, p.Time, c.From, m.visibility(), w.arena.Pack(&w.diff))
	default:
		w.count(s, p.Time, c.From, cumulative|m.visibility(), w.arena.Pack(&w.diff))
	}
	return next
}

// addLate stores a point that is older than the newest of its stream. It returns the time of the
// point before it, or its own time if it adds nothing.
func (w *Writer) addLate(m *metric, s *AttrSet, st *stream, p *increases.Point) (previous int64) {
	state := w.stateOf(m, st)
	waiting, found := w.pendingAround(s, p.Time)
	if !found {
		// Its requests have been counted. It needs a sample, unless the stream was constant over its gap.
		fillsOpenGap := state.Arrival.FillsGap && state.Arrival.SpreadUntil == 0
		wasConstant := fillsOpenGap && p.Repeats(&state.Last)
		if !wasConstant {
			w.points(s).OutOfOrder++
			w.sample(m, s, p.Time, 0, w.arena.Pack(&p.Value))
		}
		return p.Time
	}

	// The point continues the stream as it was before the gap.
	previous = waiting.base.At
	state.Last = waiting.base
	state.Absent = false
	state.Metric.Whole = 0
	if c := increases.OfNext(state, p, &w.diff); c.Verdict == increases.Unchanged {
		waiting.base.At = p.Time
	} else {
		waiting.base = w.addRows(m, s, p, c)
	}
	w.storePending(s, &waiting)
	return previous
}

func (w *Writer) addDelta(m *metric, s *AttrSet, st *stream, p *increases.Point, c increases.Change) {
	// The start of a delta shows whether exports before it are missing, however irregular they are.
	if p.Start != 0 && w.p.Newest == w.p.First {
		w.p.Expect(w.db.meta.switched(), w.p.First)
	}
	if previous := w.state.Arrival.Previous; previous != 0 && p.Start > previous+increases.ExportSkew {
		w.p.Expect(previous, w.Time)
	}
	m.logDelta(st, p.Time, p.Count)
	m.setAbsent(st, false)
	// The row is cumulative so that a restart can restore the time of the stream.
	w.count(s, p.Time, c.From, cumulative|hidden, w.arena.Pack(&w.diff))
}

func (m *metric) visibility() flags {
	if m.Hidden {
		return hidden
	}
	return 0
}

// sample adds a sample that does not change the cumulative value of its stream.
func (w *Writer) sample(m *metric, s *AttrSet, at int64, f flags, v traffic.Packed) {
	if !m.Hidden {
		w.row(s, at, standalone|f, v)
	}
}

// count adds an increase that began at from.
func (w *Writer) count(s *AttrSet, at, from int64, f flags, v traffic.Packed) {
	// A worker's own counters start with the worker, which can be a step before its first request.
	if !w.Managed || s.Signal != tally.NoSignal {
		w.from = min(w.from, cmp.Or(from, at))
	}
	w.row(s, at, counted|f, v)
	w.hasIncreased = w.hasIncreased || (v.Count > 0 && (s.timed() || s.stage != nil))
}

// newStream adds a stream, which continues from an inherited point if there is one. It returns nil for a
// stale point, and beyond a limit.
func (w *Writer) newStream(m *metric, s *AttrSet, p *increases.Point) (*stream, error) {
	if p.Stale {
		return nil, nil
	}
	st := &stream{absent: true}
	if err := w.admit(m, s, st); err != nil {
		w.refuse(s)
		return nil, err
	}
	m.streams[s.id] = st
	if earlier := m.leaveOverflow(s); earlier != nil {
		w.continueFrom(m, s, st, earlier.point())
		return st, nil
	}
	old := w.Last
	if len(w.p.inherited) > 0 {
		old = w.p.inherited[s.inheritanceKey()]
	}
	if old.Time != 0 {
		last := increases.PackedPoint{At: old.Time, Packed: old.Packed}
		n, _ := Units(old.Number, s.Micro)
		if s.Kind == KindCounter {
			last.Count = n
		} else {
			last.Sum = n
		}
		w.continueFrom(m, s, st, last)
	}
	return st, nil
}

// continueFrom gives a new stream the point from which it counts.
func (w *Writer) continueFrom(m *metric, s *AttrSet, st *stream, last increases.PackedPoint) {
	last.Packed = w.arena.Copy(last.Packed)
	st.set(&last, &w.scratch)
	w.row(s, last.At, cumulative|absolute|hidden, last.Packed)
	m.setAbsent(st, false)
}
