package senders

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// The signals.
const (
	metrics = "metrics"
	traces  = "traces"
	logs    = "logs"
)

// An arrival is what one export shows of its sender. Its flags mean what those of sender do.
type arrival struct {
	signal                                   string
	names                                    wire.Names
	dialect                                  *dialect.Dialect
	durations, isScraped, hasUnknownOutcomes bool
	layers                                   layers
	// isIdle says that it has no points. requests and calls are its histograms of those, or nil.
	isIdle          bool
	requests, calls *wire.Metric
}

// WriteMetrics implements otlp.Sink.
func (s *Service) WriteMetrics(_ context.Context, o binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
	for i := range m.Resources {
		res := &m.Resources[i]
		a := arrival{signal: metrics, names: res.Names(), dialect: dialect.Conventions, isIdle: res.Points() == 0}
		for j := range res.Metrics {
			m := &res.Metrics[j]
			d := dialect.OfMetric(m.Scope, m.Name, m.Unit)
			a.dialect = a.dialect.Or(d)
			a.layers |= layerOf(m.Name)
			if layerOf(m.Name) == serverLayer {
				a.durations = true
				a.requests = m
			}
			if layerOf(m.Name) == callLayer {
				a.calls = m
			}
			a.isScraped = a.isScraped || (d == dialect.Conventions && strings.HasPrefix(m.Name, "traefik_"))
			a.hasUnknownOutcomes = a.hasUnknownOutcomes || meaning.HasUnknownOutcomes(m, d)
		}
		s.arrived(o, res.Attrs, a)
	}
	return otlp.Result{}, nil
}

// WriteTraces implements otlp.Sink.
func (s *Service) WriteTraces(_ context.Context, o binnacle.Origin, t *wire.Traces) (otlp.Result, error) {
	for i := range t.Resources {
		res, d := &t.Resources[i], dialect.Conventions
		for j := range res.Scopes {
			d = d.Or(dialect.OfScope(res.Scopes[j].Name))
		}
		s.arrived(o, res.Attrs, arrival{signal: traces, names: res.Names(), dialect: d})
	}
	return otlp.Result{}, nil
}

// Logs returns a receiver of logs that notes their senders and calls next. It is nil if next is.
func (s *Service) Logs(next func(*wire.Logs) error) func(*wire.Logs) error {
	if next == nil {
		return nil
	}
	return func(l *wire.Logs) error {
		for i := range l.Resources {
			attrs := l.Resources[i].Attrs
			group := binnacle.Group(attr(attrs, binnacle.AttrGroup)) // only a node has it
			o := binnacle.Origin{Managed: group != "", Group: group, Node: binnacle.NodeID(attr(attrs, "service.instance.id"))}
			names := wire.Names{Service: attr(attrs, identity.AttrName), Instance: string(o.Node)}
			s.arrived(o, attrs, arrival{signal: logs, names: names, dialect: dialect.Conventions})
		}
		return next(l)
	}
}

func attr(attrs wire.Attrs, key string) string {
	v, _ := attrs.Get(key)
	return clip(v.View(), maxName)
}

func (s *Service) arrived(o binnacle.Origin, attrs wire.Attrs, a arrival) {
	id := senderID{instance: o.Node}
	if !o.Managed {
		id = senderID{binnacle.NodeID(clip(a.names.Instance, maxName)), clip(a.names.Service, maxName)}
	}
	if id.service == binnacle.ServiceManager {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.senderLocked(id, o)
	if a.signal != logs { // The origin of logs is only what their resource says.
		one.origin = o
		one.origin.Peer = netip.Addr{}
		one.addressKey = meaning.AddressKey(o, a.names)
	}
	one.dialect = a.dialect.Or(one.dialect)
	if o.Managed {
		s.groups.ofNodes[o.Group] = true
		one.noteNodeEnvironment(attrs, a.signal)
	} else {
		former := one.environment
		isFirst := one.signals[metrics].IsZero()
		one.noteEnvironment(attrs, a.signal)
		if a.signal == traces {
			s.dropStraySpansLocked(id, one)
		}
		if a.signal == metrics && isFirst {
			s.dropUnqualifiedLocked(id)
		}
		if a.signal == metrics {
			s.noteReleaseLocked(id, one, attr(attrs, "service.version"))
		}
		if a.signal == metrics && one.environment != "" && (isFirst || one.environment != former) {
			s.forgetTracedLocked(deployment{id.service, one.environment})
		}
	}
	if a.isIdle && !o.Managed && s.isGatewayServiceLocked(id.service) {
		one.dialect = one.dialect.Or(idleGateway)
	}
	if a.requests != nil && !o.Managed {
		one.hasOverflow = hasOverflow(a.requests)
	}
	if a.calls != nil && a.dialect == dialect.KrakenD {
		one.lacksBackends = lacksBackends(a.calls)
	}
	// The group of a gateway from before the start holds until its metrics show their environment.
	one.isResumed = one.isResumed && a.signal != metrics
	one.noteLayers(a)
	one.durations = one.durations || a.durations
	one.isScraped = one.isScraped || a.isScraped
	one.hasUnknownOutcomes = one.hasUnknownOutcomes || a.hasUnknownOutcomes
	one.last = time.Now().UTC()
	one.signals[a.signal] = one.last
	if a.signal != logs {
		s.noteServiceLocked(id, one, attrs)
	}
	if a.signal == metrics && s.isOfGateway(id, one, attrs) {
		s.reportedLocked(id, one)
		if src := s.sources[one.sourceKey]; a.requests != nil && src.Native {
			src.noteRoutes(a.requests)
		}
	}
}

// isOfGateway reports whether a resource is that of a gateway whose requests are counted. An agent goes on
// exporting its own metrics without its gateway.
func (s *Service) isOfGateway(id senderID, one *sender, attrs wire.Attrs) bool {
	if one.origin.Managed {
		service, _ := attrs.Get("service.name")
		return service.View() != binnacle.ServiceAgent
	}
	_, isDeclared := s.declarations.All()[s.statedName(id.service)]
	return (isDeclared || one.isNative(id)) && (one.isCounted(dialect.Gateway) || one.lacksRequests())
}

// senderLocked finds or adds a sender.
func (s *Service) senderLocked(id senderID, o binnacle.Origin) *sender {
	senders := s.others
	if o.Managed {
		senders = s.nodes
	}
	one := senders[id]
	if one == nil {
		one = &sender{origin: o, dialect: dialect.Conventions, signals: map[string]time.Time{}, first: time.Now()}
		one.addressKey = id.addressKey(o.Managed)
		if len(senders) >= maxSenders {
			s.overflowed = time.Now()
			dropOldest(senders, (*sender).priority)
		}
		senders[id] = one
	}
	return one
}

// priority orders the senders of a full list, so that other services do not push out a known gateway.
func (one *sender) priority() time.Time {
	if one.dialect != dialect.Conventions {
		return one.last.Add(time.Hour)
	}
	return one.last
}

// Resume adds the nodes, and the senders that live activity knows from before a restart. Without
// them, a proxy that exports first would be taken for the only gateway.
func (s *Service) Resume(known []activity.Sender) {
	nodes := s.o.Nodes()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		s.groups.ofNodes[n.Group] = true
		s.senderLocked(senderID{instance: n.ID}, binnacle.Origin{Managed: true, Node: n.ID, Group: n.Group}).last = time.Now()
	}
	for _, k := range known {
		one := s.senderLocked(senderID{k.ID, k.Service}, binnacle.Origin{})
		one.last, one.signals[metrics], one.durations = k.LastSeen, k.LastSeen, true
		one.first = time.Time{}
		one.isResumed = true
		one.formerGroup = k.Group
		if k.Gateway && (k.Group == "" || s.isGatewayServiceLocked(k.Service)) {
			one.dialect = idleGateway // its next export names the product
		}
	}
	s.resumeEmptyGroupLocked(known)
}
