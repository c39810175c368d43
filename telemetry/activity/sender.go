package activity

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// sender is one source of telemetry: a managed node, or an unmanaged process. The mutex of the tables guards it.
type sender struct {
	Sender
	managed   bool
	splits    bool     // an export of it has come in parts
	newest    int64    // the time of its newest export, Unix ns
	intervals [3]int64 // between the latest exports of one process, ns; 0 is unknown
	// totaled is the time up to which the totals of an older version have its requests, although a spool is under way.
	totaled int64

	pairs map[*key]*key // its keys with the backends, by theirs
}

// isGateway reports whether s counts toward the cluster, its endpoints and its backends.
func (s *sender) isGateway() bool { return s.managed || s.Gateway }

const (
	// minLimit is the lowest result of sender.limit: three intervals of 10 s. Nodes export every
	// 2 s during a bake, and return to 10 s without notice.
	minLimit = int64(30 * time.Second)
	// unmanagedLimit applies while a sender's interval is unknown. It is three times the SDKs' default.
	unmanagedLimit = int64(180 * time.Second)
	maxLimit       = int64(15 * time.Minute)
)

// limit returns the longest time, in ns, that a live increase may span: three export intervals. A
// longer or later one follows an outage.
func (s *sender) limit() int64 {
	if s.interval() == 0 && !s.managed {
		return unmanagedLimit
	}
	return min(max(3*s.interval(), minLimit), maxLimit)
}

// interval returns the median of the latest intervals, the shorter of two, or 0.
func (s *sender) interval() int64 {
	sorted := s.intervals
	slices.Sort(sorted[:])
	return cmp.Or(sorted[1], sorted[2])
}

// exported notes an export of time at, whose process has made the one before at previous.
func (s *sender) exported(previous, at int64) {
	if s.newest != 0 && previous != 0 && at-previous >= second && at-s.newest >= second {
		s.intervals = [3]int64{at - previous, s.intervals[0], s.intervals[1]}
	}
	s.newest = max(s.newest, at)
}

// senderOf finds or makes a sender. One that has enrolled begins anew.
func (t *tables) senderOf(id binnacle.NodeID, managed bool) *sender {
	s := t.senders[id]
	if s == nil || s.managed != managed {
		s = &sender{Sender: Sender{ID: id}, managed: managed}
		t.senders[id] = s
	}
	return s
}

// WriteMetrics notes the senders of an attributed batch, in which a managed node's
// service.instance.id is its ID. It also counts its requests, unless the Aggregator follows a store.
// It reads only duration histograms and the counters of failures, and ignores those of agents and managers.
func (a *Aggregator) WriteMetrics(_ context.Context, o binnacle.Origin, m *wire.Metrics) {
	if old := a.old.Load(); old != nil {
		a.counter.WriteMetrics(o, m, old.lastPoints)
	} else if a.counter != nil {
		a.counter.WriteMetrics(o, m, nil)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.in.wall = a.now().UnixNano()
	for i := range m.Resources {
		rm := &m.Resources[i]
		if service := meaning.Text(rm.Attrs, "service.name"); service != binnacle.ServiceManager {
			a.in.hear(o, rm, service)
		}
	}
}

// hear notes the sender of a resource, and how far its exports have arrived.
func (in *ingest) hear(o binnacle.Origin, rm *wire.Resource, service string) {
	d, isAgent := meaning.DialectOf(rm), service == binnacle.ServiceAgent
	if !isAgent {
		in.demands.noteExport(o, in.wall)
	}
	at, counts := in.survey(rm, d)
	if isAgent || !counts {
		if o.Managed && at != 0 {
			in.deliver(o, at, minLimit)
			if !isAgent { // a gateway without traffic
				d := in.deliveries[o.Node]
				if followsBusyWorker := at-d.counted < storeStep/2; followsBusyWorker {
					d.nextDue = in.wall + minLimit/2 // It has just started, so its next export will have requests.
				} else {
					d.counted, d.nextDue = 0, 0
				}
				in.publish(o, at-minLimit, at, minLimit)
			}
		}
		return
	}
	role, group := in.o.Declared.RoleOf(o, service, d)
	o.Node, o.Group = meaning.SenderOf(o, rm, service), group
	s := in.senderOf(o.Node, o.Managed)
	// A gateway that was recognized stays one, because not every export shows its product.
	s.Gateway, s.Group, s.LastSeen = role == dialect.Gateway || s.Gateway && s.Group == "", group, time.Unix(0, in.wall).UTC()
	if !s.managed {
		s.Service, s.Version = service, meaning.Text(rm.Attrs, "service.version")
		if o.Peer.IsValid() {
			s.Peer = o.Peer.String()
		}
	}
	if s.isGateway() && at != 0 {
		in.deliver(o, at, s.limit())
		if d := in.deliveries[o.Node]; s.managed && at > d.counted {
			d.counted = at
			d.nextDue = in.wall + s.limit()/2 // The store waits for one and a half intervals.
		}
	}
}

// survey returns the time of an export, or 0 if it has no points, and whether it counts requests.
func (in *ingest) survey(rm *wire.Resource, d *dialect.Dialect) (at int64, counts bool) {
	for i := 0; i < len(rm.Metrics) && !counts; i++ {
		m := &rm.Metrics[i]
		if len(m.Points) == 0 {
			continue
		}
		if counts = meaning.Has(m, d); at == 0 || counts {
			at = cmp.Or(int64(min(m.Points[0].Time, uint64(in.wall))), in.wall)
		}
	}
	return at, counts
}
