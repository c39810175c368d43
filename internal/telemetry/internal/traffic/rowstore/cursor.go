package rowstore

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Cursor walks through the samples of a track.
type Cursor struct {
	all, rows  []Row // rows are those to come
	heartbeats []int64

	at             int64
	stale, changed bool // of the sample at at

	total, lone  traffic.Value
	cumulativeAt int64
	present      bool
	isLone       bool // lone, a standalone sample, is newer than total
}

// Open places c before the first sample of t from mint on.
func (c *Cursor) Open(t *Track, mint int64) {
	c.total.Reset()
	*c = Cursor{all: c.all[:0], heartbeats: t.Heartbeats, total: c.total, lone: c.lone}
	var at int64
	ordered := true
	for in := traffic.NewDecoder(t.log); in.More(); {
		since := in.Int()
		at += since
		ordered = ordered && since >= 0
		// The row is filled in place. Copying it would take as long as decoding it.
		c.all = append(c.all, Row{})
		r := &c.all[len(c.all)-1]
		r.At = at
		r.flags = flags(in.Uint())
		r.Count = in.Uint()
		r.Sum = in.Uint()
		r.Scale = in.Scale()
		r.Buckets = in.Bytes()
	}
	if !ordered {
		slices.SortStableFunc(c.all, func(a, b Row) int { return cmp.Compare(a.At, b.At) })
	}
	for c.rows = c.all; len(c.rows) > 0 && c.rows[0].At < mint; c.rows = c.rows[1:] {
		c.apply(&c.rows[0])
	}
}

// apply adds r to the value of the stream, and reports whether r is a sample.
func (c *Cursor) apply(r *Row) bool {
	switch {
	case r.flags.has(absent) && r.flags.has(standalone):
		c.stale = true
	case r.flags.has(absent):
		c.present = false
		return false
	case r.flags.has(standalone):
		c.lone.Reset()
		c.lone.Add(&r.Packed, 1)
		c.isLone = true
	default:
		if r.flags.has(absolute) {
			c.total.Reset()
		}
		c.total.Add(&r.Packed, 1)
		c.cumulativeAt = r.At
		c.present = true
		c.isLone = false
	}
	c.changed = true
	return !r.flags.has(hidden)
}

// Value returns the value of the current sample, or of the stream before its first sample.
func (c *Cursor) Value() *traffic.Value {
	if c.isLone {
		return &c.lone
	}
	return &c.total
}

// Next moves to the next sample, and reports whether there is one.
func (c *Cursor) Next() bool {
	c.stale, c.changed = false, c.at == 0
	for c.More() {
		if len(c.rows) == 0 || (len(c.heartbeats) > 0 && c.heartbeats[0] < c.rows[0].At) {
			c.at = c.heartbeats[0]
		} else {
			c.at = c.rows[0].At
		}
		sample := false
		for ; len(c.rows) > 0 && c.rows[0].At == c.at; c.rows = c.rows[1:] {
			sample = c.apply(&c.rows[0]) || sample
		}
		if len(c.heartbeats) > 0 && c.heartbeats[0] == c.at {
			sample = sample || c.present
			c.heartbeats = c.heartbeats[1:]
		}
		if sample {
			return true
		}
	}
	return false
}

// Shorten replaces the rows of t before mint by their sum.
func (c *Cursor) Shorten(t *Track, mint int64) {
	c.Open(t, mint)
	const minReplaced = 4 // Fewer rows take little more memory than their sum.
	if len(c.all)-len(c.rows) < minReplaced || c.isLone || !c.present {
		return
	}
	var buckets traffic.Arena
	t.log, t.last = nil, 0
	t.add(&Row{Slot: Slot{At: c.cumulativeAt}, flags: cumulative, Packed: buckets.Pack(&c.total)})
	for i := range c.rows {
		t.add(&c.rows[i])
	}
}

// At returns the time of the current sample.
func (c *Cursor) At() int64 { return c.at }

// Stale reports whether the current sample is a stale marker.
func (c *Cursor) Stale() bool { return c.stale }

// Changed reports whether the current sample can differ from the one before.
func (c *Cursor) Changed() bool { return c.changed }

// More reports whether the stream can have further samples.
func (c *Cursor) More() bool { return len(c.rows) > 0 || (c.present && len(c.heartbeats) > 0) }

// Steady returns the rows to come if each is a plain increase of the current value. The stream then
// has a sample at each heartbeat, and at no other time.
func (c *Cursor) Steady() ([]Row, bool) {
	isIrregular := func(r Row) bool { return r.flags&^counted != cumulative || r.Scale != c.total.Scale }
	return c.rows, c.present && !c.isLone && !slices.ContainsFunc(c.rows, isIrregular)
}
