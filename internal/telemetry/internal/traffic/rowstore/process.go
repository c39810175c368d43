package rowstore

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// A Sender is one process of a gateway.
type Sender struct {
	// Labels are the labels that all its series have: job, instance, group and process. They identify it.
	Labels labels.Labels
	// Node and Group are where its traffic is shown.
	Node    binnacle.NodeID
	Group   binnacle.Group
	Managed bool
}

// A process is a Sender with what is known of its exports. An aggregate is a process without a node,
// which stands for all processes that differ only in their nodes. DB.mu guards all fields but id.
type process struct {
	Sender
	increases.Timeline
	id, aggregate uint32
	oldest        int64 // the time of its oldest row
	sent          tally.Signals
	// predecessor is the ID of the process that had the same labels before, or 0. It follows from the order of IDs.
	predecessor uint32
	// untracked is the time of its last export with a stream that has no rows of its own, or 0.
	untracked int64
	// refused is when an export from one of its addresses was last refused, or 0.
	refused int64
	// shift is the Export.Shift of its last export. Start times before doubtedStarts show no reset; see followShift.
	shift, doubtedStarts int64
	// unstoredSince is the time from which it counts if it began on a full disk, and otherwise 0. It is not stored.
	unstoredSince int64

	*live // nil unless its streams are in memory
}

// live is the part of a process that is not stored, because its rows add up to it.
type live struct {
	metrics map[family]*metric
	heard   int64 // by the manager's clock, as is waiting
	waiting int64 // when a gap last opened or shrank
	// service is the Export.ServiceName of its last export. Pending increases are counted without an export.
	service   string
	inherited map[uint64]Inherited
	pending   pendingCache
	// unstored has the pending increases of split exports while the disk is full.
	unstored        []remainder
	replicas        replicas
	unrouted        unrouted
	lostStreams     int64 // the value of untracked when the streams were restored
	addressKey      addresses.Key
	budget          Budget
	charged, hidden int // streams
}

// A metric holds the streams of one family of a process.
type metric struct {
	family   family
	streams  map[uint32]*stream
	overflow map[uint64]*stream // see Writer.addOverflow
	deltas   map[*stream]*deltaLog
	present  int // streams that are not absent
	unlisted int
	increases.MetricTimes
	// counted has the newest time at which it had requests, and at which it had calls.
	counted [2]int64

	// The rest is about the export being written.
	export uint32
	increases.Form
	time  int64
	seen  int
	timed bool // see AttrSet.timed
}

// A stream is one attribute set of one process, with its newest point.
type stream struct {
	start, at int64
	last      traffic.Encoder // a packed value
	export    uint32          // the last one that had it
	absent    bool
	unlisted  bool // see Writer.admit
	ended     bool // see Writer.endEarlierRun
	continued bool // another stream has taken over its last point
}

func (s *stream) point() increases.PackedPoint {
	in := traffic.NewDecoder(s.last)
	return increases.PackedPoint{Start: s.start, At: s.at, Packed: in.Packed()}
}

// set keeps a copy of p. scratch spares it the room to grow.
func (s *stream) set(p *increases.PackedPoint, scratch *traffic.Encoder) {
	*scratch = (*scratch)[:0]
	scratch.Packed(&p.Packed)
	if cap(s.last) < len(*scratch) {
		s.last = nil
	}
	s.start = p.Start
	s.at = p.At
	s.last = append(s.last[:0], *scratch...)
}

func (m *metric) setAbsent(s *stream, absent bool) {
	switch {
	case absent && !s.absent:
		m.present--
	case s.absent && !absent:
		m.present++
	}
	s.absent = absent
}

func (l *live) metric(f family) *metric {
	if l.metrics[f] == nil {
		l.metrics[f] = &metric{family: f, streams: map[uint32]*stream{}}
	}
	return l.metrics[f]
}

func (p *process) isAggregate() bool { return p.id == p.aggregate }

// ofService stands for the signals of a process that is no gateway's.
const ofService tally.Signals = 1 << 15

// ofKrakenD is among the signals of a stock KrakenD's process.
const ofKrakenD tally.Signals = 1 << 14

// inParts is among the signals of a process of which an export has come in several parts.
const inParts tally.Signals = 1 << 13

func (p *process) splits() bool { return p.sent&inParts != 0 }

func (p *process) isKrakenD() bool { return p.sent&ofKrakenD != 0 }

func (p *process) isService() bool { return p.sent&ofService != 0 }

func (s *Sender) identity(out traffic.Encoder) traffic.Encoder {
	out.Labels(s.Labels)
	out.Bool(s.Managed)
	if s.Node == "" {
		out.String(string(s.Group))
	}
	return out
}

func (p *process) encode(out traffic.Encoder) traffic.Encoder {
	out.Labels(p.Labels)
	out.String(string(p.Node))
	out.String(string(p.Group))
	out.Bool(p.Managed)
	out.Uint(uint64(p.aggregate))
	for _, t := range [...]int64{p.oldest, p.First, p.Before, p.Newest, p.Doubt} {
		out.Int(t)
	}
	out.Bool(p.Shared)
	out.Bool(p.Sparse)
	out.Uint(uint64(p.sent))
	out.Uint(uint64(len(p.Gaps)))
	for _, h := range p.Gaps {
		out.Int(h.From)
		out.Int(h.To)
		out.Bool(h.Open)
	}
	out.Int(p.EarlierInterval)
	out.Int(p.untracked)
	out.Int(p.refused)
	out.Int(p.shift)
	out.Int(p.doubtedStarts)
	return out
}

func decodeProcess(b []byte) (*process, error) {
	in := traffic.NewDecoder(b)
	p := &process{
		Sender:    Sender{Labels: in.Labels(), Node: binnacle.NodeID(in.String()), Group: binnacle.Group(in.String()), Managed: in.Bool()},
		aggregate: uint32(in.Uint()),
		oldest:    in.Int(),
		Timeline:  increases.Timeline{First: in.Int(), Before: in.Int(), Newest: in.Int(), Doubt: in.Int(), Shared: in.Bool(), Sparse: in.Bool()},
		sent:      tally.Signals(in.Uint()),
	}
	p.OfNode = p.Managed
	for range in.Len() {
		p.Gaps = append(p.Gaps, increases.Gap{From: in.Int(), To: in.Int(), Open: in.Bool()})
	}
	for _, optional := range []*int64{&p.EarlierInterval, &p.untracked, &p.refused, &p.shift, &p.doubtedStarts} { // Version 0.4 neither writes nor reads these.
		if in.More() {
			*optional = in.Int()
		}
	}
	return p, in.Err()
}

func (db *DB) addProcessLocked(p *process) {
	db.processes = put(db.processes, p.id, p)
	if p.id >= db.meta.firstProcess {
		identity := string(p.identity(nil))
		if earlier := db.senders[identity]; earlier != nil && earlier.id < p.id {
			p.predecessor = earlier.id
		}
		db.senders[identity] = p
	}
}

// aggregateLocked returns the ID of the aggregate of s. Aggregates never expire, so all services share one.
func (db *DB) aggregateLocked(b batch, s Sender, service bool) uint32 {
	if service {
		s = Sender{}
	}
	s.Labels = labels.NewBuilder(s.Labels).Del(NodeLabels...).Labels()
	s.Node = ""
	p := db.senders[string(s.identity(nil))]
	if p == nil {
		id := uint32(len(db.processes))
		p = &process{Sender: s, id: id, aggregate: id}
		db.addProcessLocked(p)
		b.set(numberedKey(keyProcess, id), p.encode(nil))
	}
	return p.id
}

// Streams calls f with the labels of each stream that is charged to b, without those of its sender.
func (db *DB) Streams(b Budget, f func(labels.Labels)) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for p := range db.awake {
		for _, m := range p.metrics {
			if p.budget != b || m.Hidden {
				continue
			}
			for id, st := range m.streams {
				if s := get(db.attrSets.byID, id); s != nil && !st.unlisted {
					f(s.Labels)
				}
			}
		}
	}
}

// Newest returns the time of the newest export, or 0. It can lie in the future after a run with a wrong clock.
func (db *DB) Newest() (at int64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, p := range db.senders {
		at = max(at, p.Newest)
	}
	return at
}

// bandsOf returns the bands of the senders that are no aggregates, in order.
func bandsOf(senders map[uint32]*Sender) []uint32 {
	var bands []uint32
	for id, s := range senders {
		if s.Node != "" {
			bands = append(bands, bandOf(id))
		}
	}
	slices.Sort(bands)
	return slices.Compact(bands)
}
