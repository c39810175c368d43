package activity

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/state/format"
)

// decodeCheckpoint reads a file's bytes.
func decodeCheckpoint(b []byte) (*checkpoint, error) {
	if len(b) < len(checkpointMagic)+4 {
		return nil, fmt.Errorf("%w: it has only %d bytes", errCheckpoint, len(b))
	}
	// First, so that damage is not taken for a newer version.
	body, tail := b[:len(b)-4], b[len(b)-4:]
	if got, want := crc32.Checksum(body, castagnoli), binary.LittleEndian.Uint32(tail); got != want {
		return nil, fmt.Errorf("%w: its checksum is %08x and should be %08x", errCheckpoint, got, want)
	}
	number, ok := strings.CutPrefix(strings.TrimSpace(string(b[:len(checkpointMagic)])), "binnacle-activity-")
	version, err := strconv.Atoi(number)
	switch {
	case !ok || err != nil || version < 1:
		return nil, fmt.Errorf("%w: it does not begin with %q", errCheckpoint, checkpointMagic)
	case version > checkpointVersion:
		return nil, format.Newer("activity", checkpointFile, version, checkpointVersion)
	}
	return decodeBody(version, body[len(checkpointMagic):])
}

func decodeBody(version int, b []byte) (*checkpoint, error) {
	r := &reader{b: b, version: version}
	c := &checkpoint{at: r.int()}
	layouts := make([]*bounds, r.len(1))
	for i := range layouts {
		upper := make([]float64, r.len(8))
		for j := range upper {
			upper[j] = r.float()
		}
		b, ok := newBounds(upper)
		if !ok && r.err == nil {
			r.fail("bounds are not in order")
		}
		layouts[i] = b
	}
	for range r.len(12) {
		c.senders = append(c.senders, r.sender(layouts))
	}
	for range r.len(9) {
		k := &key{}
		k.id.kind = kind(r.byte())
		if k.id.kind >= numKinds {
			r.fail("a key has an unknown kind")
		}
		k.id.node = binnacle.NodeID(r.str())
		k.id.backend = binnacle.BackendID(r.str())
		k.id.group = binnacle.Group(r.str())
		k.id.method, k.id.route = r.str(), r.str()
		k.id.revision = binnacle.Revision(r.uint())
		k.total, k.lastFed = r.uint(), r.int()
		c.keys = append(c.keys, k)
	}
	for range r.len(20) {
		c.rollups = append(c.rollups, r.rollup())
	}
	if version > 3 {
		r.progress(c)
	}
	if r.err == nil && len(r.b) > 0 {
		r.fail("it has trailing data")
	}
	if r.err != nil {
		return nil, r.err
	}
	return c, nil
}

func (r *reader) progress(c *checkpoint) {
	c.countedSince, c.deliveries = r.int(), map[binnacle.NodeID]*delivery{}
	for n := range c.lanes {
		c.lanes[n].written = int32(r.int())
	}
	for range r.len(8) {
		c.deliveries[binnacle.NodeID(r.str())] = &delivery{
			group: binnacle.Group(r.str()), managed: r.bool(), newest: r.int(), limit: r.int(), heard: r.int(), reached: r.int(), until: r.int(),
		}
	}
}

func (r *reader) point(layouts []*bounds) (p point) {
	p.start, p.t, p.sum, p.zero = r.int(), r.int(), r.float(), r.uint()
	layout := r.uint()
	switch {
	case layout == 0:
		exp, offset := r.int(), r.int()
		if exp < minScale || exp > scale || offset < math.MinInt32 || offset > math.MaxInt32-maxBuckets {
			r.fail("a scale or an offset is out of range")
		}
		p.exp, p.offset = int8(exp), int32(offset)
	case layout > uint64(len(layouts)):
		r.fail("a layout is missing")
	default:
		p.bounds = layouts[layout-1]
	}
	p.n = r.counts()
	if len(p.n) > maxBuckets || p.bounds != nil && len(p.n) != len(p.bounds.upper)+1 {
		r.fail("a stream has the wrong number of buckets")
	}
	return p
}

// gap reads the gap of st, with its place: no point may come that tells it.
func (r *reader) gap(st *stream, layouts []*bounds) {
	st.gap = &gap{base: r.point(layouts), head: r.point(layouts), ahead: r.uint(), revision: binnacle.Revision(r.uint())}
	p := &place{
		signal: tally.Signal(r.byte()), outcome: binnacle.Outcome(r.byte()), status: int(r.uint() % 1000), errorType: r.str(), reason: reason.Reason(r.str()),
		method: r.str(), route: r.str(), endpoint: r.str(), address: r.str(), port: int(r.uint() & math.MaxUint16),
	}
	if p.signal >= tally.NumSignals || p.outcome >= binnacle.NumOutcomes {
		r.fail("a stream has an unknown kind")
	}
	if st.place = p; p.address != "" {
		p.backend = binnacle.MakeBackendID(p.address, p.port)
	}
}

func (r *reader) sender(layouts []*bounds) *sender {
	s := &sender{processes: map[string]*process{}, streams: map[uint64]*stream{}}
	s.id = binnacle.NodeID(r.str())
	s.managed = r.bool()
	s.group = binnacle.Group(r.str())
	s.info = Sender{ID: s.id, Service: r.str(), Version: r.str(), Peer: r.str(), Gateway: r.bool()}
	s.info.LastSeen = time.Unix(0, r.int()).UTC()
	if r.version > 2 {
		s.lag = min(max(r.int(), 0), maxLimit)
	}
	if r.version > 3 {
		s.revision = binnacle.Revision(r.uint())
	}
	processes := []*process{nil}
	for range r.len(5) {
		id, p := r.str(), &process{last: r.int()}
		for i := range p.gaps {
			gap := r.int()
			p.gaps[i], p.freed = max(0, gap), max(0, -gap)
		}
		if r.version > 3 {
			p.backlog, p.sent = r.int(), tally.Signals(r.uint())
		}
		s.processes[id], processes = p, append(processes, p)
	}
	for range r.len(22) {
		hash, st := r.fixed(), &stream{point: r.point(layouts)}
		t := r.int()
		if t != 0 && t != leftOutMark { // nothing older is accepted: it may have been seen
			st.deltas = &deltaTimes{t, t, t, t}
		}
		if r.version > 3 {
			if st.process = processes[r.uint()%uint64(len(processes))]; r.bool() {
				r.gap(st, layouts)
			}
		} else if t != leftOutMark {
			st.process = s.processAt(st.t)
		}
		s.streams[hash] = st
	}
	return s
}

func (r *reader) value(v *cumulative) {
	v.count, v.sum, v.zero = r.uint(), r.float(), r.uint()
	if r.version > 1 {
		v.coarser = r.byte()
	}
	base := r.int()
	v.n = r.counts()
	if c := v.coarser; c > maxCoarser || base < minIndex>>c || base+int64(len(v.n)) > (maxIndex+1)>>c || !v.whole(int(base)) {
		r.fail("a roll-up's buckets are out of range")
		*v = cumulative{}
		return
	}
	v.base = int(base)
}

func (r *reader) rollup() *rollup {
	p := &rollup{}
	p.id.kind, p.id.outcome = rollupKind(r.byte()), binnacle.Outcome(r.byte())
	if p.id.kind >= numRollups || p.id.outcome >= binnacle.NumOutcomes {
		r.fail("a roll-up has an unknown kind")
	}
	p.id.managed = r.bool()
	p.id.group = binnacle.Group(r.str())
	p.id.revision = binnacle.Revision(r.uint())
	p.id.node = binnacle.NodeID(r.str())
	p.id.method, p.id.route, p.id.address = r.str(), r.str(), r.str()
	p.id.port = int(r.uint() & math.MaxUint16)
	if r.version > 3 {
		p.id.reason, p.id.status, p.id.derived, p.id.empty = reason.Reason(r.str()), int32(r.uint()%1000), r.bool(), r.bool()
		if p.id.late, p.owed = r.byte(), r.uint(); p.id.late > numLanes {
			r.fail("a roll-up has an unknown lane")
		}
	}
	r.value(&p.cum)
	p.wrote, p.fed, p.life, p.ended = r.int(), r.int(), r.int(), r.bool()
	if p.id.kind.flows() || p.id.late != 0 {
		var waiting []part
		if r.version > 2 {
			for range r.len(13) {
				w := part{at: int32(r.int())}
				r.value(&w.c)
				waiting = append(waiting, w)
			}
		}
		p.flow = restored(&p.cum, waiting)
	}
	if r.err == nil {
		p.series = RollupSeries{Labels: p.id.labels(new(labels.ScratchBuilder)), Counter: p.id.kind.counter()}
	}
	return p
}
