package rowstore

import (
	"cmp"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// unrouted finds the part of tally.AllResponses that no route has. A request can reach the two histograms in
// different exports, or in different parts of one, so the balances are carried over.
type unrouted struct {
	balances map[tally.Key]*balance // by method and status
	// from is when the requests that wait began, and due when they stop waiting. Both are 0 if none waits.
	from, due int64
}

// A balance has the requests that only one of the two histograms has had so far.
type balance struct {
	routed  uint64
	all     traffic.Value
	attrSet *AttrSet // of all
}

// partPatience is how long the rest of a split export may take. A Collector retries for that long.
const partPatience = 5 * traffic.Minute

func (u *unrouted) isOverdue(now int64) bool { return u.due != 0 && now >= u.due }

func (u *unrouted) balanceOf(s *AttrSet) *balance {
	k := tally.Key{Method: s.Key.Method, Status: s.Key.Status}
	if u.balances == nil {
		u.balances = map[tally.Key]*balance{}
	}
	if u.balances[k] == nil {
		u.balances[k] = new(balance)
	}
	return u.balances[k]
}

// countUnrouted adds the new increases to the balances. It counts what is left of them once the routes of
// the export have arrived.
func (w *Writer) countUnrouted() {
	if w.Managed || w.Service {
		return
	}
	u := &w.p.unrouted
	for _, r := range w.rows[w.settled:] {
		s := w.db.attrSets.byID[r.attrSet]
		switch {
		case s == nil || !r.flags.has(counted):
		case s.Signal == tally.Responses:
			u.balanceOf(s).routed += r.Count
		case s.Signal == tally.AllResponses:
			b := u.balanceOf(s)
			b.attrSet = s
			b.all.Add(&r.Packed, 1)
			u.from = cmp.Or(u.from, min(w.from, r.At))
		}
	}
	if u.from == 0 || w.awaitsRoutes() {
		return
	}
	for _, b := range u.balances {
		w.countBalance(b, u.from)
	}
	u.from = 0
	u.due = 0
}

// awaitsRoutes reports whether a further part of the newest export is to be expected, and sets until when.
// A sender reports all requests first, then those by route, and its calls last.
func (w *Writer) awaitsRoutes() bool {
	p := w.p
	routed := p.lastCounted(tally.Responses)
	called := p.lastCounted(tally.Calls)
	newest := p.Newest - increases.ExportSkew
	sendsNoCalls := called == 0 && p.HasInterval()
	now := time.Now().UnixMilli()
	if (routed >= newest && (called >= newest || sendsNoCalls)) || p.unrouted.isOverdue(now) {
		return false
	}
	patience := reorderPatience
	if min(routed, called) > w.Start {
		patience = partPatience
	}
	p.unrouted.due = cmp.Or(p.unrouted.due, now+patience)
	return true
}

func (w *Writer) countBalance(b *balance, from int64) {
	routed := min(b.all.Count, b.routed)
	b.routed -= routed
	if routed < b.all.Count {
		var rest traffic.Value
		const roundToNearest = 0.5
		increases.Take(&rest, &b.all, b.all.Count-routed, roundToNearest)
		unrouted := *b.attrSet
		unrouted.Labels = labels.FromStrings(NameLabel, Alias(b.attrSet.Name()))
		unrouted.Signal = tally.Responses
		s := w.db.internLocked(&unrouted)
		w.touch(s, w.Time)
		w.count(s, w.Time, from, hidden, w.arena.Pack(&rest))
	}
	b.all.Reset()
}
