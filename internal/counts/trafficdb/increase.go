package trafficdb

import (
	"cmp"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file turns the points of a stream into rows.

// maxZeroAge bounds how long before its first point a stream gets a sample of zero.
const maxZeroAge = hour

func (m *metric) visibility() flags {
	if m.Hidden {
		return hidden
	}
	return 0
}

// advance makes p the newest point of its stream.
func (w *Writer) advance(m *metric, s *Shape, st *stream, p *Point) {
	last, known := st.point(), st.at
	if m.whole < p.Time { // A whole export without the stream shows that it had not changed.
		known = max(known, m.whole)
	}
	if unchanged(&last, p) && !st.absent {
		st.start, st.at = p.Start, p.Time
		return
	}
	next := w.step(m, s, &last, known, p)
	st.set(&next, &w.scratch)
	if p.Time >= m.at || last.at == 0 {
		m.setAbsent(st, false)
	}
}

// addLate stores a point that is older than the newest of its stream. It returns the time from
// which the point has news.
func (w *Writer) addLate(m *metric, s *Shape, p *Point) (previous int64) {
	g, ok := w.gapAround(s, p.Time)
	if !ok && w.missing && unchanged(new(m.streams[s.id].point()), p) && w.p.waits() {
		return p.Time // The chain has this value since before the hole.
	} else if !ok { // Its requests have been counted.
		w.points(s).OutOfOrder++
		w.sample(m, s, p.Time, 0, w.arena.pack(&p.Value))
		return p.Time
	}
	previous = g.base.at
	if unchanged(&g.base, p) {
		g.base.at = p.Time
	} else {
		g.base = w.step(m, s, &g.base, previous, p)
	}
	w.batch.set(gapKey(w.p.id, s.id, g.head.at), g.encode())
	return previous
}

func (w *Writer) addDelta(m *metric, s *Shape, st *stream, p *Point) {
	if p.Time <= st.at && !w.missing {
		w.points(s).Duplicates++
		return
	}
	// The start of a delta shows whether exports before it are missing, however irregular they are.
	if p.Start != 0 && w.p.newest == w.p.first {
		w.p.expect(w.db.meta.switched(), w.p.first)
	}
	if w.previous != 0 && p.Start > w.previous+sameExport {
		w.p.expect(w.previous, w.Time)
	}
	st.at = max(st.at, p.Time)
	m.setAbsent(st, false)
	// It is chained so that its time is restored.
	w.count(s, p.Time, cmp.Or(p.Start, w.previous, p.Time), chained|hidden, w.arena.pack(&p.Value))
}

// step stores the change from last to p, and returns p. The stream had the value of last at the time known.
func (w *Writer) step(m *metric, s *Shape, last *point, known int64, p *Point) point {
	next := point{p.Start, p.Time, w.arena.pack(&p.Value)}
	anew := w.difference(last, p)
	if anew && last.at != 0 {
		w.points(s).Resets++
	}
	if !w.p.sparse {
		known = max(known, w.previous)
	}
	if anew {
		known = max(known, min(p.Start, p.Time-1))
	}
	from := max(known, w.previous)
	if m.at < p.Time {
		from = max(from, m.at)
	}
	h, waits := w.p.holeBetween(known, p.Time)
	unsure := known < max(w.p.doubt, w.db.meta.damaged) || last.at == 0 && p.Start < m.refused && m.refused >= known
	if anew && p.Start != 0 && p.Start != last.start && p.Start >= w.Readmitted {
		zero := from
		if waits {
			zero = max(known, h.from)
		} else if last.at != 0 || unsure && m.Sparse || m.at == 0 && p.Time-p.Start < maxZeroAge {
			zero = p.Start
		}
		if zero > last.at && zero < p.Time && p.Time-zero < maxZeroAge {
			w.sample(m, s, zero, 0, packed{scale: p.Scale})
		}
	}
	whole := chained | absolute | m.visibility()
	switch {
	case unsure || w.diff.Count == 0:
		w.row(s, p.Time, whole, next.packed)
		x := w.news()
		if s.timed() && last.at == 0 && known < w.p.doubt && w.p.doubt < w.p.first && p.Start >= w.Readmitted {
			x.Undated = append(x.Undated, Increase{s, next.packed})
		}
	case waits:
		w.news().Waits = true
		w.row(s, p.Time, whole, next.packed)
		w.batch.set(gapKey(w.p.id, s.id, p.Time), (&gap{*last, next, w.Revision, w.previous}).encode())
	case anew:
		w.count(s, p.Time, from, whole, next.packed)
	case p.Scale > last.scale: // A sum of rows cannot get finer.
		w.row(s, p.Time, whole, next.packed)
		w.count(s, p.Time, from, m.visibility(), w.arena.pack(&w.diff))
	default:
		w.count(s, p.Time, from, chained|m.visibility(), w.arena.pack(&w.diff))
	}
	return next
}

func unchanged(last *point, p *Point) bool {
	return last.at != 0 && last.count == p.Count && last.sum == p.Sum && last.scale == p.Scale && !restarted(last, p)
}

// restarted reports whether the start time of p shows a reset. One that moves but stays before the
// last point is only imprecise.
//
// Source: OTLP metrics data model, "Resets and gaps".
func restarted(last *point, p *Point) bool {
	return p.Start != last.start && (p.Start > last.at || p.Start == last.at && last.start != 0)
}

// difference sets w.diff to the increase from last to p, and reports whether that is all of p.
func (w *Writer) difference(last *point, p *Point) (anew bool) {
	w.diff.set(&p.Value)
	if anew = last.at == 0 || restarted(last, p) || !subtract(&w.diff, &last.packed); anew {
		w.diff.set(&p.Value)
	}
	return anew
}

// sample adds a sample outside the chain.
func (w *Writer) sample(m *metric, s *Shape, at int64, f flags, v packed) {
	if !m.Hidden {
		w.row(s, at, alone|f, v)
	}
}

// count adds an increase that began at from.
func (w *Writer) count(s *Shape, at, from int64, f flags, v packed) {
	w.from = min(w.from, cmp.Or(from, at))
	x := w.news()
	if s.timed() && v.count > 0 {
		x.List = append(x.List, Increase{s, v})
	}
	w.row(s, at, counted|f, v)
	if s.Signal < tally.NumSignals {
		c := tally.Count{Key: s.Key, N: float64(v.count)}
		if s.Signal == tally.Responses {
			c.Backend = "" // where its route leads, which need not be to blame
		}
		w.report.Add(s.Signal, c)
	}
}
