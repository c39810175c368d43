package trafficdb

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// A hole is a time between two exports of a process in which others are missing. After an outage
// a node sends its newest export first, and then its spool. The export after the hole tells how
// many requests there were, but not when. So they wait in gaps, from which each late export takes
// its part. What is left when the hole closes is spread over it.
type hole struct {
	from, to int64
	open     bool
}

const (
	// sameExport is how far the times of one export's metrics may differ.
	sameExport = second / 2
	// outage is the silence of a node that its spool will make up for.
	outage = 30 * second
	// spoolPatience is how long a hole waits for a spool that sends nothing, and reorderPatience
	// how long any other does.
	spoolPatience, reorderPatience = minute, 3 * second
	// maxHoles bounds the holes of a process. Closed ones tell late deltas from repeated ones.
	maxHoles = 64
)

// A node has one spool for all its processes.
type node struct {
	newest  int64 // the time of its newest export
	idle    int64 // that of the newest without traffic
	resumed int64 // that of the first after its last outage
	late    int64 // when a late one last arrived
}

// Heard notes an export of a node that has no traffic.
func (db *DB) Heard(id binnacle.NodeID, at int64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	n := db.heardLocked(id, at)
	n.idle = max(n.idle, at)
}

func (db *DB) heardLocked(id binnacle.NodeID, at int64) *node {
	n := db.nodes[id]
	if n == nil {
		n = &node{newest: at}
		db.nodes[id] = n
	}
	if at-n.newest > outage {
		n.resumed = at
	} else if n.newest-at > outage {
		n.late = time.Now().UnixMilli()
	}
	n.newest = max(n.newest, at)
	return n
}

// patience returns the longest time between two exports of p that has none missing.
func (p *process) patience() int64 {
	interval := p.newest - p.before
	// If late exports have filled the last interval, it was not a regular one.
	if n := len(p.holes); p.before < p.first || interval > 5*minute || n > 0 && p.holes[n-1].from > p.before || p.waits() {
		interval = minute
		if p.Managed { // the defaults of SDKs and of nodes
			interval = step
		}
	}
	return max(interval, step) * 3 / 2
}

func (p *process) waits() bool {
	return slices.ContainsFunc(p.holes, func(h hole) bool { return h.open })
}

// holeBetween returns the first open hole that ends after from, and not after to. One that has no
// room for a regular export matters only to the export at its end.
func (p *process) holeBetween(from, to int64) (hole, bool) {
	for _, h := range p.holes {
		if end := h.to - sameExport; h.open && from < end && end <= to && (h.to-h.from > step*3/2 || to < h.to+sameExport) {
			return h, true
		}
	}
	return hole{}, false
}

// arrive notes an export. It returns the time of the one before, or 0, and whether it was missing.
func (p *process) arrive(at, now int64) (previous int64, missing bool) {
	patience := p.patience()
	switch {
	case at > p.newest+sameExport:
		if p.newest != 0 && at-p.newest > patience {
			if !p.waits() {
				p.waiting = now
			}
			p.holes = append(p.holes, hole{p.newest, at, true})
		}
		p.before, p.newest = p.newest, at
		return p.before, false
	case at > p.newest-sameExport:
		p.newest = max(p.newest, at)
		return p.before, false
	}
	for i, h := range p.holes {
		if h.from < at && at < h.to-sameExport {
			p.holes[i].from = at
			if at-h.from > patience {
				p.holes = slices.Insert(p.holes, i, hole{h.from, at, h.open})
			}
			p.waiting = now
			return h.from, true
		}
	}
	return 0, false
}

// expect adds a closed hole before the export of time to, unless that has one.
func (p *process) expect(from, to int64) {
	i, _ := slices.BinarySearchFunc(p.holes, to-sameExport, func(h hole, t int64) int { return cmp.Compare(h.to, t) })
	if i == len(p.holes) || p.holes[i].to > to+sameExport {
		p.holes = slices.Insert(p.holes, i, hole{from: from, to: to})
	}
}

func (p *process) closeHoles() {
	for i := range p.holes {
		p.holes[i].open = false
	}
	p.holes = slices.Delete(p.holes, 0, max(len(p.holes)-maxHoles/8, 0))
}

// overdueLocked reports whether the open holes of p have waited long enough.
func (db *DB) overdueLocked(p *process, now int64) bool {
	since, patience := p.waiting, reorderPatience
	if p.Managed && slices.ContainsFunc(p.holes, func(h hole) bool { return h.open && h.to-h.from > outage }) {
		patience = spoolPatience
		if db.nodes[p.Node] != nil {
			since = max(since, db.nodes[p.Node].late)
		}
	}
	return p.waits() && now-max(since, db.opened+step) >= patience || len(p.holes) > maxHoles
}

// A gap is the part of a stream between two points with a hole between them.
type gap struct {
	base, head point
	revision   binnacle.Revision // of head
	previous   int64             // the time of the export that arrived before head
}

func gapKey(process, shape uint32, head int64) []byte {
	return bigEndian.AppendUint64(bigEndian.AppendUint32(numberedKey(keyGap, process), shape), uint64(head))
}

func (g *gap) encode() (out output) {
	for _, p := range [...]*point{&g.base, &g.head} {
		out.int(p.start)
		out.int(p.at)
		out.packed(&p.packed)
	}
	out.uint(uint64(g.revision))
	out.int(g.previous)
	return out
}

func decodeGap(b []byte) (gap, error) {
	in := input{b: bytes.Clone(b)}
	g := gap{point{in.int(), in.int(), in.packed()}, point{in.int(), in.int(), in.packed()}, binnacle.Revision(in.uint()), in.int()}
	return g, in.err()
}

// gapAround returns the gap of a stream that a point of time at falls into.
func (w *Writer) gapAround(s *Shape, at int64) (found gap, ok bool) {
	if !w.p.waits() {
		return found, false
	}
	err := eachKey(w.db.pebble, gapKey(w.p.id, s.id, at+1), gapKey(w.p.id, s.id+1, 0), func(_, stored []byte) error {
		g, err := decodeGap(stored)
		if err == nil && g.base.at < at {
			found, ok = g, true
		}
		return err
	})
	w.err = cmp.Or(w.err, err)
	return found, ok
}

// closeHolesLocked counts what remains of the gaps of p.
func (db *DB) closeHolesLocked(p *process) error {
	type remainder struct {
		gap
		shape *Shape
	}
	var all []remainder
	w := db.newWriterLocked()
	w.p = p
	w.err = eachKey(db.pebble, gapKey(p.id, 0, 0), gapKey(p.id+1, 0, 0), func(key, stored []byte) error {
		g, err := decodeGap(stored)
		if s := get(db.shapes.byID, bigEndian.Uint32(key[5:])); s != nil {
			all = append(all, remainder{g, s})
		}
		w.batch.delete(key)
		return err
	})
	slices.SortStableFunc(all, func(a, b remainder) int { return cmp.Compare(a.head.at, b.head.at) })
	var head Point
	for _, r := range all {
		if r.head.at > w.Time+sameExport || r.revision != w.Revision {
			w.settle()
			w.Time, w.Revision = r.head.at, r.revision
		}
		head.reset()
		head.add(&r.head.packed, 1)
		head.Start, head.Time = r.head.start, r.head.at
		from := max(r.base.at, r.head.start)
		for _, h := range p.holes {
			if h.to-sameExport <= r.head.at {
				from = max(from, h.from)
			}
		}
		if _, unfilled := p.holeBetween(from, r.head.at); !unfilled {
			from = max(from, r.previous)
		}
		w.difference(&r.base, &head)
		if w.diff.Count > 0 {
			w.count(r.shape, r.head.at, from, 0, w.arena.pack(&w.diff))
		}
	}
	w.settle()
	p.closeHoles()
	return w.commit()
}
