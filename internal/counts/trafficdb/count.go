package trafficdb

import (
	"cmp"
	"maps"

	"github.com/binnacle-project/binnacle"
)

// A counter adds up counted rows by a key of their sender and one of their shape.
type counter[K comparable] struct {
	*reader
	selections []selection
	senders    map[uint32]*Sender
	senderKey  func(*Sender, binnacle.Revision) (K, bool)
	// raw keeps the buckets of the shapes, and leaves out hidden rows. Otherwise buckets are seconds.
	raw bool

	keys     []K // numbered from 1; 0 stands for what is not selected
	numbers  map[K]int32
	ofShape  []int32
	ofSender map[slot]int32
	groups   map[[2]int32]*counterGroup
	// filled has the groups with rows in the last range, and exporting the sender keys with marks.
	filled    []*counterGroup
	exporting map[int32]bool
}

type counterGroup struct {
	sender, shape int32
	layout        *Shape
	rate          *Rate // where a RateQuery adds it
	cell[float64]
}

// A grouping says which rows a counter reads, and which it tells apart.
type grouping[K comparable] struct {
	names []string
	// sender selects processes and cohorts, and senderKey their revisions.
	sender    func(*Sender) bool
	senderKey func(*Sender, binnacle.Revision) (K, bool)
	shapeKey  func(*Shape) (K, bool)
	// nodes and endpoints say that those functions need these dimensions.
	nodes, endpoints, buckets, raw bool
}

func newCounter[K comparable](r *reader, from, to int64, g grouping[K]) *counter[K] {
	c := &counter[K]{
		reader: r, senders: r.senders(from, to), senderKey: g.senderKey, raw: g.raw, keys: make([]K, 1), numbers: map[K]int32{},
		ofShape: make([]int32, len(r.shapes)), ofSender: map[slot]int32{}, groups: map[[2]int32]*counterGroup{}, exporting: map[int32]bool{},
	}
	maps.DeleteFunc(c.senders, func(_ uint32, s *Sender) bool { return !g.sender(s) })
	if len(c.senders) == 0 {
		return c
	}
	bands := bandsOf(c.senders)
	for _, name := range g.names {
		sel := selection{family: familyOf(name), cube: byEndpoint, buckets: g.buckets}
		narrow := 0
		for _, s := range r.names[name] {
			if k, ok := g.shapeKey(s); ok {
				c.ofShape[s.id] = c.number(k)
				sel.shards |= 1<<s.shard | 1<<commonShard
				if s.wider == s.id {
					narrow++
				}
			}
		}
		switch {
		case sel.shards == 0 || g.nodes && len(bands) == 0:
			continue
		case g.nodes && g.endpoints:
			sel.cube, sel.bands = full, bands
		case g.nodes:
			sel.cube, sel.bands = byNode, bands
		case !g.endpoints && narrow*r.running < len(r.names[name]): // Either has the answer, and this one fewer rows.
			sel.cube = byNode
		}
		c.selections = append(c.selections, sel)
	}
	return c
}

func (c *counter[K]) number(k K) int32 {
	if c.numbers[k] == 0 {
		c.numbers[k], c.keys = int32(len(c.keys)), append(c.keys, k)
	}
	return c.numbers[k]
}

func (c *counter[K]) senderNumber(s slot) int32 {
	n, known := c.ofSender[s]
	if sender := c.senders[s.process]; !known && sender != nil {
		if k, ok := c.senderKey(sender, s.revision); ok {
			n = c.number(k)
		}
		c.ofSender[s] = n
	}
	return n
}

// each visits the marks and the selected rows that count in (from, to], from no tier above top.
func (c *counter[K]) each(top tier, from, to int64, visit func(sender int32, r *row)) (err error) {
	var recent [processesPerBand]struct { // spares most rows a lookup
		slot
		number int32
	}
	for i := 0; i < len(c.selections) && err == nil; i++ {
		err = c.scan(c.selections[i], top, from, to, func(r *row) {
			if !r.flags.has(counted) || c.raw && r.flags.has(hidden) || int(r.shape) >= len(c.ofShape) || c.ofShape[r.shape] == 0 && r.shape != markShape {
				return
			}
			sender, key := &recent[r.process%processesPerBand], slot{revision: r.revision, process: r.process}
			if sender.slot != key {
				sender.slot, sender.number = key, c.senderNumber(key)
			}
			if sender.number != 0 {
				visit(sender.number, r)
			}
		})
	}
	return err
}

// count adds up the rows of (from, to] in c.filled.
func (c *counter[K]) count(from, to int64) (err error) {
	for _, g := range c.filled {
		g.reset()
	}
	c.filled = c.filled[:0]
	clear(c.exporting)
	g := new(counterGroup)
	scanErr := c.each(days, from, to, func(sender int32, r *row) {
		if r.shape == markShape || err != nil {
			c.exporting[sender] = true
			return
		}
		s, shape := c.shapes[r.shape], c.ofShape[r.shape]
		if g.sender != sender || g.shape != shape {
			g, err = c.group(sender, shape, s)
		}
		if !g.used {
			c.filled = append(c.filled, g)
			g.coarsen(countScale)
		}
		switch {
		case !c.raw:
			addDurations(&g.cell, &r.packed, s)
		case sameLayout(g.layout, s, c.selections[0].buckets):
			g.add(&r.packed, 1)
		default:
			err = ErrMixed
		}
	})
	return cmp.Or(err, scanErr)
}

// samplesPerGroup is what a group takes of Options.MaxSamples.
const samplesPerGroup = 16

func (c *counter[K]) group(sender, shape int32, layout *Shape) (g *counterGroup, err error) {
	if g = c.groups[[2]int32{sender, shape}]; g == nil {
		g = &counterGroup{sender: sender, shape: shape, layout: layout}
		c.groups[[2]int32{sender, shape}] = g
		if len(c.groups) > c.db.o.MaxSamples/samplesPerGroup {
			err = errTooLarge
		}
	}
	return g, err
}
