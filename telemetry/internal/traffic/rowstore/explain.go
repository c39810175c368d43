package rowstore

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/increases"
)

// The names of the rows that tally.Report derives. No metric has a space in its name.
var explainedNames = map[tally.Signal]string{tally.ExplainedResponses: "explained responses", tally.ExplainedCalls: "explained calls"}

// explain adds the rows that follow from the new increases.
func (w *Writer) explain() {
	w.countUnrouted()
	w.report.Explain(w.p.sent, func(b binnacle.BackendID, route string) bool { return w.db.attrSets.calls[call{b, route}] })
	w.explained(tally.ExplainedResponses, w.report.Irregular)
	w.explained(tally.ExplainedCalls, w.report.FailedCalls)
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

// countUnrouted counts the part of tally.AllResponses that no route has. A request can reach the
// two histograms in different exports, so the balance is carried over.
func (w *Writer) countUnrouted() {
	if w.p.routed == nil {
		return
	}
	rows := w.rows[w.settled:]
	for _, signal := range []tally.Signal{tally.Responses, tally.AllResponses} {
		for _, r := range rows {
			s := w.db.attrSets.byID[r.attrSet]
			if !r.flags.has(counted) || s == nil || s.Signal != signal {
				continue
			}
			k := tally.Key{Method: s.Key.Method, Status: s.Key.Status}
			if signal == tally.Responses {
				w.p.routed[k] += r.Count
				continue
			}
			routed := min(r.Count, w.p.routed[k])
			w.p.routed[k] -= routed
			if routed == r.Count {
				continue
			}
			var all, rest traffic.Value
			all.Add(&r.Packed, 1)
			const roundToNearest = 0.5
			increases.Take(&rest, &all, r.Count-routed, roundToNearest)
			unrouted := *s
			unrouted.Labels = labels.FromStrings(NameLabel, Alias(s.Name()))
			unrouted.Signal = tally.Responses
			s = w.db.internLocked(&unrouted)
			w.touch(s, r.At)
			w.count(s, r.At, w.from, hidden, w.arena.Pack(&rest))
		}
	}
}
