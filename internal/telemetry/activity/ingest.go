package activity

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// ingest adds the increases of the store to the aggregates. The mutex of the tables guards it.
type ingest struct {
	*tables
	writer *writer            // nil unless roll-ups are written
	places map[placeID]*place // a cache

	wall int64 // now, Unix ns
	export
	observed observed

	// These are for the keys of export.shared.
	sharedHasOtherBuckets bool
	sharedRequests        uint64
	sharedSlots           slots

	// The rest is scratch memory.
	inc     increase
	latency dense
	slot    slots
}

// A destination says what increases are added to.
type destination struct{ totals, windows bool }

// export describes the increases that are being added.
type export struct {
	origin binnacle.Origin
	sender *sender
	timing
	gateway bool   // it has the requests or calls of one
	shared  []*key // the keys that all its requests have, once they are known
}

// timing says when some requests were, in Unix ns.
type timing struct {
	from, at  int64
	lateAfter int64 // see rowstore.Update
	late      bool  // they have arrived late
	spread    bool  // they span exports that never came
}

func (in *ingest) begin(x *rowstore.Update, s *sender) {
	at := min(x.Time*1e6, in.wall)
	as := timing{from: min(x.From*1e6, at-1), at: at, lateAfter: x.LateAfter * 1e6}
	as.spread = at-as.from > as.lateAfter
	as.late = as.spread || x.InBacklog
	in.export = export{binnacle.Origin{Managed: x.Managed, Node: x.Node, Group: x.Group, Revision: x.Revision}, s, as, false, in.shared[:0]}
}

// Count implements rowstore.Follower.
func (in *ingest) Count(x *rowstore.Update) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.wall = in.now().UnixNano()
	in.self.addPoints(x.Points)
	s := in.senderOf(x.Node, x.Managed)
	in.begin(x, s)
	// The totals of an older version have what its senders had served.
	if x.Start*1e6 >= in.upgraded {
		in.addAll(x.Undated, destination{totals: true}, func(_ *place, inc *increase) { in.self.gapRequests.Add(int(inc.count)) })
	}
	for attrSet := range x.AttrSets {
		in.touch(in.placeOf(attrSet))
	}
	// The windows get the requests in the very steps in which the store has them.
	in.addAll(x.List, destination{totals: in.at > s.totaled, windows: len(x.Shares) == 0}, in.passOn)
	in.addAll(x.Shares, destination{windows: true}, nil)
	began := in.from
	_, isKnown := in.began[scope{kindNode, string(x.Node)}]
	if x.Start != 0 && len(x.Undated) == 0 && s.newest == 0 && !isKnown { // It had no requests before these.
		began = min(began, x.Start*1e6)
	}
	in.noteBeginning(in.origin, in.gateway, began)
	in.writer.feed(&in.export)
	if in.gateway || s.managed || s.parts != nil {
		in.publish(x)
	}
	in.observed.reset()
	s.newest = max(s.newest, in.at)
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
	in.begin(x, in.senderOf(x.Node, x.Managed))
	in.addAll(x.List, destination{totals: true}, nil)
	in.noteBeginning(in.origin, in.gateway, in.from)
	s := in.sender
	if at := time.UnixMilli(x.Time).UTC(); at.After(s.LastSeen) {
		s.Gateway, s.Group, s.LastSeen, s.Service = in.gateway, x.Group, at, cmp.Or(s.Service, x.Labels.Get(binnacle.LabelJob))
	}
}

// recall adds increases from before the start to the windows.
func (in *ingest) recall(x *rowstore.Update) {
	in.begin(x, cmp.Or(in.senders[x.Node], forgotten))
	in.addAll(x.List, destination{windows: true}, func(p *place, inc *increase) { in.writer.recall(&in.export, p, inc) })
	in.noteBeginning(in.origin, in.gateway, in.from)
}

// forgotten stands for a node that has no aggregates of its own any more.
var forgotten = new(sender)

// addAll adds some increases of an export to their aggregates. It calls f with each, unless f is nil.
func (in *ingest) addAll(list []rowstore.Increase, to destination, f func(*place, *increase)) {
	for i := range list {
		p := in.placeOf(list[i].AttrSet)
		p.convert(&list[i], &in.inc)
		in.add(p, &in.inc, list[i].StepEnd()*1e6, to)
		if f != nil {
			f(p, &in.inc)
		}
	}
	// The node, its group, its revision and the cluster get the sum of all requests.
	in.sharedSlots = append(in.sharedSlots[:0], in.compactor.compact(in.sharedSlots)...)
	in.record(in.shared, to, in.sharedRequests, in.sharedSlots, in.sharedHasOtherBuckets)
	in.sharedHasOtherBuckets = false
	in.sharedRequests = 0
	in.sharedSlots = in.sharedSlots[:0]
}

// add adds an increase to the aggregates of its place, and keeps it for those that the export's requests share.
func (in *ingest) add(p *place, inc *increase, stepEnd int64, to destination) {
	column, requests := p.Key.Outcome, inc.count
	switch {
	case p.incomplete(): // Its requests also count under their outcome.
		column, requests = incomplete, 0
	case p.explains():
		return
	}
	var one slots
	if to.windows {
		one = in.slotOf(inc, column, stepEnd)
	}
	own := in.touch(p)
	hasOtherBuckets := len(inc.buckets) > 0 && (p.bounds == nil || !p.bounds.isKrakenD)
	in.record(own[:], to, requests, one, hasOtherBuckets)
	if p.Signal != tally.Calls {
		in.sharedHasOtherBuckets = in.sharedHasOtherBuckets || hasOtherBuckets
		in.sharedRequests += requests
		in.sharedSlots = append(in.sharedSlots, one...)
	}
}

// slotOf returns an increase as one slot, which is valid until the next call.
func (in *ingest) slotOf(inc *increase, column binnacle.Outcome, stepEnd int64) slots {
	in.latency.reset()
	in.latency.addIncrease(inc)
	in.slot = appendSlot(in.slot[:0], stepEnd-storeStep, column, inc.count, &in.latency)
	return in.slot
}

// record adds requests and their slots to the keys that are not nil.
func (in *ingest) record(keys []*key, to destination, requests uint64, more slots, hasOtherBuckets bool) {
	for _, k := range keys {
		if k == nil {
			continue
		}
		k.hasOtherBuckets = k.hasOtherBuckets || hasOtherBuckets
		if to.totals {
			k.total += requests
		}
		if len(more) > 0 {
			k.version++
			if k.slots.add(more, &in.compactor) {
				k.compactions++
			}
		}
	}
}
