package activity

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// ingest turns the points of a batch into increases, and adds them to the aggregates and
// roll-ups. The mutex of the tables guards it.
type ingest struct {
	*tables
	rollups *rollupSet

	placeTargets map[placeID]*target // a cache

	scratch scratch
	space   space
	buf     []byte
	cur     point
	counts  []uint64

	wall int64 // now, Unix ns
	export

	reported     tally.Report // of the export
	reportTiming timing
	noTarget     target
	observed     observed

	pending []*target   // shared targets with something pending
	timing  timing      // the timing of the pending increases
	spare   []*pending  // to use again
	cluster outcomeSums // work space of flush, as is buckets
	buckets []bucket
}

// export describes the resource whose points are being read. Times are in Unix ns.
type export struct {
	origin   binnacle.Origin
	sender   *sender
	dialect  *dialect.Dialect
	delivery *delivery // nil unless the sender is a gateway
	process  *process
	procID   string
	newest   int64 // newest point time of the resource
	began    int64 // the process's newest point before this batch
	previous int64 // see process.previous
	limit    int64 // see process.limit
}

// WriteMetrics aggregates an attributed batch, in which a managed node's
// service.instance.id is its ID. It reads only duration histograms and the counters of
// failures, and ignores those of agents and managers.
func (a *Aggregator) WriteMetrics(ctx context.Context, o binnacle.Origin, m *wire.Metrics) {
	for i := range m.Resources {
		rm := &m.Resources[i]
		if service := meaning.Text(rm.Attrs, "service.name"); service != binnacle.ServiceManager {
			a.refillOnce(context.WithoutCancel(ctx)) // an increase must know what the store has of it
			a.mu.Lock()
			a.in.export, a.in.wall = export{origin: o, dialect: meaning.DialectOf(rm)}, a.now().UnixNano()
			a.in.resource(rm, service)
			a.mu.Unlock()
		}
	}
}

func (in *ingest) resource(rm *wire.Resource, service string) {
	attrs := rm.Attrs
	if service != binnacle.ServiceAgent {
		in.demands.noteExport(in.origin, in.wall)
	}
	points, at, found := in.survey(rm)
	if service == binnacle.ServiceAgent || !found {
		if in.origin.Managed && at != 0 {
			in.deliver(in.origin.Node, at, minLimit)
			if service != binnacle.ServiceAgent { // a gateway without traffic
				in.publish(in.origin.Node, at-minLimit, at, minLimit)
			}
		}
		return
	}
	s := in.senderOf(attrs, service)
	if len(s.streams) == 0 { // spares the map its growth
		s.streams = make(map[uint64]*stream, min(points, 256))
	}
	in.observed.reset()
	in.sender, in.procID = s, service+"\x00"+meaning.Text(attrs, binnacle.AttrProcess)
	if in.process = s.processes[in.procID]; in.process == nil {
		in.process = &process{}
		s.processes[in.procID] = in.process
	}
	in.began, in.limit = in.process.last, in.process.limit(s.managed)
	if s.isGateway() && at != 0 {
		in.delivery = in.deliver(s.id, at, in.limit)
	}
	if !in.delivery.inHole(at) {
		s.revision = in.origin.Revision
	}
	in.previous = in.process.previous(at, in.delivery)
	if in.began != 0 && in.wall-in.began < in.limit {
		s.follow(in.process, in.wall, in.rollups.written)
	}
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		if how, ok := meaning.Of(m.Name, m.Unit); ok {
			in.metric(how.By(m.Scope), m)
		}
	}
	in.productHistograms(rm)
	if s.managed && in.newest > in.began && points < len(s.streams) {
		in.feedUnchanged()
	}
	in.finish()
	if s.isGateway() && at != 0 {
		in.publish(s.id, in.previous, at, in.limit)
	}
	in.process.sent = in.process.sent.With(tally.Responses)
	if in.newest != 0 {
		in.process.exported(in.newest)
	}
}

// finish records what the points of an export have left pending.
func (in *ingest) finish() {
	in.flush()
	in.explain()
	in.space.sealOpened(in.wall / second)
}

// survey counts the points that are read, and reports whether there is a metric to read. at is the
// time of the export, or 0 if it has no points.
func (in *ingest) survey(rm *wire.Resource) (n int, at int64, found bool) {
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		_, read := meaning.Of(m.Name, m.Unit)
		read = read || in.ofProduct(m)
		if len(m.Points) > 0 && (at == 0 || read && n == 0) {
			in.times(0, m.Points[0].Time)
			at = in.cur.t
		}
		if read {
			n, found = n+len(m.Points), true
		}
	}
	return n, at, found
}

// unchangedFor is how long a node may leave out a point that has not changed.
const unchangedFor = int64(5 * time.Minute)

// feedUnchanged keeps the aggregates and roll-ups of the streams that an export has left out.
func (in *ingest) feedUnchanged() {
	in.cur.t = in.newest
	for _, st := range in.sender.streams {
		if age := in.newest - st.t; st.process == in.process && st.place != nil && age >= second && age < unchangedFor {
			if st.target == nil || st.revision != in.origin.Revision {
				in.setTargets(st)
			}
			in.markFed(st)
		}
	}
}

// senderOf finds or makes the sender of a resource.
func (in *ingest) senderOf(attrs wire.Attrs, service string) *sender {
	o := &in.origin
	id := o.Node
	if !o.Managed {
		id = binnacle.NodeID(meaning.Text(attrs, "service.instance.id"))
		if id == "" {
			id = binnacle.NodeID(service + "@" + o.Peer.String())
		}
	}
	s := in.senders[id]
	if s == nil || s.managed != o.Managed {
		if s != nil { // it has enrolled; drop what it sent while unmanaged
			in.streams -= len(s.streams)
		}
		s = &sender{id: id, managed: o.Managed, processes: map[string]*process{}, streams: map[uint64]*stream{}}
		in.senders[id] = s
	}
	in.assignRole(s, service)
	s.info.LastSeen = time.Unix(0, in.wall).UTC()
	if !s.managed {
		s.info.ID, s.info.Service, s.info.Version = id, service, meaning.Text(attrs, "service.version")
		if o.Peer.IsValid() {
			s.info.Peer = o.Peer.String()
		}
	}
	return s
}

// metric processes the points of one histogram or counter.
func (in *ingest) metric(how meaning.Metric, m *wire.Metric) {
	if how.Signal > tally.Calls {
		in.counter(how, m)
		return
	}
	read, advance := in.readExplicit, in.advance
	switch m.Type {
	case wire.Histogram:
	case wire.Exponential:
		read, advance = in.readExponential, in.advanceExponential
	default:
		in.self.malformed.Inc()
		return
	}
	in.self.points.Add(len(m.Points))
	for i := range m.Points {
		dp := &m.Points[i]
		st := in.known(dp)
		switch {
		case dp.NoValue:
			in.self.points.Dec()
		case st != nil && m.Temporality != wire.Delta && !in.delivery.inHole(st.t) && advance(how, st, dp):
		case read(how, dp):
			in.point(how, m, dp, st)
		default:
			in.self.points.Dec()
			in.self.malformed.Inc()
		}
	}
}
