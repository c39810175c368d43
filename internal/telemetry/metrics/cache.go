package metrics

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/model/labels"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// cache maps a data point's OTLP identity to its Series without building labels.
// Like a payload, it has three levels:
//
//	resource  by who sent it and the bytes of its attributes
//	family    by metric name, unit and kind, within the resource
//	point     by the bytes of its attributes, within the family
//
// A known resource costs one lookup, and a known family or point none. Senders
// repeat their order, so each entry remembers its successor, and one comparison
// confirms it. Keys are compared in full, so hashes cannot collide. A point's key is
// its encoded attributes. Another order, encoding or gateway scope is another key
// for the same Series (see table).
//
// The top level is sharded; below it a resource is its own shard. Its lock is
// held while one batch of it is appended, which also keeps the points of one
// sender in order.
//
// An owner may cache pointsPerSeries points for each series of its budget. A sweep
// drops points whose series has left memory. Points beyond the limit are resolved on
// every request.
type cache struct {
	seed      maphash.Seed
	shards    [64]cacheShard
	resources atomic.Int64
	points    atomic.Int64
	keys      [sharedKeys]atomic.Pointer[string] // of recent new points, by hash
}

// sharedKeys and maxSharedKey bound the number and the length of the keys that points share.
const sharedKeys, maxSharedKey = 1 << 13, 512

// shareKey returns a copy of a point's key, whose hash is h. The nodes of a fleet send the
// same attributes. One copy for all saves memory, and stays in the processor's cache.
func (c *cache) shareKey(h uint64, key []byte) string {
	if len(key) > maxSharedKey {
		return string(key)
	}
	slot := &c.keys[h%sharedKeys]
	known := slot.Load()
	if known == nil || *known != string(key) {
		known = new(string(key))
		slot.Store(known)
	}
	return *known
}

type cacheShard struct {
	mu sync.RWMutex
	m  map[string]*resource
}

// pointsPerSeries is how many cache entries an owner may hold for each series
// it may have: room for a few orders of attributes.
const pointsPerSeries = 4

// A resource is one sender: a process of a node, mostly.
type resource struct {
	owner *owner
	base  []label // job, instance, group, process: on every series
	info  []label // the labels of target_info; nil if it needs none

	mu         sync.Mutex // guards the rest, while a batch is appended
	families   familySet
	first      *family // the first of the newest batch
	points     int     // of all families
	room       pointArena
	infoTo     *Series
	infoAt     int64 // time of the last target_info sample, Unix ms
	used       time.Time
	sender     labels.Labels // base, once the store of traffic has needed it
	hasTraffic bool
	gone       bool // swept out of the cache; repeat the lookup
}

// familyKey identifies a metric within a resource. Its strings point into the
// payload until a family copies them.
type familyKey struct {
	name, unit, scope, version string // the one that differs most is compared first
	kind                       kind
}

// kind is a metric's type, with its temporality and monotonicity.
type kind uint8

const (
	kindUnknown kind = iota
	kindGauge
	kindCounter      // monotonic cumulative sum
	kindCounterDelta // monotonic delta sum
	kindUpDown
	kindUpDownDelta
	kindHistogram // this and those below have a shape
	kindHistogramDelta
	kindExponential
	kindExponentialDelta
	kindSummary
)

// delta says whether the points of k hold increases rather than totals.
func (k kind) delta() bool {
	return k == kindCounterDelta || k == kindUpDownDelta || k == kindHistogramDelta || k == kindExponentialDelta
}

// kindOf returns the kind of m, and false for a type or temporality that is
// not in the data model.
func kindOf(m *wire.Metric) (kind, bool) {
	pick := func(cumulative, delta kind) (kind, bool) {
		switch m.Temporality {
		case wire.Cumulative:
			return cumulative, true
		case wire.Delta:
			return delta, true
		}
		return kindUnknown, false
	}
	switch m.Type {
	case wire.Gauge:
		return kindGauge, true
	case wire.Sum:
		if m.Monotonic {
			return pick(kindCounter, kindCounterDelta)
		}
		return pick(kindUpDown, kindUpDownDelta)
	case wire.Histogram:
		return pick(kindHistogram, kindHistogramDelta)
	case wire.Exponential:
		return pick(kindExponential, kindExponentialDelta)
	case wire.Summary:
		return kindSummary, true
	}
	return kindUnknown, false
}

// named holds a metric's translated name. All resources share it, because a fleet
// has few metrics and many nodes.
type named struct {
	key  familyKey
	name string // Prometheus name, with unit and type suffixes
	unit string // in Prometheus's words
}

// names interns translated metric names. It is safe for concurrent use.
type names struct {
	mu sync.RWMutex
	m  map[familyKey]*named
}

// maxNamed bounds names; those beyond it are made for each resource.
const maxNamed = 20_000

// get returns the translated name for key. It copies what it keeps.
func (t *names) get(key familyKey) (*named, error) {
	t.mu.RLock()
	n := t.m[key]
	t.mu.RUnlock()
	if n != nil {
		return n, nil
	}
	key.scope, key.version = strings.Clone(key.scope), strings.Clone(key.version)
	key.name, key.unit = strings.Clone(key.name), strings.Clone(key.unit)
	name, err := metricName(key)
	if err != nil {
		return nil, err
	}
	if len(name) > maxNameBytes {
		return nil, fmt.Errorf("metric name is longer than %d bytes", maxNameBytes)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.m[key]; n != nil {
		return n, nil
	}
	n = &named{key, name, (&otlptranslator.UnitNamer{}).Build(key.unit)}
	if t.m == nil {
		t.m = map[familyKey]*named{}
	}
	if len(t.m) < maxNamed {
		t.m[key] = n
	}
	return n, nil
}

// A family is one metric of one resource.
type family struct {
	base []label // of its series: those of the resource, and the scope
	*named
	points pointSet
	first  *point  // the first of the newest batch
	after  *family // its successor in the last batch

	// bounds caches the newest histogram point's bounds, which most points of a metric
	// share.
	bounds *bounds

	// passing marks a family beyond the resource's limit. Its points are not cached.
	passing bool

	// at and before are the times of the last two exports, in Unix ms. A series that
	// first appears at `at` was zero at `before`.
	at, before int64

	mark *Series // nil until an export is sparse
}

// A point is one attribute set of a family, with its series and cached layout.
type point struct {
	next *point // of the family's pointSet, as are hash and key
	hash uint64
	key  string

	after *point // its successor in the last batch

	series   *Series
	shape    *shape // of histograms and summaries; nil for numbers
	exemplar uint64 // time of the newest, Unix ns

	// own is the storage for the series, if this point creates it. Nearly every
	// series has exactly one point.
	own Series
}

// A shape is the cached layout of a histogram or summary point.
type shape struct {
	layout    *layout     // of native histograms whose buckets vary
	held      *recyclable // the newest sample, see native
	newest    int64       // its time, Unix ms
	bounds    *bounds     // of explicit histograms
	quantiles []float64   // of summaries
	classic   []*Series   // classic series: see classicSeries, summarySeries
}

// alive reports whether all the point's series are still in the table.
func (p *point) alive() bool {
	if p.series != nil && p.series.dead.Load() {
		return false
	}
	if p.shape == nil {
		return true
	}
	for _, s := range p.shape.classic {
		if s.dead.Load() {
			return false
		}
	}
	return true
}

func newCache() *cache {
	c := &cache{seed: maphash.MakeSeed()}
	for i := range c.shards {
		c.shards[i].m = map[string]*resource{}
	}
	return c
}

func (c *cache) hash(key []byte) uint64 { return maphash.Bytes(c.seed, key) }

func (c *cache) shard(key []byte) *cacheShard {
	return &c.shards[c.hash(key)%uint64(len(c.shards))]
}

// get returns the resource of key, or nil.
func (c *cache) get(key []byte) *resource {
	sh := c.shard(key)
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return sh.m[string(key)]
}

// put adds r unless another writer was faster, and returns the cached resource.
func (c *cache) put(key []byte, r *resource) *resource {
	sh := c.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if old := sh.m[string(key)]; old != nil {
		return old
	}
	sh.m[string(key)] = r
	c.resources.Add(1)
	return r
}

// forget drops r, which was swept.
func (c *cache) forget(key []byte, r *resource) {
	sh := c.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.m[string(key)] == r {
		delete(sh.m, string(key))
		c.resources.Add(-1)
	}
}

// sweep drops points whose series is gone, and resources that are empty or
// were not used since the given time.
func (c *cache) sweep(idleSince time.Time) {
	for i := range c.shards {
		sh := &c.shards[i]
		sh.mu.RLock()
		all := make(map[string]*resource, len(sh.m))
		for k, r := range sh.m {
			all[k] = r
		}
		sh.mu.RUnlock()
		for k, r := range all {
			if !c.sweepResource(r, idleSince) {
				continue
			}
			c.forget([]byte(k), r)
		}
	}
}

// ForgetNode frees what the store has cached to decode a node's exports. The node's
// series stay, and leave memory when the TSDB next writes a block.
func (s *Store) ForgetNode(id binnacle.NodeID) {
	for i := range s.cache.shards {
		sh := &s.cache.shards[i]
		its := map[string]*resource{}
		sh.mu.RLock()
		for k, r := range sh.m {
			if r.owner.managed && r.owner.instance == string(id) {
				its[k] = r
			}
		}
		sh.mu.RUnlock()
		for k, r := range its {
			if s.cache.sweepResource(r, time.Now()) {
				s.cache.forget([]byte(k), r)
			}
		}
	}
}

// sweepResource reports whether r should be dropped, and if so marks it as gone.
func (c *cache) sweepResource(r *resource, idleSince time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	dropped := 0
	idle := r.used.Before(idleSince)
	r.families.drop(func(f *family) bool {
		dropped += f.points.drop(func(p *point) bool { return idle || !p.alive() })
		return f.points.n == 0
	})
	if dropped > 0 {
		r.forgetOrder()
	}
	c.points.Add(-int64(dropped))
	r.owner.points.Add(-int64(dropped))
	r.points -= dropped
	r.gone = r.points == 0
	return r.gone
}

// forgetOrder clears the successor links, which may point to dropped entries.
func (r *resource) forgetOrder() {
	r.first = nil
	for _, f := range r.families.list {
		f.first, f.after = nil, nil
		f.points.each(func(p *point) { p.after = nil })
	}
}

const (
	// sweepInterval is often enough to give budgets back soon after the TSDB
	// dropped series, which it does every two hours.
	sweepInterval = 5 * time.Minute
	// idleAfter is beyond the time that a series without samples stays in the
	// TSDB's memory.
	idleAfter = 4 * time.Hour
)

// sweep evicts the entries that no sender uses any more.
func (s *Store) sweep(now time.Time) {
	s.cache.sweep(now.Add(-idleAfter))
	s.table.dropUnborn()
	s.table.dropDiscarded(now)
	s.table.dropOwners()
	s.scraped.sweep()
	s.sweepMeta()
}

// appendResourceKey appends a sender's cache key. The authenticated origin comes
// before the attributes, so a payload cannot reach another sender's entry. The
// encoding is unambiguous: each value has a fixed size or a length prefix.
func appendResourceKey(b []byte, o binnacle.Origin, attrs wire.Attrs) []byte {
	if o.Managed {
		b = append(b, 1)
		b = appendBytes(b, string(o.Node))
		b = appendBytes(b, string(o.Group))
	} else if ownTelemetry(o) {
		b = append(b, 2)
	} else {
		b = append(b, 0)
	}
	for i := range attrs {
		v := &attrs[i].Value
		b = appendBytes(b, attrs[i].Key)
		b = append(b, byte(v.Type))
		switch v.Type {
		case wire.Empty:
		case wire.Int, wire.Bool:
			b = binary.LittleEndian.AppendUint64(b, uint64(v.Int()))
		case wire.Double:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Double()))
		default: // strings; others are rare enough for their text
			b = appendBytes(b, v.View())
		}
	}
	return b
}

func appendBytes(b []byte, s string) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	return append(b, s...)
}
