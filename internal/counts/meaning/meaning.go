// Package meaning reads what the OTLP points of a gateway count, in each dialect.
// Packages conventions and dialect have the tables.
package meaning

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Metric says how to interpret a duration histogram or a counter.
type Metric struct {
	Signal  tally.Signal
	krakend bool // of krakend-otel: routes in gin's form, ports not to be trusted
	// Factor turns its unit into seconds.
	Factor float64
	// Histogram is nil unless the metric is in the table of a product.
	Histogram *dialect.Histogram
}

// Of recognizes the duration histograms and counters of both dialects. krakend-otel
// sets no unit and means seconds; "ms" is what older OpenTelemetry SDKs sent
// under the same names.
//
// Source: OpenTelemetry HTTP semantic conventions 1.23 and later; krakend-otel
// v0.14.
func Of(name, unit string) (Metric, bool) {
	m := Metric{Factor: 1}
	switch name {
	case binnacle.MetricServerDuration:
	case binnacle.MetricClientDuration:
		m.Signal = tally.Calls
	case binnacle.MetricKrakendServerDuration:
		m.krakend = true
	case binnacle.MetricKrakendClientDuration:
		m.krakend, m.Signal = true, tally.Calls
	default:
		var ok bool
		m.Signal, ok = tally.CounterOf(name)
		return m, ok
	}
	switch unit {
	case "s", "":
	case "ms":
		m.Factor = 1e-3
		m.krakend = false
	default:
		return m, false
	}
	return m, true
}

// By adjusts m for the sending library. krakend-otel has the same quirks when it
// uses the conventional metric names.
func (m Metric) By(scope string) Metric {
	m.krakend = m.krakend || dialect.OfScope(scope) == dialect.KrakenD
	return m
}

// OfHistogram returns a row of a product's table, and false if another replaces it in rm.
func OfHistogram(h *dialect.Histogram, rm *wire.Resource) (Metric, bool) {
	m := Metric{Factor: 1, Histogram: h}
	if h.Counts == dialect.Calls {
		m.Signal = tally.Calls
	}
	return m, h.Unless == "" || !slices.ContainsFunc(rm.Metrics, func(m wire.Metric) bool { return m.Name == h.Unless })
}

// Has reports whether a metric has a meaning in any role of a sender of dialect d.
func Has(m *wire.Metric, d *dialect.Dialect) bool {
	_, ok := Of(m.Name, m.Unit)
	return ok || slices.ContainsFunc(d.Histograms, func(h dialect.Histogram) bool { return h.Name == m.Name })
}

// ServiceOf returns the service that a resource states.
func ServiceOf(attrs wire.Attrs) identity.Service { return copyService(ViewInstance(attrs).Service) }

// InstanceOf returns the instance that a resource states.
func InstanceOf(attrs wire.Attrs) identity.Instance { return CopyInstance(ViewInstance(attrs)) }

// ViewInstance is InstanceOf without copies. Its texts last only as long as the request.
func ViewInstance(attrs wire.Attrs) (i identity.Instance) {
	i.Namespace = view(attrs, identity.AttrNamespace)
	i.Name = view(attrs, identity.AttrName)
	i.Environment = view(attrs, dialect.EnvironmentAttributes...)
	i.ID = view(attrs, identity.AttrInstance)
	return i
}

// CopyInstance is Copy for each text of an instance.
func CopyInstance(i identity.Instance) identity.Instance {
	return identity.Instance{Service: copyService(i.Service), ID: Copy(i.ID)}
}

func copyService(s identity.Service) identity.Service {
	return identity.Service{Namespace: Copy(s.Namespace), Name: Copy(s.Name), Environment: Copy(s.Environment)}
}

// SenderOf returns the ID under which the traffic of a resource is shown.
func SenderOf(o binnacle.Origin, n wire.Names) binnacle.NodeID {
	switch {
	case o.Managed:
		return o.Node
	case n.Instance != "":
		return binnacle.NodeID(Copy(n.Instance))
	}
	return binnacle.NodeID(Copy(n.Service) + "@" + o.Peer.String())
}

// AddressKey returns the key under which the sender of a resource has its addresses.
func AddressKey(o binnacle.Origin, n wire.Names) addresses.Key {
	if o.Managed {
		return addresses.OfNode(o.Node)
	}
	if n.Instance == "" {
		n.Instance = o.Peer.String()
	}
	return addresses.OfService(binnacle.NodeID(n.Instance), n.Service)
}

// DialectOf returns the dialect of a resource.
func DialectOf(rm *wire.Resource) *dialect.Dialect {
	d := dialect.Conventions
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		d = d.Or(dialect.OfMetric(m.Scope, m.Name, m.Unit))
	}
	return d
}

// Key reads the attributes of a point. The route of a call is the gateway's route that made it, and
// the backend of a response the one to which its route leads, if the sender says so.
func (m Metric) Key(attrs wire.PointAttrs) (k tally.Key) {
	if h := m.Histogram; h != nil {
		k = tally.Key{Method: Text(attrs, h.Method), Status: number(attrs, h.Status), Route: Text(attrs, h.Route), Backend: binnacle.BackendID(Text(attrs, h.Backend))}
		if h.Translate != nil {
			k.Status, k.ErrorType = h.Translate(Text(attrs, h.Protocol), k.Status)
		}
	} else {
		k = m.conventionalKey(attrs)
	}
	k.Method, k.Outcome, k.Status = tally.Method(k.Method), binnacle.OutcomeOf(k.Status, k.ErrorType), min(max(k.Status, 0), 999)
	if k.Status == 0 && IsOverflow(attrs) { // The outcome is unknown, and so no failure.
		k.Outcome = binnacle.OK
	}
	return k
}

// IsOverflow reports whether a point is the one in which an SDK counts all that exceeds its limit of series.
//
// Source: OpenTelemetry specification, "Metrics SDK", "Cardinality limits".
func IsOverflow(attrs wire.PointAttrs) bool {
	const name = "otel.metric.overflow"

	if !bytes.Contains(attrs, []byte(name)) { // This spares most points the reading of their attributes.
		return false
	}
	_, isOverflow := attrs.Get(name)
	return isOverflow
}

// HasUnknownOutcomes reports whether a metric of dialect d counts requests whose outcome its sender does not know.
func HasUnknownOutcomes(m *wire.Metric, d *dialect.Dialect) bool {
	i := slices.IndexFunc(d.Histograms, func(h dialect.Histogram) bool { return h.Name == m.Name })
	if i < 0 {
		return false
	}
	h := &d.Histograms[i]
	for j := range m.Points {
		attrs := m.Points[j].Key
		if dialect.IsOutcomeUnknown(Text(attrs, h.Protocol), number(attrs, h.Status)) {
			return true
		}
	}
	return false
}

func (m Metric) conventionalKey(attrs wire.PointAttrs) tally.Key {
	k := tally.Key{
		Method: Text(attrs, conventions.Method...), Route: route.Template(Text(attrs, conventions.Route...)),
		Status: number(attrs, conventions.Status...), ErrorType: Text(attrs, conventions.ErrorType...),
		Reason: reason.Reason(Text(attrs, reason.Attribute)),
	}
	if !m.Signal.OfCalls() {
		return k
	}
	if address, port := m.Host(attrs); address != "" {
		k.Backend = binnacle.MakeBackendID(address, port)
	}
	// Our gateway names its own route; krakend-otel's http.route of a call is the backend's pattern.
	if own := route.Template(Text(attrs, "krakend.endpoint.route")); own != "" || m.krakend {
		k.Route = own
	}
	return k
}

// Host returns where a call went. An unknown port is 0.
func (m Metric) Host(attrs wire.PointAttrs) (address string, port int) {
	if m.Histogram != nil {
		return Text(attrs, m.Histogram.Backend), 0
	}
	// krakend-otel v0.14 says 80 for whatever it cannot read, which is every
	// port: an inverted test in its transport metrics.
	if port = number(attrs, conventions.ServerPort...); m.krakend && port == 80 || port < 0 || port > math.MaxUint16 {
		port = 0
	}
	return Text(attrs, conventions.ServerAddress...), port
}

// maxAttribute limits the length of an attribute value, which a gateway's client may
// control.
const maxAttribute = 256

// lookup is the attributes of a resource or a point.
type lookup interface {
	Get(key string) (wire.Value, bool)
}

// Text returns a bounded copy of the first of some attributes that is set.
func Text[A lookup](attrs A, names ...string) string { return Copy(view(attrs, names...)) }

func view[A lookup](attrs A, names ...string) string {
	for _, name := range names {
		if v, ok := attrs.Get(name); ok {
			return v.View()
		}
	}
	return ""
}

// Copy returns a bounded and valid copy of a text in a request.
func Copy(text string) string {
	return strings.ToValidUTF8(strings.Clone(text[:min(len(text), maxAttribute)]), "\uFFFD")
}

func number(attrs wire.PointAttrs, names ...string) int {
	for _, name := range names {
		v, ok := attrs.Get(name)
		if !ok {
			continue
		}
		switch v.Type {
		case wire.Int:
			return int(v.Int())
		case wire.Double:
			return int(v.Double())
		case wire.Str:
			n, _ := strconv.Atoi(v.View())
			return n
		}
	}
	return 0
}
