package trafficdb

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Sender is one process of a gateway.
type Sender struct {
	// Labels are those that all its series have: job, instance, group and process. They identify it.
	Labels labels.Labels
	// Node and Group are where its traffic is shown.
	Node    binnacle.NodeID
	Group   binnacle.Group
	Managed bool
}

// A process is a Sender with what is known of its exports. A cohort is a process without a node,
// which stands for all that differ only in that. DB.mu guards all but id.
type process struct {
	Sender
	id, cohort uint32
	// oldest is the time of its oldest row. first, before and newest are those of its exports: the
	// first to arrive, the last but one, and the last.
	oldest, first, before, newest int64
	// doubt is a time before which its streams may have counted more than the store knows.
	doubt int64
	// shared says that replicas have sent under its labels, and sparse that it has left out points.
	shared, sparse bool
	sent           tally.Signals
	holes          []hole // in order

	*live // nil unless its streams are in memory
}

// live is the part of a process that is not stored, because its rows add up to it.
type live struct {
	metrics         map[family]*metric
	heard           int64 // by the manager's clock, as is waiting
	waiting         int64 // since when it has an open hole
	inherited       map[uint64]Inherited
	replicas        replicas
	routed          map[tally.Key]uint64 // see Writer.countUnrouted
	budget          Budget
	charged, hidden int // streams
}

// A metric holds the streams of one family of a process.
type metric struct {
	family   family
	streams  map[uint32]*stream
	present  int // streams that are not absent
	unlisted int
	// at is the time of its newest export, and whole that of the newest that was not sparse.
	at, whole int64
	refused   int64 // the time of the last export with a stream over a limit

	// The rest is about the export being written.
	export uint32
	Form
	time  int64
	seen  int
	timed bool // see Shape.timed
}

// A stream is one shape of one process, with its newest point.
type stream struct {
	start, at int64
	last      output // a packed value
	export    uint32 // the last one that had it
	absent    bool
	unlisted  bool // see Writer.admit
}

// A point is a Point with a packed value.
type point struct {
	start, at int64
	packed
}

func (s *stream) point() point {
	in := input{b: s.last}
	return point{s.start, s.at, in.packed()}
}

// set keeps a copy of p. scratch spares it the room to grow.
func (s *stream) set(p *point, scratch *output) {
	*scratch = (*scratch)[:0]
	scratch.packed(&p.packed)
	if cap(s.last) < len(*scratch) {
		s.last = nil
	}
	s.start, s.at, s.last = p.start, p.at, append(s.last[:0], *scratch...)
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

// points returns the streams in the form of Options.Inherit.
func (l *live) points(shapes []*Shape) map[uint64]Inherited {
	all := map[uint64]Inherited{}
	for _, m := range l.metrics {
		for id, st := range m.streams {
			if s, last := get(shapes, id), st.point(); s != nil {
				p := Inherited{last.at, float64(int64(last.sum)) / s.perUnit(), last.packed}
				if s.Kind == Counter {
					p.Number = float64(last.count) / s.perUnit()
				}
				all[s.inheritanceKey()] = p
			}
		}
	}
	return all
}

func (p *process) isCohort() bool { return p.id == p.cohort }

// ofService stands for the signals of a process that is no gateway's.
const ofService tally.Signals = 1 << 15

func (p *process) isService() bool { return p.sent&ofService != 0 }

func (s *Sender) identity(out output) output {
	out.labels(s.Labels)
	out.bool(s.Managed)
	if s.Node == "" {
		out.string(string(s.Group))
	}
	return out
}

func (p *process) encode(out output) output {
	out.labels(p.Labels)
	out.string(string(p.Node))
	out.string(string(p.Group))
	out.bool(p.Managed)
	out.uint(uint64(p.cohort))
	for _, t := range [...]int64{p.oldest, p.first, p.before, p.newest, p.doubt} {
		out.int(t)
	}
	out.bool(p.shared)
	out.bool(p.sparse)
	out.uint(uint64(p.sent))
	out.uint(uint64(len(p.holes)))
	for _, h := range p.holes {
		out.int(h.from)
		out.int(h.to)
		out.bool(h.open)
	}
	return out
}

func decodeProcess(b []byte) (*process, error) {
	in := input{b: b}
	p := &process{
		Sender: Sender{in.labels(), binnacle.NodeID(in.string()), binnacle.Group(in.string()), in.bool()},
		cohort: uint32(in.uint()), oldest: in.int(), first: in.int(), before: in.int(), newest: in.int(), doubt: in.int(),
		shared: in.bool(), sparse: in.bool(), sent: tally.Signals(in.uint()),
	}
	for range in.len() {
		p.holes = append(p.holes, hole{in.int(), in.int(), in.bool()})
	}
	return p, in.err()
}

func (db *DB) addProcessLocked(p *process) {
	db.processes = put(db.processes, p.id, p)
	if p.id >= db.meta.firstProcess {
		db.senders[string(p.identity(nil))] = p
	}
}

// cohortLocked returns the ID of the cohort of s. Cohorts never expire, so all services share one.
func (db *DB) cohortLocked(b batch, s Sender, service bool) uint32 {
	if service {
		s = Sender{}
	}
	s.Labels, s.Node = labels.NewBuilder(s.Labels).Del(nodeLabels...).Labels(), ""
	p := db.senders[string(s.identity(nil))]
	if p == nil {
		id := uint32(len(db.processes))
		p = &process{Sender: s, id: id, cohort: id}
		db.addProcessLocked(p)
		b.set(numberedKey(keyProcess, id), p.encode(nil))
	}
	return p.id
}

// silence returns the time after which the streams of p leave memory.
func (p *process) silence() int64 {
	if p.Managed {
		return max(2*minute, p.patience())
	}
	return 15 * minute
}

func (db *DB) wakeLocked(p *process) {
	now := time.Now().UnixMilli()
	p.live, db.awake[p] = &live{metrics: map[family]*metric{}, heard: now, waiting: now, replicas: replicas{unknown: p.newest}}, true
}

func (db *DB) releaseLocked(p *process) {
	clear(p.metrics)
	db.chargeLocked(p)
	p.live = nil
	delete(db.awake, p)
}

// restoreLocked rebuilds the streams of p from its rows. It does the same for the others in those
// blocks that were running when the store was closed, since they will export soon.
func (db *DB) restoreLocked(p *process) (err error) {
	if db.volatile() {
		db.wakeLocked(p)
		return nil
	}
	r, err := db.newReaderLocked(context.Background())
	if err != nil {
		return err
	}
	defer r.close()
	band, wanted, newest := bandOf(p.id), map[uint32]bool{}, p.newest
	for id := band * processesPerBand; bandOf(id) == band; id++ {
		if o := get(db.processes, id); o == p || o != nil && o.live == nil && p.newest < db.opened && o.newest > p.newest-minute && o.newest < db.opened {
			wanted[id], newest = true, max(newest, o.newest)
			db.wakeLocked(o)
			defer func() {
				if err != nil {
					db.releaseLocked(o)
				}
			}()
		}
	}
	var c cursor
	var scratch output
	var buckets arena
	for name := range r.names {
		sel := selection{family: familyOf(name), bands: []uint32{band}, shards: allShards, buckets: true}
		end := ceil(newest+minute, hour)
		all, err := r.tracks(sel, end, end, minutes, math.MaxInt, func(x *row) bool { return wanted[x.process] })
		if err != nil {
			return err
		}
		for _, t := range all {
			c.open(t, math.MaxInt64)
			if !c.chain.used {
				continue
			}
			owner := db.processes[t.process]
			m, s := owner.metric(sel.family), &stream{absent: true}
			buckets = buckets[:0]
			s.set(&point{at: c.chainedAt, packed: buckets.pack(&c.chain)}, &scratch)
			m.streams[t.shape.id], m.at, m.whole = s, max(m.at, s.at), owner.newest-sparse.MaxAge.Milliseconds()
			m.setAbsent(s, !c.present)
		}
	}
	return nil
}

// releaseIdleLocked frees the streams of silent processes, and those that exports have lacked for a day.
func (db *DB) releaseIdleLocked(now int64) {
	for p := range db.awake {
		silence, unstored := p.silence(), db.volatile() || db.ahead.Load()
		if unstored && db.hidden < db.maxHidden/2 { // No rows could restore its streams.
			silence = hour
		}
		if now-p.heard > silence && !p.waits() {
			db.releaseLocked(p)
			if unstored {
				p.doubt = p.newest + sameExport
			}
			continue
		}
		for _, m := range p.metrics {
			if m.present < len(m.streams) {
				maps.DeleteFunc(m.streams, func(_ uint32, s *stream) bool {
					gone := s.absent && m.at-s.at > day
					m.setUnlisted(s, s.unlisted && !gone)
					return gone
				})
			}
		}
		p.replicas.release(p.newest - p.silence())
		db.chargeLocked(p)
	}
	maps.DeleteFunc(db.told, func(_ uint64, at int64) bool { return now-at > day })
	maps.DeleteFunc(db.nodes, func(_ binnacle.NodeID, n *node) bool { return now-n.newest > day })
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
				if s := get(db.shapes.byID, id); s != nil && !st.unlisted {
					f(s.Labels)
				}
			}
		}
	}
}
