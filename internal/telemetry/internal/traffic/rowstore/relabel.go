package rowstore

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file finds the streams that go on under another attribute set. A Collector can begin to add or drop an
// attribute of running counters, and a new version of the manager can read the same attributes differently.
// Such a stream must count from its last value, while the first failure of a process counts in full.

// A debut is the first point of a stream. It waits for the end of its export, which shows the streams that
// have vanished.
type debut struct {
	metric  *metric
	attrSet *AttrSet
	stream  *stream
	point   increases.Point
}

// mayContinueAnother reports whether p begins a stream that can have had another attribute set in an earlier export.
func (w *Writer) mayContinueAnother(m *metric, st *stream, p *increases.Point) bool {
	if st.at != 0 {
		return false
	}
	hasEarlierStreams := m.Newest != 0 || (w.p.predecessor != 0 && len(w.p.inherited) > 0)
	followsAnExport := hasEarlierStreams && p.Start <= w.state.Arrival.Previous
	return followsAnExport && !w.Managed && !m.Delta
}

func (w *Writer) postpone(m *metric, s *AttrSet, st *stream, p *increases.Point) {
	d := debut{m, s, st, increases.Point{Start: p.Start, Time: p.Time, Stale: p.Stale}}
	d.point.Set(&p.Value)
	w.debuts = append(w.debuts, d)
}

// A kin is what a stream keeps when its attribute set changes: its labels, or else its meaning.
type kin struct {
	family  family
	labels  uint64
	meaning Meaning
}

func kinOf(f family, s *AttrSet) []kin {
	all := []kin{{family: f, labels: s.Labels.Hash()}}
	if s.Signal != tally.NoSignal {
		all = append(all, kin{family: f, meaning: s.Meaning})
	}
	return all
}

// addDebuts stores the postponed points.
func (w *Writer) addDebuts() {
	if len(w.debuts) == 0 {
		return
	}
	vanished := w.vanishedStreams()
	for i := range w.debuts {
		d := &w.debuts[i]
		w.addDebut(d, d.takePredecessor(vanished))
	}
}

// A formerStream is a stream of an earlier export.
type formerStream struct {
	family  family
	attrSet *AttrSet
	stream  *stream
}

// vanishedStreams returns the streams that the export lacks, and that no other stream continues.
func (w *Writer) vanishedStreams() map[kin][]formerStream {
	vanished := map[kin][]formerStream{}
	add := func(f formerStream) {
		if f.attrSet == nil || f.stream.continued {
			return
		}
		for _, k := range kinOf(f.family, f.attrSet) {
			vanished[k] = append(vanished[k], f)
		}
	}
	for _, m := range w.metrics {
		for id, st := range m.streams {
			isInExport := st.export == w.serial || st.at > w.Time-increases.ExportSkew // perhaps in an earlier part
			if !isInExport {
				add(formerStream{m.family, get(w.db.attrSets.byID, id), st})
			}
		}
		// One change of a Collector can add both an attribute and an environment, which begins another process.
		for _, p := range w.p.inherited {
			if f := p.former; f.attrSet != nil && f.family == m.family && m.streams[f.attrSet.id] == nil {
				add(f)
			}
		}
	}
	return vanished
}

// takePredecessor returns the vanished stream that d continues, or nil. No other debut can then continue it.
func (d *debut) takePredecessor(vanished map[kin][]formerStream) *stream {
	for _, k := range kinOf(d.metric.family, d.attrSet) {
		for _, f := range vanished[k] {
			st := f.stream
			if d.stream.at == 0 && !st.continued && d.continues(f.attrSet, new(st.point())) {
				st.continued = true
				return st
			}
		}
	}
	return nil
}

// addDebut stores d, which counts from the last point of its predecessor unless that is nil. New attributes
// double the streams for a while, so d is often beyond a limit that its predecessor was within.
func (w *Writer) addDebut(d *debut, predecessor *stream) {
	if d.attrSet.overflow != nil {
		if predecessor != nil {
			d.stream.set(new(predecessor.point()), &w.scratch)
		}
		w.countOverflow(d.metric, d.attrSet.overflow.others, d.stream, &d.point)
		return
	}
	if d.stream.unlisted {
		defer w.unlist(d.attrSet, len(w.rows), d.point.Time)
	}
	if predecessor != nil {
		w.continueFrom(d.metric, d.attrSet, d.stream, predecessor.point())
	}
	w.addTo(d.metric, d.attrSet, d.stream, d.metric.Form, &d.point)
}

// continues reports whether d can follow the last point of a vanished stream with the attribute set s.
func (d *debut) continues(s *AttrSet, last *increases.PackedPoint) bool {
	sameStart := last.Start == d.point.Start || (last.Start == 0 && d.point.Start <= last.At) // A restored stream has no start time.
	sameLayout := s.Kind == d.attrSet.Kind && slices.Equal(s.Bounds, d.attrSet.Bounds)
	isNested := contains(s.Labels, d.attrSet.Labels) || contains(d.attrSet.Labels, s.Labels)
	return sameStart && sameLayout && isNested && d.point.Count >= last.Count
}

// contains reports whether all has each label of some.
func contains(all, some labels.Labels) bool {
	found := true
	some.Range(func(l labels.Label) { found = found && all.Get(l.Name) == l.Value })
	return found
}
