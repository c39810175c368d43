package activity

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// markFed records that a stream's targets received a point, even one without an increase.
func (in *ingest) markFed(st *stream) {
	at := in.cur.t
	for _, t := range [...]*target{st.target, st.shared} {
		if t == nil || t.fed == at && t.fedBy == in.process {
			continue
		}
		t.fed, t.fedBy = at, in.process
		for _, k := range t.keys {
			k.touch(at)
		}
		for _, r := range t.rollups {
			r.fed, r.life = max(r.fed, at), in.limit
		}
	}
}

// increase records the requests between from and in.cur.t. After a gap, they count
// only toward totals.
func (in *ingest) increase(st *stream, inc *increase, from int64) {
	if in.cur.t-from > in.limit || from == 0 {
		in.self.gapRequests.Add(int(inc.count))
		st.target.count(inc.count)
		if st.shared != nil {
			st.shared.count(inc.count)
		}
		return
	}
	in.demands.add(in.sender, st.place, inc.count, from, in.cur.t)
	as := timing{
		from: from,
		at:   in.cur.t,
		// Windows can file a late increase under its own time, but a roll-up counter
		// cannot.
		late:  in.wall-in.cur.t > in.limit,
		fresh: from >= in.started.UnixNano(),
	}
	if as.late {
		in.self.late.Add(int(inc.count))
	}
	in.record(st.target, inc, as)
	if st.shared == nil {
		return
	}
	if in.timing.from != 0 && !in.timing.same(as) {
		in.flush()
	}
	if in.timing.from == 0 {
		in.timing = as
	}
	in.timing.at, in.timing.from = max(in.timing.at, as.at), min(in.timing.from, from)
	if st.shared.pending == nil {
		st.shared.pending = in.newPending()
		in.pending = append(in.pending, st.shared)
	}
	st.shared.pending.add(inc)
}

// timing is the timing of an increase, which decides where it is recorded.
type timing struct {
	from  int64 // Unix ns; 0 means unset
	at    int64
	late  bool // too old for the roll-ups
	fresh bool // all of it happened since the manager's start
}

// same reports whether two increases can be recorded as one.
func (m timing) same(o timing) bool {
	return m.late == o.late && m.fresh == o.fresh && slotOf(m.at, fineStep) == slotOf(o.at, fineStep)
}

// record adds an increase to t's aggregates and roll-ups.
func (in *ingest) record(t *target, inc *increase, as timing) {
	t.count(inc.count)
	in.recordInWindows(t, inc, as)
	if as.late {
		return
	}
	from, to := shownAt(as.from, as.at, max(in.sender.lag, usualLag), in.rollups.written)
	for _, r := range t.rollups {
		r.add(inc, as.fresh, in.rollups.settling)
		if r.flow != nil {
			r.flow.add(inc, from, to, r.id.kind.every(), &in.space.dealer)
		}
	}
}

// flush records the pending sums of shared targets. So cluster, group and node get
// one increase per outcome, instead of sixty per export.
func (in *ingest) flush() {
	now := in.wall / int64(time.Second)
	in.cluster.reset()
	cluster := false
	for _, t := range in.pending {
		inc := t.pending.drain(in.buckets)
		in.buckets = inc.buckets[:0]
		in.record(t, &inc, in.timing)
		if t.cluster {
			cluster = true
			in.cluster.add(t.outcome, &inc)
		}
		in.spare, t.pending = append(in.spare, t.pending), nil
	}
	if cluster {
		in.chart.record(&in.cluster, in.timing.from, in.timing.at, now)
	}
	in.pending, in.timing = in.pending[:0], timing{}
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

func (in *ingest) newPending() *pending {
	if n := len(in.spare); n > 0 {
		p := in.spare[n-1]
		in.spare = in.spare[:n-1]
		return p
	}
	p := &pending{}
	p.h.reset()
	return p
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
