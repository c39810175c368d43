package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// add adds an increase to the aggregates of its place. Those that the export's requests share get
// one sum for each outcome, from flush.
func (in *ingest) add(p *place, inc *increase) {
	if p.explains() && !p.incomplete() {
		return
	}
	switch keys := in.touch(p); {
	case p.incomplete():
		in.record(keys[:], incomplete, inc)
		in.record(in.shared, incomplete, inc)
	case p.Signal == tally.Calls:
		in.record(keys[:], p.Key.Outcome, inc)
	default:
		in.record(keys[:], p.Key.Outcome, inc)
		in.sums[p.Key.Outcome].add(inc)
	}
}

func (in *ingest) flush() {
	in.cluster.reset()
	for o := range binnacle.NumOutcomes {
		if sum := &in.sums[o]; sum.inc.count > 0 {
			in.inc = sum.drain(in.inc.buckets)
			in.record(in.shared, o, &in.inc)
			in.cluster.add(o, &in.inc)
		}
	}
	in.space.sealOpened(in.wall / second)
}

// maxShares bounds those of an increase that spans an outage.
const maxShares = 150

// record adds an increase to a column of the keys that are not nil. A window counts an export's
// requests at its time, so a minute holds six exports of each node. An increase that spans several
// is divided among them.
func (in *ingest) record(keys []*key, column binnacle.Outcome, inc *increase) {
	span, shares := in.at-in.from, int64(1)
	if in.spread {
		shares = min(span/int64(rollupStep), maxShares)
	} else if in.sender != nil && in.sender.interval() > 0 {
		interval := max(in.sender.interval(), int64(rollupStep))
		shares = (span + interval/2) / interval
	}
	if shares <= 1 {
		in.recordAt(keys, column, inc, in.at)
		return
	}
	rest := part{in.from, in.at, *cumulativeOf(inc)}
	for i := shares - 1; i >= 0; i-- {
		var share cumulative
		rest.moveTo(&share, in.at-span/shares*i)
		if share.count > 0 {
			in.recordAt(keys, column, new(share.since(&cumulative{})), rest.from)
		}
	}
}

func (in *ingest) recordAt(keys []*key, column binnacle.Outcome, inc *increase, at int64) {
	for _, k := range keys {
		if k != nil && in.totals && column != incomplete {
			k.total += inc.count
		}
		if k != nil && in.windows {
			k.record(column, inc, at, in.wall/second, &in.space)
		}
	}
}

// outcomeSums sums increases of all outcomes.
type outcomeSums struct {
	n [binnacle.NumOutcomes]uint64
	h dense
}

func (b *outcomeSums) reset() {
	b.n = [binnacle.NumOutcomes]uint64{}
	b.h.reset()
}

// add adds an increase of one outcome. Rate-limited requests do not count toward
// latency, because they never reach the service.
func (b *outcomeSums) add(o binnacle.Outcome, inc *increase) {
	b.n[o] += inc.count
	if o != binnacle.Limited {
		b.h.addIncrease(inc)
	}
}

// pending sums increases of one outcome.
type pending struct {
	inc increase // without its buckets
	h   dense
}

func (p *pending) add(inc *increase) {
	p.inc.count += inc.count
	p.inc.sum += inc.sum
	p.inc.coarser = max(p.inc.coarser, inc.coarser)
	p.h.addIncrease(inc)
}

// drain returns the sum and empties p. The result's buckets use mem.
func (p *pending) drain(mem []bucket) increase {
	inc := p.inc
	inc.zero = p.h.zero
	inc.buckets = p.h.list(mem[:0])
	p.inc = increase{}
	p.h.reset()
	return inc
}
