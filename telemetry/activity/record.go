package activity

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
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

// increase counts the requests between from and in.cur.t. If from is 0, they count only toward
// totals. known is the time of the point that they were subtracted from.
func (in *ingest) increase(st *stream, inc *increase, from, known int64) {
	if inc = in.uncounted(st.place, inc); inc == nil {
		return
	}
	st.count(inc.count)
	if from == 0 {
		in.observed.late = true
		in.self.gapRequests.Add(int(inc.count))
		return
	}
	in.book(st, inc, from, known)
}

// book is increase without the totals.
func (in *ingest) book(st *stream, inc *increase, from, known int64) {
	at := in.cur.t
	as := timing{from: from, at: at, spread: at-from > in.limit, fresh: known >= in.started.UnixNano()}
	as.late = as.spread || in.wall-at > in.limit || in.delivery.catchingUp(at, in.wall)
	in.observe(st.place, inc, as)
	if in.report(st.place, inc.count, as); st.place.signal > tally.Calls {
		return
	}
	if as.spread {
		in.self.gapRequests.Add(int(inc.count))
	} else {
		in.demands.add(in.sender, st.place, inc.count, from, at)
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
	from   int64 // Unix ns; 0 means unset
	at     int64
	late   bool // it goes to a lane
	spread bool // it spans exports that never came
	fresh  bool // the manager cannot have had it before its start
}

// same reports whether two increases can be recorded as one.
func (m timing) same(o timing) bool {
	return m.late == o.late && m.spread == o.spread && m.fresh == o.fresh && slotOf(m.at, fineStep) == slotOf(o.at, fineStep)
}

// record adds an increase to t's aggregates and roll-ups.
func (in *ingest) record(t *target, inc *increase, as timing) {
	in.recordInWindows(t, inc, as)
	for i, r := range t.rollups {
		if r.dropped {
			if r = in.rollups.rollupOf(r.id); r == nil {
				continue
			}
			r.fed, r.life, t.rollups[i] = max(r.fed, as.at), in.limit, r
		}
		in.addTo(r, inc, as)
	}
}

// addTo adds an increase to a roll-up, or to a lane of it.
func (in *ingest) addTo(r *rollup, inc *increase, as timing) {
	debtor := r
	if !as.fresh && r.id.kind == rollupFailedRequests {
		debtor = cmp.Or(in.rollups.get(r.id.debtor()), r)
	}
	switch {
	case debtor.owed == 0 || as.fresh:
	case r.flow != nil && !as.late && in.rollups.written == 0:
		// The store has the beginning of each node's increase, and not one node's whole.
		n := min(r.owed, inc.count)
		r.owed, r.repeated = r.owed-n, r.repeated+n
	default:
		rest := cumulativeOf(inc)
		if debtor.owed -= rest.take(debtor.owed); rest.count == 0 {
			return
		}
		// The store has the oldest part.
		as.from = as.at - int64(float64(as.at-as.from)*float64(rest.count)/float64(inc.count))
		inc = new(rest.since(&cumulative{}))
	}
	lag := max(in.sender.lag, usualLag)
	if as.late {
		in.rollups.addLate(r.id, inc, as, lag)
		return
	}
	r.add(inc)
	if r.flow != nil {
		from, to := shownAt(as.from, as.at, lag, in.rollups.written)
		r.flow.add(inc, from, to, r.id.every(), &in.space.dealer)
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
