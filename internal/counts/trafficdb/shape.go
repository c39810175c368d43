package trafficdb

import (
	"cmp"
	"hash/maphash"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Kind is the type of a metric. It is stored, so only append.
type Kind uint8

// The kinds.
const (
	Counter Kind = iota
	Exponential
	Explicit
)

// A Shape is a series without its sender. All nodes and restarts share it. It must not be
// changed once a Writer has seen it.
type Shape struct {
	// Labels has the metric's name and the point's attributes.
	Labels labels.Labels
	Kind   Kind
	// Bounds are the upper bounds of explicit buckets.
	Bounds []float64
	// Micro says that sums and counters are kept in millionths. Otherwise they are whole numbers.
	Micro bool
	Meaning

	id     uint32
	wider  uint32 // the shape in the cube byNode
	family family
	shard  uint8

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

// perUnit returns what a stored sum or counter is divided by.
func (s *Shape) perUnit() float64 {
	if s.Micro {
		return 1e6
	}
	return 1
}

func (s *Shape) name() string { return s.Labels.Get(nameLabel) }

// Alias returns the name under which a metric is counted a second time. Names with a space are no
// metrics, and PromQL does not see them.
func Alias(name string) string { return name + " again" }

// OfServices returns the name under which a metric of other senders than gateways is counted.
func OfServices(name string) string { return name + " of services" }

// inheritanceKey returns the key of s in the result of Options.Inherit.
func (s *Shape) inheritanceKey() uint64 {
	name, _, _ := strings.Cut(s.name(), " ")
	return labels.NewBuilder(s.Labels).Set(nameLabel, name).Labels().Hash()
}

const nameLabel = "__name__"

var (
	// senderLabels are those that no shape has. The cube byEndpoint lacks nodeLabels, and the cube
	// byNode lacks endpointLabels.
	senderLabels   = []string{binnacle.LabelGroup, binnacle.LabelInstance, binnacle.LabelJob, binnacle.LabelProcess}
	nodeLabels     = []string{binnacle.LabelInstance, binnacle.LabelProcess}
	endpointLabels = []string{tally.LabelMethod, tally.LabelRoute, "http_method", "url_template", "url_path", "krakend_endpoint_route", "router"}
)

func (s *Shape) withoutEndpoint() *Shape {
	wider := *s
	wider.Labels = labels.NewBuilder(s.Labels).Del(endpointLabels...).Labels()
	wider.Key.Method, wider.Key.Route = "", ""
	return &wider
}

// identity encodes the exported fields.
func (s *Shape) identity() (out output) {
	out.labels(s.Labels)
	out.uint(uint64(s.Kind))
	out.bool(s.Micro)
	out.uint(uint64(s.Signal))
	out.bool(s.Milliseconds)
	k := &s.Key
	for _, text := range [...]string{k.Method, k.Route, string(k.Backend), k.ErrorType, string(k.Reason)} {
		out.string(text)
	}
	out.uint(uint64(k.Outcome))
	out.uint(uint64(k.Status))
	out.bool(k.Derived)
	out.bool(k.Empty)
	out.uint(uint64(len(s.Bounds)))
	for _, b := range s.Bounds {
		out.float(b)
	}
	return out
}

func (s *Shape) encode() []byte {
	out := s.identity()
	out.bool(s.managed)
	out.uint(uint64(s.wider))
	out.int(s.usedOn / day)
	return out
}

func decodeShape(b []byte) (*Shape, error) {
	in := input{b: b}
	s := &Shape{Labels: in.labels(), Kind: Kind(in.uint()), Micro: in.bool()}
	s.Signal, s.Milliseconds = tally.Signal(in.uint()), in.bool()
	s.Key = tally.Key{
		Method: in.string(), Route: in.string(), Backend: binnacle.BackendID(in.string()), ErrorType: in.string(), Reason: reason.Reason(in.string()),
		Outcome: binnacle.Outcome(in.uint()), Status: int(in.uint()), Derived: in.bool(), Empty: in.bool(),
	}
	for range in.len() {
		s.Bounds = append(s.Bounds, in.float())
	}
	s.managed, s.wider, s.usedOn = in.bool(), uint32(in.uint()), in.int()*day
	if s.Kind > Explicit || s.Key.Outcome >= binnacle.NumOutcomes {
		in.fail()
	}
	return s, in.err()
}

// shapes numbers the shapes. Its slices are only appended to, so readers may keep them.
type shapes struct {
	byID       []*Shape // has nil for those that have expired
	byIdentity map[uint64]*Shape
	byName     map[string][]*Shape
	// calls has the backends that each route has called.
	calls map[call]bool
}

type call struct {
	backend binnacle.BackendID
	route   string
}

var identitySeed = maphash.MakeSeed()

func newShapes(next uint32) shapes {
	return shapes{make([]*Shape, max(next, markShape+1)), map[uint64]*Shape{}, map[string][]*Shape{}, map[call]bool{}}
}

func (all *shapes) find(s *Shape) *Shape {
	return all.byIdentity[maphash.Bytes(identitySeed, s.identity())]
}

// number gives s its ID, and its place in blocks.
func (s *Shape) number(id uint32) {
	s.id, s.family = id, familyOf(s.name())
	s.shard = uint8(xxhash.Sum64String(cmp.Or(s.Key.Route, s.Labels.Get(tally.LabelRoute))) % routeShards)
}

func (all *shapes) add(s *Shape) {
	all.byID = put(all.byID, s.id, s)
	all.byIdentity[maphash.Bytes(identitySeed, s.identity())] = s
	all.byName[s.name()] = append(all.byName[s.name()], s)
	if s.Signal <= tally.Calls && s.Key.Backend != "" && s.Key.Route != "" {
		all.calls[call{s.Key.Backend, s.Key.Route}] = true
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

// internLocked returns the shape that equals s, which may be s.
func (db *DB) internLocked(s *Shape) *Shape {
	if known := db.shapes.find(s); known != nil {
		return known
	}
	s.wider, s.usedOn = uint32(len(db.shapes.byID)), 0
	if wider := s.withoutEndpoint(); wider.Key != s.Key || wider.Labels.Len() != s.Labels.Len() {
		s.wider = db.internLocked(wider).id
	}
	s.number(uint32(len(db.shapes.byID)))
	db.shapes.add(s)
	return s
}

// touch stores a shape that is new, or not yet used on the day of at.
func (w *Writer) touch(s *Shape, at int64) {
	for ; s != nil && (at >= s.usedOn+day || w.p.Managed && !s.managed); s = get(w.db.shapes.byID, s.wider) {
		s.usedOn, s.managed = max(s.usedOn, floor(at, day)), s.managed || w.p.Managed
		w.batch.set(numberedKey(keyShape, s.id), s.encode())
	}
}
