package rowstore

import (
	"fmt"
	"hash/maphash"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file counts the requests of attribute sets for which even merging has left no room. Their streams
// are only in memory, and their increases are rows of the others.

// An overflow says where an attribute set beyond the limit is counted.
type overflow struct {
	others *AttrSet
	why    error
}

// reserveParts is the part of the limit that each coarseness may take beyond it.
const reserveParts = 8

// overflows reports whether s, which has no room, can be counted among the others. It then sets s.overflow.
func (w *Writer) overflows(s *AttrSet, why error) bool {
	if s.Signal == tally.NoSignal || w.Service {
		return false
	}
	limit := w.db.maxNames(w.Managed)
	for c := range numCoarseness {
		others := s.others(c)
		hasRoom := len(w.db.attrSets.byIdentity) < limit+int(c+1)*limit/reserveParts
		if hasRoom || w.db.attrSets.find(others) != nil {
			s.overflow = &overflow{w.db.internLocked(others), fmt.Errorf("%w, so the requests count under %s", why, tally.Others)}
			return true
		}
	}
	return false
}

func overflowKey(s *AttrSet) uint64 { return maphash.Bytes(identitySeed, s.identity()) }

// addOverflow counts a point of an attribute set beyond the limit. It returns why the point is no sample.
func (w *Writer) addOverflow(s *AttrSet, form increases.Form, p *increases.Point) error {
	others := s.overflow.others
	m := w.beginMetric(others, form, p.Time)
	key := overflowKey(s)
	st := m.overflow[key]
	if st == nil {
		if !w.admitHidden() {
			w.refuse(s)
			return ErrFull
		}
		if m.overflow == nil {
			m.overflow = map[uint64]*stream{}
		}
		st = new(stream)
		m.overflow[key] = st
	}
	w.noteUntracked()
	if w.mayContinueAnother(m, st, p) {
		w.postpone(m, s, st, p)
	} else {
		w.countOverflow(m, others, st, p)
	}
	return s.overflow.why
}

// countOverflow adds the increase of a stream beyond the limit to the rows of the others.
func (w *Writer) countOverflow(m *metric, others *AttrSet, st *stream, p *increases.Point) {
	w.replaceDoubtedStart(m, st, p)
	state := w.stateOf(m, st)
	state.Form.ExactStart = false // Its replicas are not remembered.
	c := increases.Of(state, p, &w.diff)
	switch c.Verdict {
	case increases.Increased, increases.FromZero, increases.Pending, increases.Delta:
		w.touch(others, p.Time)
		w.count(others, p.Time, c.From, hidden, w.arena.Pack(&w.diff))
	case increases.Baseline, increases.Unchanged:
	case increases.Duplicate:
		w.noteDuplicate(m, others, st, state.Form, p)
		return
	default:
		return
	}
	if c.Reset {
		w.noteReset(others, p)
	}
	w.noteUncounted(others, p, c)
	st.set(new(p.Pack(&w.arena)), &w.scratch)
}

// leaveOverflow returns the stream that s had while there was no room for it, or nil.
func (m *metric) leaveOverflow(s *AttrSet) *stream {
	if len(m.overflow) == 0 {
		return nil
	}
	key := overflowKey(s)
	st := m.overflow[key]
	delete(m.overflow, key)
	if st == nil || st.at == 0 {
		return nil
	}
	return st
}
