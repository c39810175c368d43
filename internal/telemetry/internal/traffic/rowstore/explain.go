package rowstore

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// The names of the rows that tally.Report derives. No metric has a space in its name.
var explainedNames = map[tally.Signal]string{tally.ExplainedResponses: "explained responses", tally.ExplainedCalls: "explained calls"}

// explain adds the rows that follow from the new increases.
func (w *Writer) explain() {
	w.translate()
	w.countUnrouted()
	for i, s := range w.newIncreases {
		w.listIncrease(s, &w.rows[i].Row)
	}
	w.report.Explain(w.p.sent, func(b binnacle.BackendID, route string) bool { return w.db.attrSets.calls[call{b, route}] })
	w.explained(tally.ExplainedResponses, w.report.Irregular)
	w.explained(tally.ExplainedCalls, w.report.FailedCalls)
}

// listIncrease gives a counted row to the follower's update and to the report.
func (w *Writer) listIncrease(s *AttrSet, r *Row) {
	if s.timed() && r.Count > 0 {
		x := w.update()
		x.List = append(x.List, Increase{s, r.At, r.Packed})
	}
	if s.Signal < tally.NumSignals {
		c := tally.Count{Key: s.Key, N: float64(r.Count)}
		if s.Signal == tally.Responses {
			c.Backend = "" // where its route leads, which need not be to blame
		}
		w.report.Add(s.Signal, c)
	}
}

func (w *Writer) explained(signal tally.Signal, counts []tally.Count) {
	for _, c := range counts {
		meaning := Meaning{Signal: signal, Key: c.Key}
		s := w.db.explained[meaning]
		if s == nil {
			if len(w.db.attrSets.byIdentity) >= w.db.o.MaxNames {
				meaning.Key.Backend = "" // Then there is about one for each attribute set that was sent.
			}
			s = w.db.internLocked(&AttrSet{Labels: labels.FromStrings(NameLabel, explainedNames[signal]), Meaning: meaning})
			w.db.explained[meaning] = s
		}
		w.touch(s, w.Time)
		n := traffic.Packed{Count: uint64(c.N)}
		w.row(s, w.Time, counted, n)
		w.update().List = append(w.update().List, Increase{s, w.Time, n})
	}
}
