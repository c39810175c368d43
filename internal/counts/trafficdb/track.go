package trafficdb

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/promql"
)

// A track holds the rows of one stream for a query, in about as many bytes as they have on disk.
type track struct {
	process uint32
	shape   *Shape
	marks   []int64 // of its process, in order
	log     output
	last    int64 // the time of the last row in log
}

// trackBytes is about what a track and its labels take, without the log.
const trackBytes = 160

func (t *track) add(r *row) {
	t.log.int(r.at - t.last)
	t.log.uint(uint64(r.flags))
	t.log.packed(&r.packed)
	t.last = r.at
}

var errTooLarge = promql.ErrTooManySamples("the store of traffic")

// tracks returns the streams of one band with all rows up to maxt, and the marks from mint on.
// Those from mint on come from no tier above top. room bounds the bytes.
func (r *reader) tracks(s selection, mint, maxt int64, top tier, room int, wanted func(*row) bool) ([]*track, error) {
	var all []*track
	var marks [processesPerBand][]int64
	byShape := map[uint32]*[processesPerBand]*track{}
	var ofShape *[processesPerBand]*track
	var shape *Shape
	visit := func(x *row) {
		i := x.process % processesPerBand
		if x.shape == markShape && x.at >= mint && !x.flags.has(hidden) {
			marks[i] = append(marks[i], x.at)
		}
		if !x.flags.has(chained|alone) || room < 0 || !wanted(x) {
			return
		}
		if shape == nil || shape.id != x.shape {
			if shape = get(r.shapes, x.shape); shape == nil {
				return
			}
			if ofShape = byShape[x.shape]; ofShape == nil {
				ofShape = new([processesPerBand]*track)
				byShape[x.shape] = ofShape
			}
		}
		t := ofShape[i]
		if t == nil {
			t = &track{process: x.process, shape: shape}
			ofShape[i], all = t, append(all, t)
		}
		had := len(t.log)
		t.add(x)
		if x.at >= mint { // The earlier rows are few, whatever the range.
			room -= len(t.log) - had
		}
	}
	split := max(startOf(mint, minute), r.meta.kept[detailKept])
	base, err := r.totalsBefore(split)
	s.cube = totals
	if err == nil {
		err = r.blocks(s, days, base.start, base.end(), visit)
	}
	s.cube = full
	if err == nil {
		err = r.scan(s, hours, base.end(), split, visit)
	}
	for from := split; from < maxt-slack && err == nil; from = floor(from, hour) + hour {
		err = r.scan(s, top, from, min(floor(from, hour)+hour, maxt-slack), visit)
		if room < 0 {
			err = errTooLarge
		}
	}
	for i := range marks {
		slices.Sort(marks[i])
		marks[i] = slices.Compact(marks[i])
	}
	for _, t := range all {
		t.marks = marks[t.process%processesPerBand]
	}
	return all, err
}

// A cursor walks through the samples of a track.
type cursor struct {
	all, rows []row // rows are those to come
	marks     []int64

	at             int64
	stale, changed bool // of the sample at at

	chain, lone Value
	chainedAt   int64
	present     bool
	isLone      bool // lone is newer than chain
}

// open places c before the first sample of t from mint on.
func (c *cursor) open(t *track, mint int64) {
	c.chain.reset()
	*c = cursor{all: c.all[:0], marks: t.marks, chain: c.chain, lone: c.lone}
	var r row
	ordered := true
	for in := (input{b: t.log}); in.more(); {
		since := in.int()
		r.at, r.flags, r.packed, ordered = r.at+since, flags(in.uint()), in.packed(), ordered && since >= 0
		c.all = append(c.all, r)
	}
	if !ordered {
		slices.SortStableFunc(c.all, func(a, b row) int { return cmp.Compare(a.at, b.at) })
	}
	for c.rows = c.all; len(c.rows) > 0 && c.rows[0].at < mint; c.rows = c.rows[1:] {
		c.apply(&c.rows[0])
	}
}

// apply reports whether r is a sample.
func (c *cursor) apply(r *row) bool {
	switch {
	case r.flags.has(absent) && r.flags.has(alone):
		c.stale = true
	case r.flags.has(absent):
		c.present = false
		return false
	case r.flags.has(alone):
		c.lone.reset()
		c.lone.add(&r.packed, 1)
		c.isLone = true
	default:
		if r.flags.has(absolute) {
			c.chain.reset()
		}
		c.chain.add(&r.packed, 1)
		c.chainedAt, c.present, c.isLone = r.at, true, false
	}
	c.changed = true
	return !r.flags.has(hidden)
}

func (c *cursor) value() *Value {
	if c.isLone {
		return &c.lone
	}
	return &c.chain
}

// next moves to the next sample, and reports whether there is one.
func (c *cursor) next() bool {
	c.stale, c.changed = false, c.at == 0
	for len(c.rows) > 0 || c.present && len(c.marks) > 0 {
		if len(c.rows) == 0 || len(c.marks) > 0 && c.marks[0] < c.rows[0].at {
			c.at = c.marks[0]
		} else {
			c.at = c.rows[0].at
		}
		sample := false
		for ; len(c.rows) > 0 && c.rows[0].at == c.at; c.rows = c.rows[1:] {
			sample = c.apply(&c.rows[0]) || sample
		}
		if len(c.marks) > 0 && c.marks[0] == c.at {
			sample, c.marks = sample || c.present, c.marks[1:]
		}
		if sample {
			return true
		}
	}
	return false
}

// shorten replaces the rows of t before mint by their sum.
func (c *cursor) shorten(t *track, mint int64) {
	c.open(t, mint)
	if len(c.all)-len(c.rows) < 4 || c.isLone || !c.present {
		return
	}
	var buckets arena
	t.log, t.last = nil, 0
	t.add(&row{slot: slot{at: c.chainedAt}, flags: chained, packed: buckets.pack(&c.chain)})
	for i := range c.rows {
		t.add(&c.rows[i])
	}
}
