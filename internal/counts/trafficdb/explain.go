package trafficdb

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The names of the rows that tally.Report derives. No metric has a space in its name.
var explainedNames = map[tally.Signal]string{tally.ExplainedResponses: "explained responses", tally.ExplainedCalls: "explained calls"}

// explain adds the rows that follow from the new increases.
func (w *Writer) explain() {
	w.countUnrouted()
	w.report.Explain(w.p.sent, func(b binnacle.BackendID, route string) bool { return w.db.shapes.calls[call{b, route}] })
	w.explained(tally.ExplainedResponses, w.report.Irregular)
	w.explained(tally.ExplainedCalls, w.report.FailedCalls)
}

func (w *Writer) explained(signal tally.Signal, counts []tally.Count) {
	for _, c := range counts {
		meaning := Meaning{Signal: signal, Key: c.Key}
		s := w.db.explained[meaning]
		if s == nil {
			if len(w.db.shapes.byIdentity) >= w.db.o.MaxNames {
				meaning.Key.Backend = "" // Then there is about one for each shape that was sent.
			}
			s = w.db.internLocked(&Shape{Labels: labels.FromStrings(nameLabel, explainedNames[signal]), Meaning: meaning})
			w.db.explained[meaning] = s
		}
		w.touch(s, w.Time)
		n := packed{count: uint64(c.N)}
		w.row(s, w.Time, counted, n)
		w.news().List = append(w.news().List, Increase{s, n})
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
			s := w.db.shapes.byID[r.shape]
			if !r.flags.has(counted) || s == nil || s.Signal != signal {
				continue
			}
			k := tally.Key{Method: s.Key.Method, Status: s.Key.Status}
			if signal == tally.Responses {
				w.p.routed[k] += r.count
				continue
			}
			routed := min(r.count, w.p.routed[k])
			w.p.routed[k] -= routed
			if routed == r.count {
				continue
			}
			var all, rest Value
			all.add(&r.packed, 1)
			take(&rest, &all, r.count-routed, 0.5)
			unrouted := *s
			unrouted.Labels, unrouted.Signal = labels.FromStrings(nameLabel, Alias(s.name())), tally.Responses
			s = w.db.internLocked(&unrouted)
			w.touch(s, r.at)
			w.count(s, r.at, w.from, hidden, w.arena.pack(&rest))
		}
	}
}
