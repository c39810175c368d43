package activity

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/rowstore"
)

// ingest adds the increases of the store to the aggregates. The mutex of the tables guards it.
type ingest struct {
	*tables
	writer *writer            // nil unless roll-ups are written
	places map[placeID]*place // a cache

	wall int64 // now, Unix ns
	export
	observed observed

	space   space
	inc     increase
	sums    [binnacle.NumOutcomes]pending // of the export's requests, by outcome
	cluster outcomeSums
}

// export describes the increases that are being added.
type export struct {
	origin binnacle.Origin
	sender *sender
	timing
	// totals and windows say what they are added to.
	totals, windows bool
	gateway         bool   // it has the requests or calls of one
	shared          []*key // the keys that all its requests have, once they are known
}

// timing says when some requests were, in Unix ns.
type timing struct {
	from, at int64
	late     bool // they have arrived late
	spread   bool // they span exports that never came
}

func (in *ingest) begin(x *rowstore.Update, s *sender, totals, windows bool) {
	at, limit := min(x.Time*1e6, in.wall), s.limit()
	as := timing{from: min(x.From*1e6, at-1), at: at}
	as.spread = at-as.from > limit
	as.late = as.spread || in.wall-at > limit || in.deliveries[x.Node].catchingUp(at, in.wall)
	in.export = export{binnacle.Origin{Managed: x.Managed, Node: x.Node, Group: x.Group, Revision: x.Revision}, s, as, totals, windows, false, in.shared[:0]}
}

// Count implements rowstore.Follower.
func (in *ingest) Count(x *rowstore.Update) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.wall = in.now().UnixNano()
	in.self.addPoints(x.Points)
	s := in.senderOf(x.Node, x.Managed)
	// The totals of an older version have what its senders had served.
	in.begin(x, s, true, false)
	if x.Start*1e6 >= in.upgraded {
		in.addAll(x.Undated, func(_ *place, inc *increase) { in.self.gapRequests.Add(int(inc.count)) })
	}
	in.totals, in.windows = in.at > s.totaled, true
	for attrSet := range x.AttrSets {
		in.touch(in.placeOf(attrSet))
	}
	in.addAll(x.List, in.passOn)
	if in.gateway && !dialect.IsProxy(x.Group) {
		in.chart.record(&in.cluster, in.from, in.at, in.wall/second)
	}
	in.writer.feed(&in.export)
	since := cmp.Or(x.Previous*1e6, in.from)
	if in.gateway || s.managed {
		in.observed.FailedCalls = x.Suspects
		if x.Waits || len(x.Undated) > 0 || in.late && len(x.List) > 0 {
			since = 0
		}
		in.publish(in.origin, since, in.at, s.limit())
	}
	in.observed.reset()
	s.exported(x.Previous*1e6, in.at)
}

// passOn gives a new increase to those who need more than the aggregates.
func (in *ingest) passOn(p *place, inc *increase) {
	in.observe(p, inc)
	in.writer.add(&in.export, p, inc)
	if p.explains() {
		return
	}
	if in.spread {
		in.self.gapRequests.Add(int(inc.count))
	} else {
		in.demands.add(in.origin, p, inc.count, in.from, in.at)
	}
	if in.late {
		in.self.late.Add(int(inc.count))
	}
}

// recount adds increases that the saved totals lack.
func (in *ingest) recount(x *rowstore.Update) {
	in.begin(x, in.senderOf(x.Node, x.Managed), true, false)
	in.addAll(x.List, func(*place, *increase) {})
	s := in.sender
	if at := time.UnixMilli(x.Time).UTC(); at.After(s.LastSeen) {
		s.Gateway, s.Group, s.LastSeen, s.Service = in.gateway, x.Group, at, cmp.Or(s.Service, x.Labels.Get(binnacle.LabelJob))
	}
	if in.gateway {
		wall := in.wall
		in.wall = in.at
		in.deliver(in.origin, in.at, s.limit())
		in.wall = wall
	}
}

// recall adds increases from before the start to the windows.
func (in *ingest) recall(x *rowstore.Update) {
	in.begin(x, cmp.Or(in.senders[x.Node], forgotten), false, true)
	in.addAll(x.List, func(p *place, inc *increase) { in.writer.recall(&in.export, p, inc) })
}

// forgotten stands for a node that has no aggregates of its own any more.
var forgotten = new(sender)

// addAll adds the increases of an export to their aggregates, and calls f with each.
func (in *ingest) addAll(list []rowstore.Increase, f func(*place, *increase)) {
	for i := range list {
		p := in.placeOf(list[i].AttrSet)
		p.convert(&list[i], &in.inc)
		in.add(p, &in.inc)
		f(p, &in.inc)
	}
	in.flush()
}
