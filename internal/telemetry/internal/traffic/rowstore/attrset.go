package rowstore

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// Kind is the type of a metric. It is stored, so only append.
type Kind uint8

// The kinds.
const (
	KindCounter Kind = iota
	KindExponential
	KindExplicit
)

// An AttrSet is a metric with one set of attributes: a series without its sender. All nodes and restarts
// share it. It must not be changed once a Writer has seen it.
type AttrSet struct {
	// Labels has the metric's name and the point's attributes.
	Labels labels.Labels
	Kind   Kind
	// Bounds are the upper bounds of explicit buckets.
	Bounds []float64
	// Micro says that sums and counters are kept in millionths. Otherwise they are whole numbers.
	Micro bool
	Meaning

	id                uint32
	withoutEndpointID uint32 // the attribute set in the pre-aggregate byNode
	family            family
	shard             uint8
	isOthers          bool
	stage             *krakend.Stage // nil unless its labels are those of one
	// overflow is set if the store has no room for s, which then has no ID. See Writer.addOverflow.
	overflow *overflow

	// DB.mu guards the rest.
	usedOn  int64 // the day of its newest point
	managed bool  // a node has sent it
}

// Meaning says what a series counts, whatever its dialect.
type Meaning struct {
	// Signal is tally.NoSignal for a series that only PromQL reads.
	Signal tally.Signal
	// Key has no fields of the sender.
	Key tally.Key
	// Milliseconds says that durations are not in seconds.
	Milliseconds bool
}

// PerUnit returns what a stored sum or counter is divided by.
func (s *AttrSet) PerUnit() float64 {
	if s.Micro {
		return 1e6
	}
	return 1
}

// Name returns the name of the metric.
func (s *AttrSet) Name() string { return s.Labels.Get(NameLabel) }

// Alias returns the name under which a metric is counted a second time. Names with a space are no
// metrics, and PromQL does not see them.
func Alias(name string) string { return name + " again" }

// OfServices returns the name under which a metric of other senders than gateways is counted.
func OfServices(name string) string { return name + " of services" }

// inheritanceKey returns the key of s in the result of Options.Inherit.
func (s *AttrSet) inheritanceKey() uint64 {
	name, _, _ := strings.Cut(s.Name(), " ")
	return labels.NewBuilder(s.Labels).Set(NameLabel, name).Labels().Hash()
}

// NameLabel is the label with the name of a metric.
const NameLabel = "__name__"

var (
	// SenderLabels are the labels that no attribute set has. The pre-aggregate byEndpoint lacks NodeLabels, and the pre-aggregate
	// byNode lacks EndpointLabels.
	SenderLabels   = []string{binnacle.LabelGroup, binnacle.LabelInstance, binnacle.LabelJob, binnacle.LabelProcess}
	NodeLabels     = []string{binnacle.LabelInstance, binnacle.LabelProcess}
	EndpointLabels = []string{tally.LabelMethod, tally.LabelRoute, "http_method", "url_template", "url_path", "krakend_endpoint_route", "router"}
)

func (s *AttrSet) withoutEndpoint() *AttrSet {
	narrow := *s
	b := labels.NewBuilder(s.Labels).Del(EndpointLabels...)
	if s.Labels.Has(othersLabel) {
		b.Set(othersLabel, "all")
	}
	narrow.Labels = b.Labels()
	narrow.Key.Method = ""
	narrow.Key.Route = ""
	return &narrow
}

// identity encodes the exported fields.
func (s *AttrSet) identity() (out traffic.Encoder) {
	out.Labels(s.Labels)
	out.Uint(uint64(s.Kind))
	out.Bool(s.Micro)
	out.Uint(uint64(s.Signal))
	out.Bool(s.Milliseconds)
	k := &s.Key
	for _, text := range [...]string{k.Method, k.Route, string(k.Backend), k.ErrorType, string(k.Reason)} {
		out.String(text)
	}
	out.Uint(uint64(k.Outcome))
	out.Uint(uint64(k.Status))
	out.Bool(k.Derived)
	out.Bool(k.Empty)
	out.Uint(uint64(len(s.Bounds)))
	for _, b := range s.Bounds {
		out.Float(b)
	}
	return out
}

func (s *AttrSet) encode() []byte {
	out := s.identity()
	out.Bool(s.managed)
	out.Uint(uint64(s.withoutEndpointID))
	out.Int(s.usedOn / traffic.Day)
	return out
}

func decodeAttrSet(b []byte) (*AttrSet, error) {
	in := traffic.NewDecoder(b)
	s := &AttrSet{Labels: in.Labels(), Kind: Kind(in.Uint()), Micro: in.Bool()}
	s.Signal = tally.Signal(in.Uint())
	s.Milliseconds = in.Bool()
	s.Key = tally.Key{
		Method: in.String(), Route: in.String(), Backend: binnacle.BackendID(in.String()), ErrorType: in.String(), Reason: reason.Reason(in.String()),
		Outcome: binnacle.Outcome(in.Uint()), Status: int(in.Uint()), Derived: in.Bool(), Empty: in.Bool(),
	}
	for range in.Len() {
		s.Bounds = append(s.Bounds, in.Float())
	}
	s.managed = in.Bool()
	s.withoutEndpointID = uint32(in.Uint())
	s.usedOn = in.Int() * traffic.Day
	if s.Kind > KindExplicit || s.Key.Outcome >= binnacle.NumOutcomes {
		in.Fail()
	}
	return s, in.Err()
}

// attrSets numbers the attribute sets. Its slices are only appended to, so readers may keep them.
type attrSets struct {
	byID       []*AttrSet // has nil for those that have expired
	byIdentity map[uint64]*AttrSet
	byName     map[string][]*AttrSet
	// bySignal has the names that have had a set with a signal.
	bySignal map[tally.Signal][]string
	// calls has the backends that each route has called.
	calls map[call]bool
	// ofHistory has those that make the krakend.History of each route.
	ofHistory map[string][]*AttrSet
}

type call struct {
	backend binnacle.BackendID
	route   string
}

var identitySeed = maphash.MakeSeed()

func newAttrSets(next uint32) attrSets {
	return attrSets{
		byID: make([]*AttrSet, max(next, heartbeatID+1)), byIdentity: map[uint64]*AttrSet{}, byName: map[string][]*AttrSet{},
		bySignal: map[tally.Signal][]string{}, calls: map[call]bool{}, ofHistory: map[string][]*AttrSet{},
	}
}

func (all *attrSets) find(s *AttrSet) *AttrSet {
	return all.byIdentity[maphash.Bytes(identitySeed, s.identity())]
}

// number gives s its ID, and its place in blocks.
func (s *AttrSet) number(id uint32) {
	s.id, s.family = id, familyOf(s.Name())
	s.shard = s.findShard()
	s.stage = krakend.StageOf(s.Labels)
	s.isOthers = s.Labels.Has(othersLabel)
}

func (s *AttrSet) findShard() uint8 {
	if shard, err := strconv.ParseUint(s.Labels.Get(othersLabel), 10, 8); err == nil {
		return uint8(shard % routeShards)
	}
	return uint8(xxhash.Sum64String(cmp.Or(s.Key.Route, s.Labels.Get(tally.LabelRoute))) % routeShards)
}

func (all *attrSets) add(s *AttrSet) {
	all.byID = put(all.byID, s.id, s)
	all.byIdentity[maphash.Bytes(identitySeed, s.identity())] = s
	all.byName[s.Name()] = append(all.byName[s.Name()], s)
	if s.Signal != tally.NoSignal && !slices.Contains(all.bySignal[s.Signal], s.Name()) {
		all.bySignal[s.Signal] = append(all.bySignal[s.Signal], s.Name())
	}
	if s.Signal <= tally.Calls && s.Key.Backend != "" && s.Key.Route != "" {
		all.calls[call{s.Key.Backend, s.Key.Route}] = true
	}
	if route := krakend.RouteOfHistory(s.Signal, s.Labels, s.stage); route != "" {
		all.ofHistory[route] = append(all.ofHistory[route], s)
	}
}

// put sets an element of a list, which it grows if necessary.
func put[T any](list []*T, id uint32, v *T) []*T {
	list = append(list, make([]*T, max(int(id)+1-len(list), 0))...)
	list[id] = v
	return list
}

// get returns an element of a list, or nil.
func get[T any](list []*T, id uint32) *T {
	if int(id) >= len(list) {
		return nil
	}
	return list[id]
}

// internLocked returns the attribute set that equals s, which may be s.
func (db *DB) internLocked(s *AttrSet) *AttrSet {
	if known := db.attrSets.find(s); known != nil {
		return known
	}
	s.withoutEndpointID = uint32(len(db.attrSets.byID))
	s.usedOn = 0
	if narrow := s.withoutEndpoint(); narrow.Key != s.Key || narrow.Labels.Len() != s.Labels.Len() {
		s.withoutEndpointID = db.internLocked(narrow).id
	}
	s.number(uint32(len(db.attrSets.byID)))
	db.attrSets.add(s)
	return s
}

// touch stores an attribute set if it is new, if the day of at is its first use on that day, or if a
// node sends it for the first time. It does the same for the set without the endpoint.
func (w *Writer) touch(s *AttrSet, at int64) { w.db.touchLocked(w.batch, s, at, w.p.Managed) }

func (db *DB) touchLocked(b batch, s *AttrSet, at int64, managed bool) {
	for ; s != nil; s = get(db.attrSets.byID, s.withoutEndpointID) {
		becomesManaged := managed && !s.managed
		if at < s.usedOn+traffic.Day && !becomesManaged {
			return
		}
		s.usedOn = max(s.usedOn, traffic.Floor(at, traffic.Day))
		s.managed = s.managed || managed
		b.set(numberedKey(keyAttrSet, s.id), s.encode())
	}
}

// AttrSetOf returns the newest attribute set of a series, or nil.
func (db *DB) AttrSetOf(series labels.Labels) *AttrSet {
	db.mu.Lock()
	all := db.attrSets.byName[series.Get(NameLabel)]
	db.mu.Unlock()
	series = labels.NewBuilder(series).Del(SenderLabels...).Labels()
	for _, s := range slices.Backward(all) {
		if labels.Equal(s.Labels, series) {
			return s
		}
	}
	return nil
}

// Names returns the metrics that selects chooses. selects must not call db.
func (db *DB) Names(selects func(name string) bool) (found []string) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for name := range db.attrSets.byName {
		if selects(name) {
			found = append(found, name)
		}
	}
	return found
}
