package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunks"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// errSeriesLimit is wrapped by the error of a point that would create a series
// over a limit.
var errSeriesLimit = errors.New("series limit reached")

// An owner is a budget of series. Each sender has one, and unmanaged senders also
// share a parent. The manager is exempt from the shared and total limits, so it
// stays observable when they are reached.
type owner struct {
	name     string
	instance string
	managed  bool
	own      bool // the manager itself
	max      int64
	parent   *owner
	series   atomic.Int64 // series of the owner that are in memory
	streams  atomic.Int64 // how many of these series are streams of traffic
	points   atomic.Int64 // cache entries of the owner, see cache.go

	refused atomic.Int64 // when a resource of it last had all its points refused, Unix ns

	limited  atomic.Bool // its limit was hit since the last check
	reported time.Time   // time of its last limit event; guarded by table.ownersMu
}

// checkLimit returns an error if o may not add a series, and marks the owner whose limit
// was hit.
func (t *table) checkLimit(o *owner) error {
	n, most := o.series.Load(), o.max
	if n < most && o.parent != nil {
		// A dynamic threshold, as in the shared buffers of switches: a sender may
		// hold a multiple of what is left. So heavy senders converge on equal
		// shares, and a new one always finds room.
		left := o.parent.max - o.parent.weight()
		if o.weight() >= shareOfLeft*left {
			o.parent.limited.Store(true)
			t.limited.Store(true)
			return fmt.Errorf("%w: %s has %d series, and %s have %d of at most %d; the rest is reserved for other senders", errSeriesLimit, o.name, o.weight(), o.parent.name, o.parent.weight(), o.parent.max)
		}
	}
	if n >= most {
		o.limited.Store(true)
		t.limited.Store(true)
		return fmt.Errorf("%w: %s has %d series, at most %d are allowed", errSeriesLimit, o.name, n, most)
	}
	return nil
}

// shareOfLeft is the multiple of the remaining shared budget that one sender may
// hold. At 2, the free rest is half of a heavy sender's share.
const shareOfLeft = 2

// weight returns what o takes of a limit that senders share. Such a limit stands for memory, so a
// stream weighs less than a series.
func (o *owner) weight() int64 {
	streams := o.streams.Load()
	return o.series.Load() - streams + streams/streamsPerSeries
}

// sharedRoom returns how many more series the limit of its parent leaves to o. For a gateway, these are streams.
func (o *owner) sharedRoom() int64 {
	share := (o.weight() + o.parent.max - o.parent.weight()) * shareOfLeft / (1 + shareOfLeft)
	room := max(share-o.weight(), 0)
	if o.streams.Load() > 0 {
		return room * streamsPerSeries
	}
	return room
}

func (o *owner) addSeries(d int64) {
	for ; o != nil; o = o.parent {
		o.series.Add(d)
	}
}

// table holds one Series for each label set that senders write, so that two
// ways to say the same series (attributes in another order, names that become
// equal) share reference, delta state and budget. It learns from the TSDB when
// a series leaves memory. Safe for concurrent use.
type table struct {
	head *tsdb.Head // for the total; set before the first use
	all  *owner     // holds the limit of all series; head counts them

	// tapped owns the series that only a Tap gets. The store of traffic has charged for them.
	tapped  *owner
	traffic *rowstore.DB // may be nil
	streams atomic.Int64 // that it has in memory

	limited     atomic.Bool // some owner's limited is set
	memoryShort atomic.Bool // see Options.MemoryShort

	shards [tableShards]tableShard

	ownersMu  sync.Mutex
	owners    map[string]*owner
	unmanaged *owner
	perOwner  int64
}

// tableShard is a hash table whose chains run through the series.
type tableShard struct {
	mu      sync.Mutex
	buckets []seriesChain // a power of two; by label hash
	n       int
}

type seriesChain struct {
	head *Series
	marks
}

const tableShards = 1024

// shardOf returns the shard with all series of an instance. It stays in the processor's cache
// while a batch creates them.
func (t *table) shardOf(instance string) *tableShard {
	return &t.shards[xxhash.Sum64String(instance)%tableShards]
}

// at returns the chain for a label hash.
func (sh *tableShard) at(hash uint64) *seriesChain {
	return &sh.buckets[hash&uint64(len(sh.buckets)-1)]
}

func (sh *tableShard) add(s *Series) {
	if sh.n >= len(sh.buckets) {
		sh.grow()
	}
	sh.link(s)
	sh.n++
}

func (sh *tableShard) link(s *Series) {
	chain := sh.at(s.hash)
	s.next, chain.head = chain.head, s
	chain.mark(s.hash)
}

func (sh *tableShard) grow() {
	old := sh.buckets
	sh.buckets = make([]seriesChain, max(16, 2*len(old)))
	for _, chain := range old {
		for s := chain.head; s != nil; {
			next := s.next
			sh.link(s)
			s = next
		}
	}
}

func newTable(o Options) *table {
	t := &table{
		all:       &owner{name: "all senders together", max: int64(o.MaxSeries)},
		tapped:    &owner{own: true, max: math.MaxInt64},
		perOwner:  int64(o.MaxSeriesPerInstance),
		owners:    map[string]*owner{},
		unmanaged: &owner{name: "all unmanaged senders together", max: int64(o.MaxSeriesUnmanaged)},
	}
	for i := range t.shards {
		t.shards[i].grow()
	}
	return t
}

// ownTelemetry reports whether a batch comes from this process.
func ownTelemetry(from binnacle.Origin) bool { return !from.Managed && !from.Peer.IsValid() }

// ownerOf returns the owner of an instance, creating it if needed. A sweep drops
// owners without series or points.
func (t *table) ownerOf(from binnacle.Origin, instance string) *owner {
	key, managed, own := "u"+instance, from.Managed, ownTelemetry(from)
	switch {
	case managed:
		key = "m" + instance
	case own:
		key = "o" + instance
	}
	t.ownersMu.Lock()
	defer t.ownersMu.Unlock()
	if o := t.owners[key]; o != nil {
		return o
	}
	o := &owner{name: fmt.Sprintf("instance %q", instance), instance: instance, managed: managed, own: own, max: t.perOwner}
	if !managed && !own {
		o.parent = t.unmanaged
	}
	t.owners[key] = o
	return o
}

// limit returns how many series may be in memory.
func (t *table) limit() int64 {
	if t.memoryShort.Load() {
		return min(t.all.max, t.inMemory())
	}
	return t.all.max
}

// streamsPerSeries is how many streams of traffic take the memory of one series of the TSDB.
const streamsPerSeries = 8

// inMemory returns the series of both stores, weighted by their memory.
func (t *table) inMemory() int64 {
	return int64(t.head.NumSeries()) + t.streams.Load()/streamsPerSeries
}

// admit returns an error if there is no room for another series of o.
func (t *table) admit(o *owner) error {
	if n := t.inMemory(); n >= t.limit() && !o.own {
		t.all.limited.Store(true)
		t.limited.Store(true)
		return fmt.Errorf("%w: %d series are in memory, at most %d are allowed", errSeriesLimit, n, t.limit())
	}
	return t.checkLimit(o)
}

// intern returns the Series for lbls, and keeps lbls. A new series is charged to o
// and stored in room, which must be empty.
func (t *table) intern(room *Series, lbls labels.Labels, o *owner) (*Series, error) {
	hash := lbls.Hash()
	sh := t.shardOf(lbls.Get(binnacle.LabelInstance))
	sh.mu.Lock()
	defer sh.mu.Unlock()
	chain := sh.at(hash)
	for s := chain.head; s != nil && chain.has(hash); s = s.next {
		if s.hash == hash && labels.Equal(s.lbls, lbls) {
			s.shared.Store(true)
			return s, nil
		}
	}
	if err := t.admit(o); err != nil {
		return nil, err
	}
	room.lbls, room.owner, room.hash = lbls, o, hash
	sh.add(room)
	o.addSeries(1)
	return room, nil
}

// remove removes the series of lbls if its reference is ref, and marks it dead.
func (t *table) remove(lbls labels.Labels, ref uint64) {
	hash := lbls.Hash()
	sh := t.shardOf(lbls.Get(binnacle.LabelInstance))
	sh.mu.Lock()
	defer sh.mu.Unlock()
	at := &sh.at(hash).head
	for s := *at; s != nil; at, s = &s.next, s.next {
		if s.hash != hash || s.ref.Load() != ref || !labels.Equal(s.lbls, lbls) {
			continue
		}
		sh.unlink(at)
		return
	}
}

// unlink removes the series at a place in a chain, and marks it dead.
func (sh *tableShard) unlink(at **Series) {
	s := *at
	*at, s.next = s.next, nil
	sh.n--
	s.dead.Store(true)
	s.owner.addSeries(-1)
}

// removeProcess removes all series of one process of an instance.
func (t *table) removeProcess(instance, process string) {
	sh := t.shardOf(instance)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for i := range sh.buckets {
		for at := &sh.buckets[i].head; *at != nil; {
			if s := *at; s.lbls.Get(binnacle.LabelProcess) == process {
				sh.unlink(at)
			} else {
				at = &s.next
			}
		}
	}
}

// dropUnborn removes the series that no sample was ever stored for (all their
// points were refused), except those made since the last call.
func (t *table) dropUnborn() {
	for i := range t.shards {
		sh := &t.shards[i]
		var unborn []*Series
		sh.mu.Lock()
		for _, chain := range sh.buckets {
			for s := chain.head; s != nil; s = s.next {
				if s.ref.Load() != 0 {
					continue
				}
				if s.aged {
					unborn = append(unborn, s)
				}
				s.aged = true
			}
		}
		sh.mu.Unlock()
		for _, s := range unborn {
			t.remove(s.lbls, 0)
		}
	}
}

// SeriesInMemory returns how many series are in memory, with the manager's own.
func (s *Store) SeriesInMemory() int { return int(s.table.inMemory()) }

// Sender is how many series a sender has in memory, and how many it may have.
type Sender struct {
	Instance string
	Managed  bool
	Series   int
	Limit    int
}

// Senders returns the senders with series in memory, largest first. It leaves out
// the manager itself.
func (s *Store) Senders() []Sender {
	t := s.table
	t.ownersMu.Lock()
	defer t.ownersMu.Unlock()
	list := make([]Sender, 0, len(t.owners))
	for _, o := range t.owners {
		n := o.series.Load()
		if o.own || n == 0 {
			continue
		}
		limit := o.max
		if o.parent != nil {
			limit = min(limit, n+o.sharedRoom())
		}
		list = append(list, Sender{o.instance, o.managed, int(n), int(limit)})
	}
	slices.SortFunc(list, func(a, b Sender) int {
		return cmp.Or(cmp.Compare(b.Series, a.Series), cmp.Compare(a.Instance, b.Instance))
	})
	return list
}

// dropOwners removes the owners without series or points.
func (t *table) dropOwners() {
	t.ownersMu.Lock()
	defer t.ownersMu.Unlock()
	for k, o := range t.owners {
		if o.series.Load() == 0 && o.points.Load() == 0 {
			delete(t.owners, k)
		}
	}
}

// PreCreation allows every series. intern enforces the limits, where the sender can
// be told.
func (t *table) PreCreation(labels.Labels) error { return nil }

// PostCreation does nothing.
func (t *table) PostCreation(labels.Labels) {}

// PostDeletion is called by the TSDB after it dropped series from memory.
func (t *table) PostDeletion(gone map[chunks.HeadSeriesRef]labels.Labels) {
	for ref, lbls := range gone {
		t.remove(lbls, uint64(ref))
	}
}
