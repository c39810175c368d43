package rowstore

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Counter adds up counted rows by a key of their sender and one of their attribute set.
type Counter[K comparable] struct {
	reader     *Reader
	selections []selection
	senders    map[uint32]*Sender
	senderKey  func(*Sender, binnacle.Revision) (K, bool)
	// raw keeps the buckets of the attribute sets, and leaves out hidden rows. Otherwise buckets are seconds.
	raw bool
	// unspread keeps explicit buckets, also those of hidden rows. Its caller keeps different bounds apart.
	unspread bool

	keys      []K // numbered from 1; 0 stands for what is not selected
	numbers   map[K]int32
	last      int32 // the number that Number has returned last
	ofAttrSet []int32
	ofSender  map[Slot]int32
	groups    map[groupKey]*CounterGroup
	arena     traffic.Arena
	// Filled has the groups with rows in the last call to Count, and Exporting the sender keys with heartbeats.
	Filled    []*CounterGroup
	Exporting map[int32]bool
}

// A CounterGroup is the sum of the rows with one sender key and one key of attribute sets, which it has
// as numbers.
type CounterGroup struct {
	groupKey
	Layout *AttrSet
	traffic.Accumulator[float64]

	// explicit adds up rows with the bounds of explicitOf, because spreading them over seconds is the slow part.
	explicit   traffic.Value
	explicitOf *AttrSet
}

type groupKey struct {
	Sender, AttrSet int32
	// Range is the position of its range among those of one call to Count.
	Range int32
}

// A Grouping says which rows a Counter reads, and which it tells apart.
type Grouping[K comparable] struct {
	Names []string
	// Sender selects processes and aggregates, and SenderKey their revisions.
	Sender     func(*Sender) bool
	SenderKey  func(*Sender, binnacle.Revision) (K, bool)
	AttrSetKey func(*AttrSet) (K, bool)
	// Nodes and Endpoints say that those functions need these dimensions.
	Nodes, Endpoints, Buckets, Raw, Unspread bool
}

// NewCounter returns a Counter for ranges within (from, to].
func NewCounter[K comparable](r *Reader, from, to int64, g Grouping[K]) *Counter[K] {
	c := &Counter[K]{
		reader: r, senders: r.Senders(from, to), senderKey: g.SenderKey, raw: g.Raw, unspread: g.Unspread, keys: make([]K, 1), numbers: map[K]int32{},
		ofAttrSet: make([]int32, len(r.attrSets)), ofSender: map[Slot]int32{}, groups: map[groupKey]*CounterGroup{}, Exporting: map[int32]bool{},
	}
	maps.DeleteFunc(c.senders, func(_ uint32, s *Sender) bool { return !g.Sender(s) })
	if len(c.senders) == 0 {
		return c
	}
	bands := bandsOf(c.senders)
	hasNodes := len(bands) > 0
	for _, s := range c.senders {
		if s.Node == tally.Others { // Its rows are in the bands of the processes that it stands for.
			bands = nil
		}
	}
	for _, name := range g.Names {
		sel := selection{family: familyOf(name), kind: byEndpoint, buckets: g.Buckets}
		narrow := 0
		for _, s := range r.names[name] {
			if k, ok := g.AttrSetKey(s); ok {
				c.ofAttrSet[s.id] = c.Number(k)
				sel.shards |= 1<<s.shard | 1<<commonShard
				if s.withoutEndpointID == s.id {
					narrow++
				}
			}
		}
		switch {
		case sel.shards == 0 || (g.Nodes && !hasNodes):
			continue
		case g.Nodes && g.Endpoints:
			sel.kind, sel.bands = full, bands
		case g.Nodes:
			sel.kind, sel.bands = byNode, bands
		case !g.Endpoints && narrow*r.running < len(r.names[name]): // Both pre-aggregates have the answer, and this one has fewer rows.
			sel.kind = byNode
		}
		c.selections = append(c.selections, sel)
	}
	return c
}

// Number returns the number of a key, and assigns one if the key is new.
func (c *Counter[K]) Number(k K) int32 {
	if c.last != 0 && c.keys[c.last] == k { // Most sets of a sum have the same key, and comparing is cheaper than hashing.
		return c.last
	}
	if c.last = c.numbers[k]; c.last == 0 {
		c.last = int32(len(c.keys))
		c.numbers[k] = c.last
		c.keys = append(c.keys, k)
	}
	return c.last
}

// Key returns the key of a number.
func (c *Counter[K]) Key(number int32) K { return c.keys[number] }

// AttrSetNumber returns the number of the key of a row's attribute set, or 0 if that is not selected.
func (c *Counter[K]) AttrSetNumber(r *Row) int32 {
	if int(r.attrSet) >= len(c.ofAttrSet) {
		return 0
	}
	return c.ofAttrSet[r.attrSet]
}

// SetBuckets says whether the following reads decode the buckets of rows.
func (c *Counter[K]) SetBuckets(buckets bool) {
	for i := range c.selections {
		c.selections[i].buckets = buckets
	}
}

// EachRow visits the heartbeats and the selected rows that count in (from, to], from the coarsest
// tiers that fit. sender is the number of the row's sender key.
func (c *Counter[K]) EachRow(from, to int64, visit func(sender int32, r *Row)) error {
	return c.each(days, from, to, visit)
}

// EachRowAfter is EachRow for the exports that were stored after the one with a serial number.
func (c *Counter[K]) EachRowAfter(serial uint64, from, to int64, visit func(sender int32, r *Row)) error {
	c.reader.firstSerial = serial + 1
	defer func() { c.reader.firstSerial = 0 }()
	return c.each(minutes, from, to, visit)
}

func (c *Counter[K]) senderNumber(s Slot) int32 {
	n, known := c.ofSender[s]
	if sender := c.senders[s.process]; !known && sender != nil {
		if k, ok := c.senderKey(sender, s.revision); ok {
			n = c.Number(k)
		}
		c.ofSender[s] = n
	}
	return n
}

// each visits the heartbeats and the selected rows that count in (from, to], from no tier above top.
func (c *Counter[K]) each(top tier, from, to int64, visit func(sender int32, r *Row)) (err error) {
	var recent [ProcessesPerBand]struct { // spares most rows a lookup
		Slot
		number int32
	}
	for i := 0; i < len(c.selections) && err == nil; i++ {
		err = c.reader.scan(c.selections[i], top, from, to, func(r *Row) {
			isCounted := r.flags.has(counted) && !(c.raw && r.flags.has(hidden))
			isSelected := r.IsHeartbeat() || c.AttrSetNumber(r) != 0
			if !isCounted || !isSelected {
				return
			}
			sender := &recent[r.process%ProcessesPerBand]
			key := Slot{revision: r.revision, process: r.process}
			if sender.Slot != key {
				sender.Slot = key
				sender.number = c.senderNumber(key)
			}
			if sender.number != 0 {
				visit(sender.number, r)
			}
		})
	}
	return err
}

// edgesOfOneRead returns how many of some edges, from the first on, Count can take at once. The steps of a minute are
// in the same blocks, so counting them together decodes those once instead of six times.
func edgesOfOneRead(edges []int64) int {
	const ofOneRange = 2

	endOfMinute := traffic.Floor(edges[0], traffic.Minute) + traffic.Minute
	n := 0
	for n < len(edges) && edges[n]%traffic.Step == 0 && edges[n] <= endOfMinute {
		n++
	}
	return max(n, ofOneRange)
}

// rangeOf returns the position of the range that has a row.
func rangeOf(r *Row, edges []int64) (i int32) {
	for int(i) < len(edges)-2 && r.At-traffic.Slack > edges[i+1] {
		i++
	}
	return i
}

// Count adds up the rows between each two edges in c.Filled. A range includes its end. There are two edges, or as
// many as edgesOfOneRead allows.
func (c *Counter[K]) Count(edges ...int64) (err error) {
	for _, g := range c.Filled {
		g.Reset()
	}
	c.Filled = c.Filled[:0]
	clear(c.Exporting)
	g := new(CounterGroup)
	scanErr := c.each(days, edges[0], edges[len(edges)-1], func(sender int32, r *Row) {
		if r.attrSet == heartbeatID || err != nil {
			c.Exporting[sender] = true
			return
		}
		s := c.reader.AttrSetOf(r)
		key := groupKey{sender, c.ofAttrSet[r.attrSet], rangeOf(r, edges)}
		if g.groupKey != key {
			g, err = c.group(key, s)
		}
		if !g.IsSet() {
			c.Filled = append(c.Filled, g)
			g.Coarsen(traffic.CountScale)
		}
		switch {
		case c.unspread && s.Kind == KindExplicit:
			g.Add(&r.Packed, 1)
		case c.unspread:
			g.Count += float64(r.Count)
		case !c.raw && s.Kind == KindExplicit && len(s.Bounds) > 0 && len(r.Buckets) > 0:
			c.addExplicit(g, r, s)
		case !c.raw:
			AddDurations(&g.Accumulator, &r.Packed, s)
		case SameLayout(g.Layout, s, c.selections[0].buckets):
			g.Add(&r.Packed, 1)
		default:
			err = ErrMixed
		}
	})
	for _, g := range c.Filled {
		c.spreadExplicit(g)
	}
	return cmp.Or(err, scanErr)
}

func (c *Counter[K]) addExplicit(g *CounterGroup, r *Row, s *AttrSet) {
	before := g.explicitOf
	hasSameBounds := before == nil || before == s || before.Milliseconds == s.Milliseconds && SameLayout(before, s, true)
	if !hasSameBounds {
		c.spreadExplicit(g)
	}
	g.explicitOf = s
	g.explicit.Add(&r.Packed, 1)
}

// spreadExplicit moves the explicit buckets of a group to its durations.
func (c *Counter[K]) spreadExplicit(g *CounterGroup) {
	if g.explicitOf == nil {
		return
	}
	c.arena = c.arena[:0]
	AddDurations(&g.Accumulator, new(c.arena.Pack(&g.explicit)), g.explicitOf)
	g.explicit.Reset()
	g.explicitOf = nil
}

// samplesPerGroup is what a group takes of Options.MaxSamples, since it has about the memory of that
// many samples.
const samplesPerGroup = 16

func (c *Counter[K]) group(key groupKey, layout *AttrSet) (g *CounterGroup, err error) {
	if g = c.groups[key]; g == nil {
		g = &CounterGroup{groupKey: key, Layout: layout}
		c.groups[key] = g
		if len(c.groups) > c.reader.db.o.MaxSamples/samplesPerGroup {
			err = ErrTooLarge
		}
	}
	return g, err
}

// ErrMixed says that series of different types or bounds would have to be added.
var ErrMixed = errors.New("the series have different layouts")

// SameLayout reports whether the values of two attribute sets can be added, with or without their
// buckets.
func SameLayout(a, b *AttrSet, buckets bool) bool {
	return a.Micro == b.Micro && (a.Kind == KindCounter) == (b.Kind == KindCounter) && (!buckets || (a.Kind == b.Kind && slices.Equal(a.Bounds, b.Bounds)))
}
