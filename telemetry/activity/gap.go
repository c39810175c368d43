package activity

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// A gap is the part of a cumulative stream that lies in the hole of its delivery. The point after
// the hole tells how many requests there were, but not when, or under which revision. So they wait
// for the spool's points, each of which takes its part.
type gap struct {
	base, head point             // the newest point within the hole or before it, and the first after it
	ahead      uint64            // requests that the totals have, and the roll-ups do not
	revision   binnacle.Revision // of head
}

func (p *point) clone() point {
	c := *p
	c.n = slices.Clone(p.n)
	return c
}

// points yields the point of st, and those of its gap.
func (st *stream) points(yield func(*point) bool) {
	_ = yield(&st.point) && st.gap != nil && yield(&st.gap.base) && yield(&st.gap.head)
}

// continues reports whether p is the next point within g.
func (g *gap) continues(p *point) bool { return g != nil && p.t > g.base.t && p.t < g.head.t }

// fill advances the gap of st to in.cur, and records the increase from the time from on.
func (in *ingest) fill(st *stream, from int64) {
	g := st.gap
	inc, begin, v := in.step(&g.base)
	if v > reset {
		in.self.verdicts[v].Inc()
		return
	}
	g.base = in.cur.clone()
	// The totals have had the whole gap at once, but for what a restart of the sender hid.
	counted := min(inc.count, g.ahead)
	g.ahead -= counted
	st.count(inc.count - counted)
	if inc.count > 0 {
		in.book(st, &inc, max(begin, min(from, in.cur.t-1)), begin)
	}
}

// closeHole records what remains of a sender's gaps, evenly over the time that no export has covered.
func (in *ingest) closeHole(id binnacle.NodeID, d *delivery) {
	s := in.senders[id]
	if d.until == 0 || s == nil {
		d.until = 0
		return
	}
	var waiting []*stream
	for _, st := range s.streams {
		if st.gap != nil {
			waiting = append(waiting, st)
		}
	}
	slices.SortFunc(waiting, func(a, b *stream) int { return cmp.Compare(a.gap.head.t, b.gap.head.t) })
	current := in.export
	in.export = export{sender: s, dialect: dialect.Conventions, delivery: d, origin: binnacle.Origin{Managed: s.managed, Node: id, Group: s.group}}
	for _, st := range waiting {
		if p := cmp.Or(st.process, s.newest()); p != in.process || st.gap.revision != in.origin.Revision || !sameExport(in.cur.t, st.gap.head.t) {
			in.finish()
			in.process, in.limit, in.origin.Revision = p, p.limit(s.managed), st.gap.revision
		}
		in.cur = st.gap.head
		in.setTargets(st)
		in.fill(st, cmp.Or(in.process.backlog, d.reached))
		st.gap = nil
	}
	in.finish()
	in.export, d.until, d.progress = current, 0, in.wall
}
