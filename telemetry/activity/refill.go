package activity

import (
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// refiller turns the stored samples of one roll-up metric back into increases.
type refiller struct {
	a       *Aggregator
	kind    rollupKind
	until   int64 // Unix ns; later increases come from the streams
	weights exportWeights
	lanes   [numLanes]lane // of the checkpoint

	labels labels.Labels
	id     rollupID
	ok     bool // labels are of a series that we write
	last   *cumulative
	known  uint64 // its count at the checkpoint
	lastT  int64  // Unix ms
	booked []booked
}

// booked is the increase between two samples.
type booked struct {
	from, to int64 // Unix ns
	c        cumulative
}

// sample processes one stored sample. It is the callback of Rollups.Select.
func (f *refiller) sample(l labels.Labels, t int64, h *histogram.Histogram) bool {
	if !labels.Equal(l, f.labels) {
		f.finish()
		f.labels = l
		f.id, f.ok = rollupIDOf(f.kind, l)
	}
	if !f.ok {
		return true
	}
	c, ok := fromNative(h)
	if !ok {
		return true
	}
	at := t * 1e6
	if at <= f.until && f.id.late == 0 {
		f.known = c.count
	}
	if f.last != nil && at <= f.until && !f.kind.flows() {
		from := f.last
		if !c.covers(from) {
			from = &cumulative{} // a counter reset
		}
		if inc := c.since(from); inc.count > 0 {
			f.book(&inc, at)
		}
	}
	f.last, f.lastT = c, t
	return true
}

// recent reports whether a time is still kept by a tier other than the coarsest.
func (f *refiller) recent(at int64) bool {
	return f.until-at <= tiers[numTiers-2].keep*int64(time.Second)
}

// book keeps an increase for finish. Old increases of one coarse slot are merged.
func (f *refiller) book(inc *increase, at int64) {
	step := tiers[numTiers-1].step
	if n := len(f.booked); n == 0 || f.recent(at) || slotOf(f.booked[n-1].to, step) != slotOf(at, step) {
		f.booked = append(f.booked, booked{from: f.lastT * 1e6})
	}
	b := &f.booked[len(f.booked)-1]
	b.to = at
	b.c.add(inc)
}

// fillWindowsLocked records the booked increases at the times of their exports.
func (f *refiller) fillWindowsLocked() {
	a, ids, column := f.a, f.id.keys(), f.id.outcome
	if f.kind.counter() {
		column = incomplete
	}
	record := func(inc *increase, at int64) {
		for _, id := range ids {
			if k := a.keyOf(id); k != nil {
				k.record(column, inc, at, a.started.Unix(), &a.in.space)
				k.touch(at)
			}
		}
	}
	s := a.senders[f.id.node]
	for _, b := range f.booked {
		inc := b.c.since(&cumulative{})
		switch {
		case f.recent(b.to) && f.kind == rollupEndpoint:
			f.weights.split(f.id.group, &inc, b.to, record)
		case f.recent(b.to) && s != nil:
			at := s.exportBefore(b.from, b.to)
			record(&inc, at)
			if f.kind == rollupNode && s.isGateway() {
				f.weights.add(f.id.group, b.to, at, inc.count)
			}
		default:
			record(&inc, b.to)
		}
	}
	a.in.space.sealOpened(a.started.Unix())
}

// finish books the series that ended.
func (f *refiller) finish() {
	if f.last == nil {
		return
	}
	a := f.a
	a.mu.Lock()
	defer a.mu.Unlock()
	a.in.wall = max(a.in.wall, a.started.UnixNano())
	f.fillWindowsLocked()
	f.reconcileLocked()
	f.last, f.booked, f.known = nil, nil, 0
}

// reconcileLocked continues a series from its stored value. After a crash, that is ahead of the
// checkpoint. The streams report the difference again, so the series owes it.
func (f *refiller) reconcileLocked() {
	rs := &f.a.rollups
	r := rs.get(f.id)
	if r != nil && r.wrote != 0 {
		f.known = r.cum.count
	} else if f.endedBefore() { // it has left memory, and begins at zero if it returns
		return
	} else if r = rs.rollupOf(f.id); r == nil {
		return
	}
	if f.lastT > r.wrote {
		r.wrote, r.ended = f.lastT, false
		r.fed = max(r.fed, f.lastT*1e6)
		r.life = max(r.life, minLimit)
	}
	r.cum.coarsen(f.last.coarser) // what is in the store cannot get finer: PromQL would see a reset
	f.known = max(f.known, r.cum.count)
	more := r.cum.since(f.last)
	r.cum.set(f.last)
	r.cum.add(&more)
	if r.dirty = r.cum.count > f.last.count; r.flow != nil {
		r.flow.resume(&r.cum, f.last, stampSlot(f.lastT))
		r.dirty = false
	}
	r.last = f.last.native(f.last)
	if f.id.late != 0 {
		l := &rs.lanes[f.id.late-1]
		l.written = max(l.written, stampSlot(f.lastT))
	}
	if f.a.restored != 0 && r.cum.count > f.known {
		if debtor := rs.rollupOf(f.id.debtor()); debtor != nil {
			debtor.owed += r.cum.count - f.known
		}
	}
}

// debtor returns the roll-up that owes for id. Requests that are reported again may go to
// another lane, and be blamed on another backend.
func (id rollupID) debtor() rollupID {
	if id.late = 0; id.kind == rollupFailedRequests {
		id.address, id.port = "", 0
	}
	return id
}

// endedBefore reports whether the series had its last sample before the checkpoint.
func (f *refiller) endedBefore() bool {
	if f.id.late != 0 {
		return stampSlot(f.lastT) <= f.lanes[f.id.late-1].written
	}
	return f.lastT*1e6 < f.a.restored-int64(rollupStep)-keepAlive*1e6
}

// keys returns the aggregates that a roll-up series feeds at a refill. Smoothed series
// feed none, because they do not show which requests came before the checkpoint.
func (id rollupID) keys() []keyID {
	if id.kind.counter() && !id.incomplete() {
		return nil
	}
	switch id.kind {
	case rollupNode, rollupNodeIrregular:
		return []keyID{{kind: kindNode, node: id.node}}
	case rollupEndpoint, rollupEndpointIrregular:
		keys := []keyID{{kind: kindGroup, group: id.group}, {kind: kindEndpoint, group: id.group, method: id.method, route: id.route}}
		if !dialect.IsProxy(id.group) {
			keys = append(keys, keyID{kind: kindCluster})
		}
		if id.managed {
			keys = append(keys, keyID{kind: kindRevision, group: id.group, revision: id.revision})
		}
		return keys
	case rollupNodeBackend:
		backend := binnacle.MakeBackendID(id.address, id.port)
		return []keyID{{kind: kindBackend, backend: backend}, {kind: kindNodeBackend, node: id.node, backend: backend}}
	}
	return nil
}
