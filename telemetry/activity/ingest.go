package activity

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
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

	origin  binnacle.Origin
	now     func() time.Time
	wall    int64 // now, Unix ns
	sender  *sender
	process *process
	procID  string
	newest  int64 // newest point time of the resource
	began   int64 // the process's newest point before this batch
	limit   int64 // see process.limit

	pending []*target   // shared targets with something pending
	timing  timing      // the timing of the pending increases
	spare   []*pending  // to use again
	cluster outcomeSums // work space of flush, as is buckets
	buckets []bucket
}

// WriteMetrics aggregates an attributed batch, in which a managed node's
// service.instance.id is its ID. It reads only duration histograms, and ignores
// those of agents and managers.
func (a *Aggregator) WriteMetrics(_ context.Context, o binnacle.Origin, m *wire.Metrics) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.in.origin = o
	a.in.wall = a.in.now().UnixNano()
	for i := range m.Resources {
		a.in.resource(&m.Resources[i])
	}
}

func (in *ingest) resource(rm *wire.Resource) {
	attrs := rm.Attrs
	service := strAttr(attrs, "service.name")
	if service != binnacle.ServiceAgent {
		in.demands.noteExport(in.origin, in.wall)
	}
	points, found := durationPoints(rm)
	if service == binnacle.ServiceAgent || service == binnacle.ServiceManager || !found {
		return
	}
	in.sender = in.senderOf(attrs, service)
	if len(in.sender.streams) == 0 { // spares the map its growth
		in.sender.streams = make(map[uint64]*stream, min(points, 256))
	}
	in.procID = service + "\x00" + strAttr(attrs, binnacle.AttrProcess)
	in.process = in.sender.processes[in.procID]
	if in.process == nil {
		in.process = &process{}
		in.sender.processes[in.procID] = in.process
	}
	in.newest, in.began, in.limit = 0, in.process.last, in.process.limit(in.sender.managed)
	if in.began != 0 && in.wall-in.began < in.limit {
		in.sender.follow(in.process, in.wall, in.rollups.written)
	}
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		if how, ok := metricOf(m.Name, m.Unit); ok {
			if s := in.sender; !s.managed && !s.info.Gateway && isGateway(service, m.Scope, how) {
				s.info.Gateway = true
				s.forgetTargets()
			}
			in.metric(how.by(m.Scope), m)
		}
	}
	in.flush()
	in.space.sealOpened(in.wall / int64(time.Second))
	if in.newest != 0 {
		in.process.exported(in.newest)
	}
}

// durationPoints counts the points of duration histograms, and reports whether there is such a metric.
func durationPoints(rm *wire.Resource) (n int, found bool) {
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		if _, ok := metricOf(m.Name, m.Unit); ok {
			n, found = n+len(m.Points), true
		}
	}
	return n, found
}

// senderOf finds or makes the sender of a resource.
func (in *ingest) senderOf(attrs wire.Attrs, service string) *sender {
	o := &in.origin
	id := o.Node
	if !o.Managed {
		id = binnacle.NodeID(strAttr(attrs, "service.instance.id"))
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
	if s.group != o.Group || s.shared == nil {
		s.group = o.Group
		s.forgetTargets()
	}
	s.revision = o.Revision
	s.info.LastSeen = time.Unix(0, in.wall).UTC()
	if !s.managed {
		s.info.ID, s.info.Service, s.info.Version = id, service, strAttr(attrs, "service.version")
		if o.Peer.IsValid() {
			s.info.Peer = o.Peer.String()
		}
	}
	return s
}

// metric processes the points of one histogram.
func (in *ingest) metric(how metric, m *wire.Metric) {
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
		case st != nil && m.Temporality != wire.Delta && advance(how, st, dp):
		case read(how, dp):
			in.point(how, m, dp, st)
		default:
			in.self.points.Dec()
			in.self.malformed.Inc()
		}
	}
}
