package rowstore

import (
	"cmp"
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// maxNames returns the limit on attribute sets and on processes. Half of it is reserved for nodes.
func (db *DB) maxNames(managed bool) int {
	if managed {
		return db.o.MaxNames
	}
	return db.o.MaxNames / 2
}

// checkRoom returns an error if there is no room for another of n attribute sets or processes. Services, and
// senders beyond their budget, have half of the limit.
func (w *Writer) checkRoom(n int, what string) error {
	most := w.db.maxNames(w.Managed)
	if w.Service {
		most /= 2
	}
	switch {
	case n >= most:
		return fmt.Errorf("%w of %d %s", ErrFull, most, what)
	case n >= most/2:
		return w.Budget.Admit()
	}
	return nil
}

// admit charges for a new stream. If the budget has no room for one with a signal, it is unlisted:
// its requests count, but it has no samples. So a limit on series blinds neither gates nor incidents.
func (w *Writer) admit(m *metric, s *AttrSet, st *stream) (err error) {
	if !m.Hidden {
		if err = w.p.chargeOne(); err == nil || s.Signal == tally.NoSignal {
			return err
		}
	}
	if !w.admitHidden() {
		return cmp.Or(err, ErrFull)
	}
	m.setUnlisted(st, !m.Hidden)
	return nil
}

// admitHidden charges for a stream that is counted without being a series, and reports whether it had room.
func (w *Writer) admitHidden() bool {
	if w.db.hidden >= w.db.maxHidden || w.p.hidden >= w.db.maxHiddenEach {
		return false
	}
	w.db.hidden++
	w.p.hidden++
	return true
}

// maxMetrics bounds the metrics of a process that are remembered only because they were refused. It is
// many times what a gateway sends.
const maxMetrics = 256

// refuse notes that a point of s is not counted.
func (w *Writer) refuse(s *AttrSet) {
	w.points(s).OverLimit++
	if s.Signal == tally.NoSignal && len(w.p.metrics) >= maxMetrics {
		return
	}
	w.p.metric(familyOf(s.Name())).Refused = w.Time
	if s.Signal != tally.NoSignal {
		w.noteUntracked()
	}
	w.lose(s, api.GapRefused, w.state.Arrival.Previous)
}

// noteUntracked notes that the export has a stream which cannot be restored from rows.
func (w *Writer) noteUntracked() { w.p.untracked = max(w.p.untracked, w.Time+increases.ExportSkew) }

// list gives an unlisted stream samples from now on, or says why not.
func (w *Writer) list(m *metric, st *stream) error {
	err := w.p.chargeOne()
	if err == nil {
		m.setUnlisted(st, false)
		m.setAbsent(st, true)
	}
	return err
}

// unlist hides the rows of a point from the first on.
func (w *Writer) unlist(s *AttrSet, first int, at int64) {
	for i := first; i < len(w.rows); i++ {
		w.rows[i].flags |= hidden
	}
	if len(w.rows) > first {
		w.row(s, at, cumulative|absent, traffic.Packed{})
	}
}

func (m *metric) setUnlisted(s *stream, unlisted bool) {
	switch {
	case unlisted && !s.unlisted:
		m.unlisted++
	case s.unlisted && !unlisted:
		m.unlisted--
	}
	s.unlisted = unlisted
}

func (l *live) chargeOne() error {
	err := l.budget.Admit()
	if err == nil {
		l.budget.Add(1)
		l.charged++
	}
	return err
}

// chargeLocked brings the budget of p up to date. The TSDB charges for the series that it has.
func (db *DB) chargeLocked(p *process) {
	l := p.live
	n := 0
	hidden := 0
	for _, m := range l.metrics {
		hidden += len(m.overflow)
		if m.Hidden {
			hidden += len(m.streams)
		} else {
			n = n + len(m.streams) - m.unlisted
			hidden += m.unlisted
		}
	}
	db.hidden, l.hidden = db.hidden+hidden-l.hidden, hidden
	if l.budget != nil && n != l.charged {
		l.budget.Add(n - l.charged)
		l.charged = n
	}
}
