package activity

import (
	"math"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// sender is one source of telemetry: a managed node, or an unmanaged process.
// The aggregator's mutex guards it and all below it.
type sender struct {
	id       binnacle.NodeID
	managed  bool
	group    binnacle.Group
	revision binnacle.Revision // of its newest export
	info     Sender            // LastSeen of all; the rest for the list of unmanaged ones
	lag      int64             // delay of its increases in smoothed series, ns; see flow

	processes map[string]*process
	streams   map[uint64]*stream
	shared    map[sharedID]*target
	routed    map[response]uint64 // see uncounted

	pairsRefused bool // see admitPair
}

// isGateway reports whether s counts toward the cluster, its endpoints and its backends.
func (s *sender) isGateway() bool { return s.managed || s.info.Gateway }

// forgetTargets makes each stream look up its target again.
func (s *sender) forgetTargets() {
	s.shared = map[sharedID]*target{}
	for _, st := range s.streams {
		st.target = nil
	}
}

// newest returns the process with the newest point, or an empty one.
func (s *sender) newest() *process {
	newest := &process{}
	for _, p := range s.processes {
		if p.last > newest.last {
			newest = p
		}
	}
	return newest
}

// process is one run of a sender's program. A draining worker and its successor
// export concurrently, so each has its own interval.
type process struct {
	last int64    // time of the newest point, Unix ns
	gaps [3]int64 // the latest export intervals, ns; 0 is unknown

	before  int64 // the time of the export before the newest
	backlog int64 // that of the newest export within or before a hole; see delivery
	// sent has the counters that it has exported. It has tally.Responses from its first export
	// to a release that reads counters.
	sent tally.Signals

	freed   int64 // last, as of when its streams were freed; see endProcesses
	refused int64 // time of the newest point that found no room for its stream, Unix ns
}

// minLimit is the lowest result of process.limit: three intervals of 10 s. Nodes
// export every 2 s during a bake, and return to 10 s without notice.
const minLimit = int64(30 * time.Second)

// unmanagedLimit applies while a sender's interval is unknown. It is three times the
// SDKs' default of 60 s.
const unmanagedLimit = int64(180 * time.Second)

// maxLimit is the highest result of process.limit.
const maxLimit = int64(15 * time.Minute)

// limit returns the longest time, in ns, that a live increase may span: three export
// intervals. A longer or later one follows an outage, and goes to a lane.
func (p *process) limit(managed bool) int64 {
	if p.gaps[0] == 0 {
		if managed {
			return minLimit
		}
		return unmanagedLimit
	}
	return min(max(3*p.interval(), minLimit), maxLimit)
}

// interval returns the export interval, the median of the latest gaps, or 0
// when it is not known yet.
func (p *process) interval() int64 {
	known := 0
	for known < len(p.gaps) && p.gaps[known] != 0 {
		known++
	}
	switch known {
	case 0:
		return 0
	case 1:
		return p.gaps[0]
	case 2:
		return min(p.gaps[0], p.gaps[1])
	}
	g := p.gaps
	slices.Sort(g[:])
	return g[1]
}

// exported notes an export whose newest point is of time t. Exports closer
// than a second are parts of one.
func (p *process) exported(t int64) {
	gap := t - p.last
	if p.last != 0 && gap >= int64(time.Second) {
		p.gaps[2], p.gaps[1], p.gaps[0] = p.gaps[1], p.gaps[0], gap
		p.before = p.last
	}
	p.last = max(p.last, t)
}

// previous returns the time of the export before one of time t, or 0 if it is not known.
func (p *process) previous(t int64, d *delivery) (previous int64) {
	switch {
	case d.spans(p.last, t):
		previous, p.backlog = p.last, p.last
	case t-p.last >= second:
		previous = p.last
	case t > p.last-second:
		previous = p.before
	case t-p.backlog >= second:
		previous, p.backlog = p.backlog, t
	}
	return previous
}

// stream is one set of attributes of one metric of one process.
type stream struct {
	point
	sender  *sender  // nil once it was forgotten, or until the first point
	process *process // nil if a checkpoint does not tell it
	place   *place   // nil until the first point after a restart
	// target and shared are where increases go while the sender runs revision. Only requests
	// have a shared target, which collects the increases of a batch in its pending.
	target, shared *target
	revision       binnacle.Revision
	gap            *gap
	deltas         *deltaTimes // nil until a delta point came
}

// deltaTimes holds the latest times of a delta stream, to detect duplicates.
type deltaTimes [4]int64

// newest returns the latest time, or 0 if d is nil.
func (d *deltaTimes) newest() int64 {
	if d == nil {
		return 0
	}
	return slices.Max(d[:])
}

// streamHash identifies a stream within its sender, given its attributesHash. The hash is in
// the checkpoint, so it must not change between builds.
func streamHash(process, scope, metric string, kind byte, attrs uint64, buf []byte) (uint64, []byte) {
	buf = append(append(append(buf[:0], process...), 0), scope...)
	buf = append(append(append(buf, 0), metric...), 0, kind)
	return mix(xxhash.Sum64(buf) + attrs), buf
}

// attributesHash is the same for attributes in any order.
func attributesHash(attrs wire.PointAttrs) (h uint64) {
	buf := make([]byte, 0, 256)
	for a := range attrs.All() {
		v := a.Value
		buf = append(append(append(buf[:0], a.Key...), 0), byte(v.Type))
		switch v.Type {
		case wire.Str:
			buf = append(buf, v.View()...)
		case wire.Int:
			buf = appendUint64(buf, uint64(v.Int()))
		case wire.Double:
			buf = appendUint64(buf, math.Float64bits(v.Double()))
		case wire.Bool:
			if v.Int() != 0 {
				buf = append(buf, 1)
			}
		default:
			buf = append(buf, v.View()...)
		}
		h += mix(xxhash.Sum64(buf))
	}
	return h
}

// withVersion adds the scope's version to a stream's hash, because a process can hold two
// versions of one library. Checkpoints of earlier releases have the stream under the
// plain hash. It moves to the new one if in.cur continues it.
func (in *ingest) withVersion(plain uint64, version string, delta bool) uint64 {
	hash, streams := mix(plain+xxhash.Sum64String(version)), in.sender.streams
	old := streams[plain]
	if old == nil || old.sender != nil || streams[hash] != nil {
		return hash
	}
	if !delta {
		if _, grown := subtract(&old.point, &in.cur, &in.scratch); !grown || old.start != in.cur.start {
			return hash
		}
	}
	streams[hash] = old
	delete(streams, plain)
	return hash
}

func appendUint64(b []byte, v uint64) []byte {
	return append(b, byte(v), byte(v>>8), byte(v>>16), byte(v>>24), byte(v>>32), byte(v>>40), byte(v>>48), byte(v>>56))
}

// mix is the finalizer of splitmix64: sums of mixed hashes do not cancel.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
