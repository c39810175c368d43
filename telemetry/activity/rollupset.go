package activity

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// rollupSet holds the roll-up series, and decides which of their samples are due. The
// mutex of the tables guards it.
type rollupSet struct {
	*tables
	byID      map[rollupID]*rollup
	flows     []*rollup // those that are written evenly
	written   int64     // up to when they are, Unix ns; 0 is nothing in this life
	evenPairs int       // pairs that count against maxEvenPairs
	bakes     map[binnacle.Group]bool
	forgotten map[binnacle.NodeID]bool // nodes whose roll-ups go once they have ended
	holding   watermarker              // set while charts are held, see holdCharts
	settling  bool                     // the store has not been read yet
}

func newRollupSet(t *tables) rollupSet {
	return rollupSet{
		tables:    t,
		byID:      map[rollupID]*rollup{},
		bakes:     map[binnacle.Group]bool{},
		forgotten: map[binnacle.NodeID]bool{},
		settling:  t.o.Rollups != nil,
	}
}

// rollupsPerKey bounds the roll-up series by MaxKeys: outcomes times the
// revisions of a week.
const rollupsPerKey = 8

// rollupOf finds or makes a roll-up; nil when there are too many.
func (rs *rollupSet) rollupOf(id rollupID) *rollup {
	r := rs.byID[id]
	if r == nil {
		if len(rs.byID) >= rollupsPerKey*rs.o.MaxKeys {
			rs.self.overKeys.Inc()
			return nil
		}
		r = &rollup{id: id, series: &RollupSeries{Labels: id.labels()}}
		if id.kind.flows() {
			r.flow = &flow{}
			rs.flows = append(rs.flows, r)
		}
		rs.byID[id] = r
	}
	return r
}

// collectLocked returns the samples that are due at time at, each with its roll-up.
func (rs *rollupSet) collectLocked(at time.Time, what writes) (samples []RollupSample, of []*rollup) {
	if rs.o.Rollups == nil {
		return nil, nil
	}
	ms := at.UnixMilli()
	// An increase that begins at the checkpoint spans too much by now to count.
	over := at.UnixNano()-rs.restored > minLimit
	samples, of = rs.collectFlowsLocked(at, over)
	if !what.all && len(rs.bakes) == 0 {
		return samples, of
	}
	for _, r := range rs.byID {
		bake := rs.bakes[r.id.group]
		if r.flow != nil || !what.all && !bake {
			continue
		}
		step := rollupStep.Milliseconds()
		if bake {
			step = fineStep * 1000
		}
		r.settle(over)
		if r.id.kind == rollupNodeBackend && !r.dirty && !r.ended {
			s := rs.senders[r.id.node]
			r.withNode = ms%step != 0 || s != nil && s.revision != r.id.revision
		}
		n := len(samples)
		samples = r.next(ms-step, ms, what.news, samples)
		if len(samples) == n {
			continue
		}
		for range len(samples) - n {
			of = append(of, r)
		}
		r.sent()
	}
	return samples, of
}

// heardAfter is the time after a restart by which every node has exported again.
const heardAfter = 12 * time.Second

// collectFlowsLocked is collectLocked for the smoothed roll-ups.
func (rs *rollupSet) collectFlowsLocked(at time.Time, over bool) (samples []RollupSample, of []*rollup) {
	if rs.settling || rs.restored != 0 && at.Sub(rs.started) < heardAfter {
		return nil, nil // the backlog from the outage is still arriving
	}
	upTo := int32(at.Unix() / fineStep)
	for _, r := range rs.flows {
		r.settle(over)
		n := len(samples)
		samples = r.nextFlow(upTo, at.UnixNano()-r.fed <= r.life, samples)
		for range len(samples) - n {
			of = append(of, r)
		}
		r.sent()
	}
	rs.written = int64(upTo) * fineStep * int64(time.Second)
	return samples, of
}

// settled records that the stored values have been read.
func (rs *rollupSet) settled() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.settling = false
	for _, r := range rs.byID {
		if r.floor == nil {
			r.after = nil
		}
	}
}

// sweepLocked drops the series that were last fed before old, and reports whether there were any.
func (rs *rollupSet) sweepLocked(old int64) (dropped bool) {
	for id, r := range rs.byID {
		if r.fed < old && !r.dirty && r.floor == nil {
			delete(rs.byID, id)
			dropped = true
		}
	}
	rs.pruneFlows()
	return dropped
}

// pruneFlows removes the dropped series from flows.
func (rs *rollupSet) pruneFlows() {
	rs.flows = slices.DeleteFunc(rs.flows, func(r *rollup) bool { return rs.byID[r.id] != r })
}
