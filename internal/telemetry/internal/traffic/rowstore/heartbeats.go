package rowstore

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// heartbeats reads the exports of some groups for their coverage. A block has the processes of all groups, so each
// range is read once, and kept for the others.
type heartbeats struct {
	// counters has one for each metric that can be part of every export.
	counters []*Counter[binnacle.Group]
	counts   map[rangeOfGroup]map[uint32]beats
	exports  map[rangeOfGroup]map[uint32][]int64
	// hasCounts and hasExports have the ranges that have been read.
	hasCounts, hasExports map[[2]int64]bool
}

type rangeOfGroup struct {
	from, to int64
	group    binnacle.Group
}

// beats are the heartbeats of one process in a period.
type beats struct{ count, newest int64 }

func newHeartbeats(r *Reader, groups []binnacle.Group, from, to int64) *heartbeats {
	h := &heartbeats{
		counts: map[rangeOfGroup]map[uint32]beats{}, exports: map[rangeOfGroup]map[uint32][]int64{},
		hasCounts: map[[2]int64]bool{}, hasExports: map[[2]int64]bool{},
	}
	names := slices.Concat([]string{tally.EveryExport}, r.bySignal[tally.Responses], r.bySignal[tally.AllResponses])
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c := NewCounter(r, from, to+increases.MaxInterval, Grouping[binnacle.Group]{
			Names: []string{name}, Nodes: true,
			Sender:     func(from *Sender) bool { return from.Node != "" && slices.Contains(groups, from.Group) },
			SenderKey:  func(from *Sender, _ binnacle.Revision) (binnacle.Group, bool) { return from.Group, true },
			AttrSetKey: func(*AttrSet) (binnacle.Group, bool) { return "", true },
		})
		if len(c.selections) > 0 {
			h.counters = append(h.counters, c)
		}
	}
	return h
}

// count returns the heartbeats of a range by process. The caller must not change them.
func (h *heartbeats) count(of rangeOfGroup) (map[uint32]beats, error) {
	if h.hasCounts[[2]int64{of.from, of.to}] {
		return h.counts[of], nil
	}
	h.hasCounts[[2]int64{of.from, of.to}] = true
	for _, c := range h.counters {
		ofMetric := map[uint32]beats{}
		err := c.EachRow(of.from, of.to, func(_ int32, r *Row) {
			if r.IsHeartbeat() {
				b := ofMetric[r.process]
				ofMetric[r.process] = beats{b.count + int64(r.Count), max(b.newest, r.At)}
			}
		})
		if err != nil {
			return nil, err
		}
		for id, b := range ofMetric {
			all := byProcess(h.counts, rangeOfGroup{of.from, of.to, c.senders[id].Group})
			if b.count > all[id].count {
				all[id] = b
			}
		}
	}
	return h.counts[of], nil
}

// times returns the ends of the steps in which each process has exported within a range, in no order.
func (h *heartbeats) times(of rangeOfGroup) (map[uint32][]int64, error) {
	if h.hasExports[[2]int64{of.from, of.to}] {
		return h.exports[of], nil
	}
	h.hasExports[[2]int64{of.from, of.to}] = true
	for _, c := range h.counters {
		err := c.each(minutes, of.from, of.to, func(sender int32, r *Row) {
			if r.IsHeartbeat() {
				all := byProcess(h.exports, rangeOfGroup{of.from, of.to, c.Key(sender)})
				all[r.process] = append(all[r.process], traffic.StartOf(r.At, traffic.Step)+traffic.Step)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return h.exports[of], nil
}

// byProcess finds or adds an entry.
func byProcess[V any](all map[rangeOfGroup]map[uint32]V, of rangeOfGroup) map[uint32]V {
	if all[of] == nil {
		all[of] = map[uint32]V{}
	}
	return all[of]
}
