package activity

import (
	"cmp"
	"iter"
	"maps"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// A writer writes the roll-ups as series, for a store that cannot compute them. The mutex of the
// tables guards it. A nil writer does nothing. Its times are in Unix ms.
//
// A plain roll-up rises at the tick after an export. An even one rises as the requests came, once
// all gateways have reported them. A counter cannot rise before its newest sample, so late requests
// are held until their spools have been delivered, and then go to further series with the label late.
type writer struct {
	*tables
	to      Rollups
	series  map[rollupID]*series
	feeds   map[views.SenderKey]*int64 // until when the series of some senders go on
	bakes   map[binnacle.Group]bool
	ticked  int64
	flushed bool // the last tick was that of a stop
	// transit is how long a plain roll-up waits for an export to reach the other managers. A new leader
	// would repeat or miss an export that it has shown at another tick than the old one.
	transit int64

	held         map[rollupID]parts
	heldParts    int
	heldSince    map[binnacle.Group]int64 // the oldest time that is not written
	lastHeld     int64
	awaitsSpools bool // as the store said before this tick

	evenPairs int
	hasPairs  map[binnacle.NodeID]bool // whether a node's pairs have even roll-ups

	due []RollupSample // stays until it is stored
}

const (
	tickMillis, stepMillis = refreshSeconds * 1000, int64(rollupStep / time.Millisecond)
	// maxEvenPairs bounds the series of node_backend_even. Charts draw other pairs from the plain roll-up.
	maxEvenPairs = 2000
	// rollupsPerKey bounds the series by MaxKeys: outcomes times revisions.
	rollupsPerKey = 8
	// maxHeld bounds the held parts, which take about 300 bytes each, and maxDue the samples of one tick.
	maxHeld, maxDue = 100_000, 200_000
	// backlogPause is the longest usual pause between two exports of a spool.
	backlogPause = 3000
	// maxLate is the highest value of the label late.
	maxLate = 8
	// lateWindow is how far back stores take samples, with a margin.
	lateWindow = int64((5*time.Hour + 30*time.Minute) / time.Millisecond)
)

func newWriter(t *tables, to Rollups) *writer {
	return &writer{
		tables: t, to: to, series: map[rollupID]*series{}, feeds: map[views.SenderKey]*int64{}, bakes: map[binnacle.Group]bool{},
		held: map[rollupID]parts{}, heldSince: map[binnacle.Group]int64{}, hasPairs: map[binnacle.NodeID]bool{},
	}
}

// transitTo returns the writer's transit for a store.
func transitTo(store Rollups) int64 {
	if s, ok := store.(interface{ IsShared() bool }); ok && s.IsShared() {
		return tickMillis
	}
	return 0
}

// resume goes on from the last tick before the start.
func (w *writer) resume(flushed bool) {
	if w != nil {
		w.ticked = w.restored / 1e6 / tickMillis * tickMillis
		w.flushed = flushed
	}
}

// feed keeps the series of an export's sender going.
func (w *writer) feed(x *export) {
	if w == nil {
		return
	}
	for _, kd := range []rollupKind{rollupGroup, rollupNode, rollupNodeEven} {
		if until := w.feeds[kd.def().SenderKey(x.origin)]; until != nil && (x.gateway || kd != rollupGroup) {
			*until = max(*until, (x.at+x.lateAfter)/1e6)
		}
	}
}

// add adds a new increase to its roll-ups.
func (w *writer) add(x *export, p *place, inc *increase) {
	if w == nil {
		return
	}
	for id := range w.idsOf(x.origin, p) {
		from, to := x.shownIn(id.kind, w.transit)
		if behind := max(w.ticked-from, 0); x.late || id.kind.def().IsEven() && behind > stepMillis {
			w.hold(id, from, to, inc)
		} else if s := w.seriesOf(id); s != nil {
			s.parts.add(from+behind, to+behind).add(inc)
		}
	}
}

// recall adds what the ticks before the start have left of an increase.
func (w *writer) recall(x *export, p *place, inc *increase) {
	if w == nil || x.spread || x.at/1e6 < w.ticked-increases.MaxInterval {
		return
	}
	for id := range w.idsOf(x.origin, p) {
		every := id.every()
		written := w.ticked / every * every
		if from, to := x.shownIn(id.kind, w.transit); to > written && (id.kind.def().IsEven() || !w.flushed) {
			rest := part{from, to, *cumulativeOf(inc)}
			rest.moveTo(new(cumulative), written)
			if s := w.seriesOf(id); s != nil {
				s.parts.add(rest.from, to).addCumulative(&rest.cumulative)
			}
		}
	}
}

// shownIn returns when a roll-up rises by some requests. The times are rounded, so that those of many nodes are one part.
func (as timing) shownIn(kd rollupKind, transit int64) (from, to int64) {
	const grain = 250
	from, to = as.from/1e6/grain*grain, as.at/1e6/grain*grain
	if kd.def().IsEven() {
		lag := stepMillis + 1000 // an interval, and the time in transit
		if !as.spread {
			lag += max(to-from-1000, 0) / stepMillis * stepMillis
		}
		return min(from, to-grain) + lag, to + lag
	}
	if as.spread {
		return from, to
	}
	from = (as.at/1e6 + transit - 1) / tickMillis * tickMillis
	return from, from + tickMillis
}

// idsOf yields the series to which the requests or calls of a sender at p add.
func (w *writer) idsOf(o binnacle.Origin, p *place) iter.Seq[rollupID] {
	return func(yield func(rollupID) bool) {
		for kd := range numRollups {
			if !kd.def().Counts(&p.Meaning) {
				continue
			}
			if _, known := w.hasPairs[o.Node]; kd == rollupNodeBackendEven && !known {
				w.hasPairs[o.Node] = w.evenPairs < maxEvenPairs
			}
			if (kd != rollupNodeBackendEven || w.hasPairs[o.Node]) && !yield(kd.idOf(o, &p.Key)) {
				return
			}
		}
	}
}

// seriesOf finds or makes a series. It returns nil if there are too many.
func (w *writer) seriesOf(id rollupID) *series {
	if s := w.series[id]; s != nil {
		return s
	}
	if len(w.series) >= rollupsPerKey*w.o.MaxKeys {
		w.self.overKeys.Inc()
		return nil
	}
	s := &series{RollupSeries: RollupSeries{Labels: id.labels(), Counter: id.kind.def().IsCounter()}, fed: new(int64)}
	w.series[id] = s
	if id.kind == rollupNodeBackendEven {
		w.evenPairs++
	}
	if !s.Counter && id.late == 0 {
		sender := id.SenderKey
		s.fed = cmp.Or(w.feeds[sender], s.fed)
		w.feeds[sender] = s.fed
	}
	return s
}

func (w *writer) hold(id rollupID, from, to int64, inc *increase) {
	w.lastHeld = w.now().UnixMilli()
	rest := part{from, to, *cumulativeOf(inc)}
	rest.moveTo(new(cumulative), w.lastHeld-lateWindow)
	if rest.count == 0 {
		return
	}
	all := w.held[id]
	w.heldParts -= len(all)
	all.add(rest.from, to).addCumulative(&rest.cumulative)
	w.held[id], w.heldParts = all, w.heldParts+len(all)
	w.heldSince[id.Group] = min(cmp.Or(w.heldSince[id.Group], from), from-stepMillis)
}

// release gives the held parts to the first late series that has not passed them.
func (w *writer) release(now int64) {
	for id, all := range w.held {
		var s *series
		for id.late = 1; id.late <= maxLate; id.late++ {
			if s = w.seriesOf(id); s == nil || s.passed < all[0].to {
				break
			}
		}
		for i := 0; s != nil && i < len(all); i++ {
			s.parts.add(all[i].from, all[i].to).addCumulative(&all[i].cumulative)
			s.released = now
		}
	}
	clear(w.held)
	w.heldParts = 0
}

// collect fills w.due with the samples up to a tick. The last tick adds all that the plain roll-ups have.
func (w *writer) collect(at int64, last bool) {
	if len(w.due) > 0 && !last {
		return
	}
	if last || w.heldParts > maxHeld || at-w.lastHeld > backlogPause && !w.awaitsSpools {
		w.release(at)
	}
	w.ticked, w.flushed = max(w.ticked, at), last
	for id, s := range w.series {
		switch {
		case id.late != 0 && len(w.due) > maxDue && !last:
		case id.late != 0:
			w.due = s.advance(w.due, id, id.every(), min(at, s.lateEnd(at)))
		case w.bakes[id.Group] && !id.kind.def().IsEven():
			w.due = s.advance(w.due, id, tickMillis, at)
		default:
			w.due = s.advance(w.due, id, id.every(), at)
		}
		if last && !id.kind.def().IsEven() {
			w.due = s.flush(w.due, at)
		}
		if s.expired(at) {
			delete(w.series, id)
			if id.kind == rollupNodeBackendEven {
				w.evenPairs--
			}
		}
	}
	if len(w.held) == 0 && len(w.due) <= maxDue {
		clear(w.heldSince)
	}
}

// sweep forgets what no series needs.
func (w *writer) sweep(now time.Time) {
	if w == nil {
		return
	}
	used := map[*int64]bool{}
	for _, s := range w.series {
		used[s.fed] = true
	}
	maps.DeleteFunc(w.feeds, func(_ views.SenderKey, until *int64) bool { return !used[until] })
	maps.DeleteFunc(w.hasPairs, func(id binnacle.NodeID, _ bool) bool { return w.senders[id] == nil })
}
