package rowstore

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file keeps the times whose counts are known to be wrong, for as long as those counts.

// A loss is a time (from, to] that lacks requests. One without a node concerns all nodes of its group, and
// one with neither concerns all.
type loss struct {
	from, to int64
	cause    api.GapCause
	group    binnacle.Group
	node     binnacle.NodeID
}

// losses has the losses by their numbers.
type losses struct {
	all     map[uint32]loss
	next    uint32
	changed map[uint32]bool // since they were stored
	recent  uint32          // the one that was added to last
}

// maxLosses bounds the memory of the losses, and the time to add one. Beyond it the oldest two become one.
const maxLosses = 4096

// add adds l, or extends an equal loss that it touches.
func (ls *losses) add(l loss) {
	if l.from >= l.to {
		return
	}
	touches := func(other loss) bool {
		sameKind := other.cause == l.cause && other.group == l.group && other.node == l.node
		return sameKind && l.from <= other.to+increases.ExportSkew && other.from <= l.to+increases.ExportSkew
	}
	if !touches(ls.all[ls.recent]) { // All streams of an export add the same loss.
		ls.recent = ls.next
		for id, other := range ls.all {
			if touches(other) {
				ls.recent = id
			}
		}
	}
	if other, found := ls.all[ls.recent]; found {
		l = other.with(l)
	}
	ls.set(ls.recent, l)
	if len(ls.all) > maxLosses {
		ids := slices.SortedFunc(maps.Keys(ls.all), func(a, b uint32) int { return cmp.Compare(ls.all[a].to, ls.all[b].to) })
		ls.set(ids[0], ls.all[ids[0]].with(ls.all[ids[1]]))
		ls.remove(ids[1])
	}
}

func (ls *losses) remove(id uint32) {
	delete(ls.all, id)
	ls.changed[id] = true
}

// endAt shortens a loss, and removes it if nothing is left.
func (ls *losses) endAt(id uint32, at int64) {
	l := ls.all[id]
	if at-l.from <= increases.ExportSkew {
		ls.remove(id)
		return
	}
	l.to = at
	ls.set(id, l)
}

// with returns a loss that covers l and other.
func (l loss) with(other loss) loss {
	l.from = min(l.from, other.from)
	l.to = max(l.to, other.to)
	if l.cause != other.cause {
		l.cause = api.GapMissing
	}
	if l.node != other.node {
		l.node = ""
	}
	if l.group != other.group {
		l.group = ""
	}
	return l
}

func (ls *losses) set(id uint32, l loss) {
	if ls.all == nil {
		ls.all = map[uint32]loss{}
		ls.changed = map[uint32]bool{}
	}
	ls.all[id] = l
	ls.changed[id] = true
	ls.next = max(ls.next, id+1)
}

// store adds the changes to a batch.
func (ls *losses) store(b batch) {
	for id := range ls.changed {
		l, found := ls.all[id]
		if !found {
			b.delete(numberedKey(keyLoss, id))
			continue
		}
		var out traffic.Encoder
		out.Int(l.from)
		out.Int(l.to)
		for _, text := range [...]string{string(l.cause), string(l.group), string(l.node)} {
			out.String(text)
		}
		b.set(numberedKey(keyLoss, id), out)
	}
	clear(ls.changed)
}

func (ls *losses) load(id uint32, stored []byte) error {
	in := traffic.NewDecoder(stored)
	ls.set(id, loss{in.Int(), in.Int(), api.GapCause(in.String()), binnacle.Group(in.String()), binnacle.NodeID(in.String())})
	delete(ls.changed, id)
	return in.Err()
}

// expire deletes the losses that end before a time.
func (ls *losses) expire(b batch, before int64) {
	for id, l := range ls.all {
		if l.to < before {
			delete(ls.all, id)
			b.delete(numberedKey(keyLoss, id))
		}
	}
}

// storeLossesLocked commits the losses and absences that no export has carried to disk.
func (db *DB) storeLossesLocked() error {
	hasChanged := len(db.losses.changed) > 0 || db.absences.changed
	if !hasChanged || db.ahead.Load() || db.o.Full() {
		return nil
	}
	return db.commitLocked(db.newBatch())
}

// AddGap implements tally.Store.
func (db *DB) AddGap(g tally.Gap) error {
	return db.change(func() error {
		db.losses.add(loss{max(g.Since.UnixMilli(), 0), g.Until.UnixMilli(), api.GapCause(g.Cause), g.Group, g.Node})
		return db.storeLossesLocked()
	})
}

// Gaps implements tally.Store.
func (db *DB) Gaps(since, until time.Time) (gaps []tally.Gap) {
	db.mu.Lock()
	defer db.mu.Unlock()
	all := slices.Collect(maps.Values(db.losses.all))
	now := time.Now().UnixMilli()
	for p := range db.awake {
		if l, found := p.refusedSince(now); found {
			all = append(all, l)
		}
	}
	if db.ahead.Load() {
		all = append(all, db.unstoredLocked(now))
	}
	all = append(all, db.refusedSinceOpeningLocked(now)...)
	all = append(all, db.vanishedLocked(now)...)
	all = append(all, db.vanishedNodesLocked(now)...)
	all = append(all, db.stopsLocked(now)...)
	for _, l := range all {
		from := traffic.Floor(l.from, traffic.Step)
		to := traffic.StartOf(l.to, traffic.Step) + traffic.Step
		if from < until.UnixMilli() && to > since.UnixMilli() {
			gaps = append(gaps, tally.Gap{Since: time.UnixMilli(from).UTC(), Until: time.UnixMilli(to).UTC(), Cause: string(l.cause), Group: l.group, Node: l.node})
		}
	}
	return gaps
}

// lose notes that the requests of s since a time are not counted. A time of 0 stands for one export interval.
func (w *Writer) lose(s *AttrSet, cause api.GapCause, since int64) {
	if s.Signal > tally.Calls {
		return
	}
	m := &w.db.meta
	since = max(cmp.Or(since, w.Time-w.p.Patience()), m.created, m.switched())
	w.db.losses.add(loss{since, w.Time, cause, w.p.Group, w.p.Node})
}

// noteUncounted notes the requests that a change shows to be lost. w.diff has its increase.
func (w *Writer) noteUncounted(s *AttrSet, p *increases.Point, c increases.Change) {
	wasCountedUnderOldID := p.Start < w.Readmitted
	if c.Verdict == increases.Baseline && w.diff.Count > 0 && !wasCountedUnderOldID {
		w.lose(s, api.GapUndated, c.From)
	}
}

// noteDuplicate notes the requests of a point that was taken for a repeated one, unless it is known to be that.
// A Collector can deliver equal points in different requests, and deltas in any order. Nodes use no Collector.
func (w *Writer) noteDuplicate(m *metric, s *AttrSet, st *stream, form increases.Form, p *increases.Point) {
	last := &w.state.Last
	isOther := last.At != p.Time || last.Count != p.Count
	if form.Delta && m.streams[s.id] == st { // Streams beyond a limit have no log.
		isOther = m.deltas[st].doubts(p.Time, p.Count)
	}
	if isOther && !w.Managed {
		w.loseEqualPoint(s, form, p)
	}
}

// loseEqualPoint notes the requests of a point that is dropped because its stream has another for that time.
func (w *Writer) loseEqualPoint(s *AttrSet, form increases.Form, p *increases.Point) {
	if p.Count == 0 {
		return
	}
	since := w.state.Arrival.Previous
	if p.HasStart() && (form.Delta || w.p.Newest == w.p.First) {
		since = p.Start
	}
	w.lose(s, api.GapRefused, since)
}

// noteEstimate notes that the requests of s in (from, to] are spread over exports that never came. It reports
// whether that time is long enough for a gap.
func (w *Writer) noteEstimate(s *AttrSet, from, to int64) bool {
	countsRequests := s.Signal == tally.Responses || s.Signal == tally.AllResponses
	isEstimate := countsRequests && to-from > max(longAbsence, 2*w.p.EarlierInterval)
	if isEstimate {
		w.db.losses.add(loss{from, to, api.GapEstimated, w.p.Group, w.p.Node})
	}
	return isEstimate
}

// noteLostKeys implements pebbledir.Options.LostKeys.
func (db *DB) noteLostKeys(first, last []byte) {
	from, firstIsBlock := parseBlockKey(first)
	to, lastIsBlock := parseBlockKey(last)
	l := loss{cause: api.GapDamaged}
	switch {
	case firstIsBlock && lastIsBlock && from.tier == to.tier && from.kind == to.kind:
		l.from = from.start
		l.to = to.end()
	case len(first) > 0 && len(last) > 0 && first[0] == keyExemplar && last[0] == keyExemplar:
		l.from = 1 // No count is lost.
		l.to = 1
	}
	db.repairs = append(db.repairs, l)
}

// noteLostBatches implements pebbledir.Options.LostBatches.
func (db *DB) noteLostBatches(before, after []byte) {
	l := loss{to: committedAt(after), cause: api.GapDamaged}
	if at := committedAt(before); at != 0 {
		l.from = at - traffic.Minute // An export has the requests of its interval.
	}
	db.repairs = append(db.repairs, l)
}

// committedAt returns when a batch was committed, or 0 if it does not say.
func committedAt(batch []byte) int64 {
	for r := batchrepr.Read(batch); ; {
		kind, key, stored, ok, err := r.Next()
		if !ok || err != nil {
			return 0
		}
		if kind == pebble.InternalKeyKindSet && len(key) == 1 && key[0] == keyMeta {
			m, _ := decodeMeta(stored) // A malformed one has no time.
			return m.alive
		}
	}
}

// noteRepairLocked adds what a repair has lost. An unknown end reaches as far as the store.
func (db *DB) noteRepairLocked() {
	if len(db.repairs) == 0 {
		db.repairs = []loss{{cause: api.GapDamaged}}
	}
	for _, l := range db.repairs {
		l.from = max(l.from, db.meta.created)
		l.to = min(cmp.Or(l.to, db.meta.damaged), db.meta.damaged)
		db.losses.add(l)
	}
	db.repairs = nil
}

// Damage implements tally.Store.
func (db *DB) Damage() (repaired, since time.Time) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.meta.damaged == 0 {
		return repaired, since
	}
	for _, l := range db.losses.all {
		from := time.UnixMilli(l.from).UTC()
		if l.cause == api.GapDamaged && (since.IsZero() || from.Before(since)) {
			repaired, since = time.UnixMilli(db.meta.damaged).UTC(), from
		}
	}
	return repaired, since
}
