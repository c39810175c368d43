package activity

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
)

// rollupSet holds the roll-up series, and decides which of their samples are due. The
// mutex of the tables guards it.
type rollupSet struct {
	*tables
	rollupIndex
	written   int64 // up to when they are, Unix ns; 0 is nothing in this life
	evenPairs int   // pairs that count against maxEvenPairs
	bakes     map[binnacle.Group]bool
	forgotten map[binnacle.NodeID]bool // nodes whose roll-ups go once they have ended
	holding   watermarker              // set while charts are held, see holdCharts
	settling  bool                     // the store has not been read yet
	labels    labels.ScratchBuilder
}

func newRollupSet(t *tables) rollupSet {
	return rollupSet{
		tables:    t,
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
	r := rs.get(id)
	if r == nil {
		if rs.len() >= rollupsPerKey*rs.o.MaxKeys {
			rs.self.overKeys.Inc()
			return nil
		}
		r = &rollup{id: id, series: RollupSeries{Labels: id.labels(&rs.labels)}}
		if id.kind.flows() {
			r.flow = &flow{}
		}
		rs.add(r)
	}
	return r
}

// dueSamples are the samples of one tick, each with its roll-up.
type dueSamples struct {
	samples []RollupSample
	of      []*rollup
}

// extend takes samples, which continues d.samples with those of r.
func (d *dueSamples) extend(r *rollup, samples []RollupSample) {
	for d.samples = samples; len(d.of) < len(samples); {
		d.of = append(d.of, r)
	}
}

// collectLocked adds the samples that are due at time at to due.
func (rs *rollupSet) collectLocked(at time.Time, what writes, due *dueSamples) {
	if rs.o.Rollups == nil {
		return
	}
	ms := at.UnixMilli()
	// An increase that begins at the checkpoint spans too much by now to count.
	over := at.UnixNano()-rs.restored > minLimit
	rs.collectFlowsLocked(at, over, due)
	if !what.all && len(rs.bakes) == 0 {
		return
	}
	for _, r := range rs.plain {
		bake := rs.bakes[r.id.group]
		if !what.all && !bake {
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
		if samples := r.next(ms-step, ms, what.news, due.samples); len(samples) > len(due.samples) {
			due.extend(r, samples)
			r.sent()
		}
	}
}

// heardAfter is the time after a restart by which every node has exported again.
const heardAfter = 12 * time.Second

// collectFlowsLocked is collectLocked for the smoothed roll-ups.
func (rs *rollupSet) collectFlowsLocked(at time.Time, over bool, due *dueSamples) {
	if rs.settling || rs.restored != 0 && at.Sub(rs.started) < heardAfter {
		return // the backlog from the outage is still arriving
	}
	upTo := int32(at.Unix() / fineStep)
	for _, r := range rs.flows {
		r.settle(over)
		due.extend(r, r.nextFlow(upTo, at.UnixNano()-r.fed <= r.life, due.samples))
		r.sent()
	}
	rs.written = int64(upTo) * fineStep * int64(time.Second)
}

// settled records that the stored values have been read.
func (rs *rollupSet) settled() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.settling = false
	for r := range rs.all() {
		if r.floor == nil {
			r.after = nil
		}
	}
}

// sweepLocked drops the series that were last fed before old, and reports whether there were any.
func (rs *rollupSet) sweepLocked(old int64) (dropped bool) {
	return rs.drop(func(r *rollup) bool { return r.fed < old && !r.dirty && r.floor == nil })
}
