package rowstore

import (
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file remembers which metrics of a process count its requests and its calls. Two metrics can have
// the same requests, and can arrive in different parts of an export.

// sideOf returns the index in metric.counted of a signal, if it has one.
func sideOf(signal tally.Signal) (int, bool) {
	switch signal {
	case tally.Responses, tally.ServiceResponses:
		return 0, true
	case tally.Calls:
		return 1, true
	}
	return 0, false
}

func (m *metric) noteCounted(s *AttrSet, at int64) {
	if side, ok := sideOf(s.Signal); ok {
		m.counted[side] = max(m.counted[side], at)
	}
}

// CountedBy reports whether the running process has had a signal counted from the metric of a name, and
// whether from another metric.
func (w *Writer) CountedBy(name string, signal tally.Signal) (byIt, byAnother bool) {
	side, _ := sideOf(signal)
	own := familyOf(name)
	for f, m := range w.p.metrics {
		predatesStart := !w.hasUnknownStart() && m.counted[side] < w.Start-increases.ExportSkew
		isOfThisRun := m.counted[side] != 0 && !predatesStart
		hasStopped := m.export != 0 && w.Time-m.counted[side] > increases.MaxInterval
		if isOfThisRun && !hasStopped {
			byIt = byIt || f == own
			byAnother = byAnother || f != own
		}
	}
	return byIt, byAnother
}

// lastCounted returns the newest time at which any metric had a signal, or 0.
func (l *live) lastCounted(signal tally.Signal) (at int64) {
	side, _ := sideOf(signal)
	for _, m := range l.metrics {
		at = max(at, m.counted[side])
	}
	return at
}
