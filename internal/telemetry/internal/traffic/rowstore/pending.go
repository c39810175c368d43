package rowstore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

const (
	// outage is the silence of a node that its spool will make up for. It is three of its intervals.
	outage = 30 * traffic.Second
	// spoolPatience is how long a gap waits for a spool that sends nothing, and reorderPatience
	// how long any other does.
	spoolPatience, reorderPatience = traffic.Minute, 3 * traffic.Second
)

// overdueLocked reports whether the open gaps of p have waited long enough.
func (db *DB) overdueLocked(p *process, now int64) bool {
	if len(p.Gaps) > increases.MaxGaps || p.unrouted.isOverdue(now) {
		return true
	}
	if n := db.nodes[p.Node]; p.Managed && n != nil && n.hasGap(now) {
		return false
	}
	p.waiting = min(p.waiting, now)                 // The clock may have been set back.
	since := max(p.waiting, db.opened+traffic.Step) // Senders need a step to find a manager that has started.
	patience := reorderPatience
	if p.expectsSpool() {
		patience = spoolPatience
	}
	return p.Waits() && now-since >= patience
}

func (p *process) expectsSpool() bool {
	return p.Managed && slices.ContainsFunc(p.Gaps, func(g increases.Gap) bool { return g.Open && g.To-g.From > outage })
}

// A pending increase is the part of a stream between two points with an open gap between them.
type pending struct {
	base, head increases.PackedPoint
	revision   binnacle.Revision // of head
	previous   int64             // the time of the export that arrived before head
}

func pendingKey(process, attrSet uint32, head int64) []byte {
	return bigEndian.AppendUint64(bigEndian.AppendUint32(numberedKey(keyPending, process), attrSet), uint64(head))
}

func (g *pending) encode(out traffic.Encoder) traffic.Encoder {
	for _, p := range [...]*increases.PackedPoint{&g.base, &g.head} {
		out.Int(p.Start)
		out.Int(p.At)
		out.Packed(&p.Packed)
	}
	out.Uint(uint64(g.revision))
	out.Int(g.previous)
	return out
}

// decodePending returns an increase that shares the memory of b.
func decodePending(b []byte) (pending, error) {
	in := traffic.NewDecoder(b)
	return pending{
		base:     increases.PackedPoint{Start: in.Int(), At: in.Int(), Packed: in.Packed()},
		head:     increases.PackedPoint{Start: in.Int(), At: in.Int(), Packed: in.Packed()},
		revision: binnacle.Revision(in.Uint()),
		previous: in.Int(),
	}, in.Err()
}

// A remainder is a pending increase with its stream.
type remainder struct {
	pending
	attrSet *AttrSet
}

// takeRemainders removes and returns the pending increases of the process.
func (w *Writer) takeRemainders() (all []remainder) {
	p := w.p
	if w.Unstored {
		all, p.unstored = p.unstored, nil
		return all
	}
	w.err = eachKey(w.db.pebble, pendingKey(p.id, 0, 0), pendingKey(p.id+1, 0, 0), func(key, stored []byte) error {
		g, err := decodePending(bytes.Clone(stored))
		if s := get(w.db.attrSets.byID, bigEndian.Uint32(key[numberedKeyLength:])); s != nil {
			all = append(all, remainder{g, s})
		}
		w.batch.delete(key)
		return err
	})
	return all
}

// closeGapsLocked counts what remains of the pending increases of p.
func (db *DB) closeGapsLocked(p *process) error {
	w := db.newWriterLocked()
	w.p = p
	w.Unstored = db.ahead.Load()
	all := w.takeRemainders()
	slices.SortStableFunc(all, func(a, b remainder) int { return cmp.Compare(a.head.At, b.head.At) })
	var head increases.Point
	var lostStart int64 // of a worker whose first exports never came
	for _, r := range all {
		if r.head.At > w.Time+increases.ExportSkew || r.revision != w.Revision {
			w.settle()
			w.Time, w.Revision = r.head.At, r.revision
		}
		head.Reset()
		head.Add(&r.head.Packed, 1)
		head.Start, head.Time = r.head.Start, r.head.At
		from := p.PendingSince(&r.base, &r.head, r.previous)
		increases.Difference(&r.base, &head, &w.diff)
		if w.diff.Count == 0 {
			continue
		}
		w.count(r.attrSet, r.head.At, from, 0, w.arena.Pack(&w.diff))
		isEstimate := w.noteEstimate(r.attrSet, from, r.head.At)
		isSinceStart := from <= r.head.Start+increases.ExportSkew && from < p.First
		if isEstimate && isSinceStart && p.Managed {
			lostStart = min(cmp.Or(lostStart, from), from)
		}
	}
	if lostStart != 0 {
		db.noteLostSpoolLocked(p, lostStart)
	}
	w.Time = cmp.Or(w.Time, p.Newest)
	w.update().EndsParts = p.splits()
	w.settle()
	p.CloseGaps()
	db.dropPendingCacheLocked(p)
	return w.commit()
}
