package rowstore

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// usualInterval is the longest time between the exports of a sender with the default interval of the
// SDKs, a minute, and half of that to spare.
const usualInterval = 90 * traffic.Second

// settle explains the failures among the new increases, and puts each increase into the steps of its
// interval. The interval of a node lies within one step, so its increases keep their rows.
//
// Most metrics of a stock gateway have no signal. Only long windows of PromQL count their rows, so
// after a usual interval their increases stay at the time of the export, like their samples.
func (w *Writer) settle() {
	w.explain()
	from := increases.SnapToStep(max(min(w.from, w.Time), w.earliestIncrease()))
	to := increases.SnapToStep(w.Time)
	lastStep := traffic.StartOf(w.Time, traffic.Step)
	end := len(w.rows)
	reasons := map[response][]Row{}
	for i := w.settled; i < end; i++ {
		r := &w.rows[i]
		isIncrease := r.flags.has(counted) && r.attrSet != heartbeatID
		inOneStep := from >= lastStep && traffic.StartOf(r.At, traffic.Step) == lastStep
		if !isIncrease || inOneStep {
			continue
		}
		s := w.db.attrSets.byID[r.attrSet]
		if s.Signal == tally.NoSignal && to-from <= usualInterval {
			continue
		}
		r.flags &^= counted
		if s.Signal == tally.ExplainedResponses {
			of := response{s.Key.Method, s.Key.Route, s.Key.Status}
			reasons[of] = append(reasons[of], r.Row)
		} else {
			w.spread(r.Row, min(from, to-1), to)
		}
	}
	for _, rows := range reasons {
		w.spreadTogether(rows, min(from, to-1), to)
	}
	if len(w.rows) > end {
		w.listShares()
	}
	w.endUpdate()
	w.settled = len(w.rows)
	w.from = math.MaxInt64
}

// spread adds a counted row for each share of r in (from, to].
func (w *Writer) spread(r Row, from, to int64) {
	s := w.db.attrSets.byID[r.attrSet]
	w.spreader.Spread(&r.Packed, from, to, ditherOf(s, to), func(at int64, share *traffic.Value) {
		w.rowAt(s, at, counted|r.flags&hidden, w.arena.Pack(share))
	})
}

// A response names the requests that some rows of reasons explain.
type response struct {
	method, route string
	status        int
}

// spreadTogether spreads the reasons of some responses as the buckets of one histogram. Their sum is then
// rounded as the responses are, so no step has more reasons than failures.
func (w *Writer) spreadTogether(rows []Row, from, to int64) {
	all := traffic.Value{Scale: traffic.CountScale}
	for _, r := range rows {
		all.Buckets = append(all.Buckets, r.Count)
		all.Count += r.Count
	}
	byID := w.db.attrSets.byID
	w.spreader.Spread(new(w.arena.Pack(&all)), from, to, ditherOf(byID[rows[0].attrSet], to), func(at int64, share *traffic.Value) {
		for i, n := range share.Buckets {
			if n > 0 {
				w.rowAt(byID[rows[int(share.Offset)+i].attrSet], at, counted, traffic.Packed{Count: n})
			}
		}
	})
}

// ditherOf returns a number from 0 up to 1 that varies by export and endpoint, so that no step is
// favored. It is the same for responses and their reasons, and on each manager.
func ditherOf(s *AttrSet, exported int64) float64 {
	const goldenRatio = 0x9e3779b9 // Its multiples are spread evenly over 32 bits.
	hash := xxhash.Sum64String(s.Key.Route) + uint64(exported/traffic.Second+int64(s.Key.Status))*goldenRatio
	return float64(uint32(hash)) / (1 << 32)
}

// listShares fills Update.Shares from the rows that settle has just put into their steps.
func (w *Writer) listShares() {
	u := w.update()
	for i := w.settled; i < len(w.rows); i++ {
		r := &w.rows[i]
		s := w.db.attrSets.byID[r.attrSet]
		if r.flags.has(counted) && s != nil && s.isFollowed() {
			u.Shares = append(u.Shares, Increase{s, r.At, r.Packed})
		}
	}
}
