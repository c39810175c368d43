package activity

import (
	"math"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// metric says how to interpret a duration histogram or a counter.
type metric struct {
	signal  tally.Signal
	krakend bool // of krakend-otel: routes in gin's form, ports not to be trusted
	factor  float64
	// histogram is nil unless the metric is in the table of a product.
	histogram *dialect.Histogram
}

// metricOf recognizes the duration histograms and counters of both dialects. krakend-otel
// sets no unit and means seconds; "ms" is what older OpenTelemetry SDKs sent
// under the same names.
//
// Source: OpenTelemetry HTTP semantic conventions 1.23 and later; krakend-otel
// v0.14.
func metricOf(name, unit string) (metric, bool) {
	m := metric{factor: 1}
	switch name {
	case binnacle.MetricServerDuration:
	case binnacle.MetricClientDuration:
		m.signal = tally.Calls
	case binnacle.MetricKrakendServerDuration:
		m.krakend = true
	case binnacle.MetricKrakendClientDuration:
		m.krakend, m.signal = true, tally.Calls
	default:
		var ok bool
		m.signal, ok = tally.CounterOf(name)
		return m, ok
	}
	switch unit {
	case "s", "":
	case "ms":
		m.factor = 1e-3
		m.krakend = false
	default:
		return m, false
	}
	return m, true
}

// by adjusts m for the sending library. krakend-otel has the same quirks when it
// uses the conventional metric names.
func (m metric) by(scope string) metric {
	m.krakend = m.krakend || dialect.OfScope(scope) == dialect.KrakenD
	return m
}

// place is what a stream's attributes say about its requests: their outcome, and
// their route or backend.
type place struct {
	signal    tally.Signal
	outcome   binnacle.Outcome
	status    int
	errorType string
	reason    reason.Reason
	method    string
	histogram *dialect.Histogram // see metric
	// of a server stream
	route string
	// of a client stream
	address string
	port    int
	backend binnacle.BackendID // of address and port, or the one to which a server stream's route leads
	// endpoint is the gateway's route whose request called the backend, if the
	// sender says so.
	endpoint string
}

// regular reports whether the requests or calls at p have nothing to explain.
func (p *place) regular() bool {
	return p.signal <= tally.Calls && p.outcome == binnacle.OK && !tally.IsRedirect(p.status)
}

// maxAttribute limits the length of an attribute value, which a gateway's client may
// control.
const maxAttribute = 256

// placeOf reads a stream's attributes.
func placeOf(m metric, attrs wire.PointAttrs) place {
	if m.histogram != nil {
		return productPlace(m, attrs)
	}
	p := place{
		signal: m.signal, status: intAttr(attrs, "http.response.status_code", "http.status_code"), errorType: strAttr(attrs, "error.type"),
		reason: reason.Reason(strAttr(attrs, reason.Attribute)), method: tally.Method(strAttr(attrs, "http.request.method", "http.method")),
	}
	p.outcome = binnacle.OutcomeOf(p.status, p.errorType)
	if p.status = min(max(p.status, 0), 999); !m.signal.OfCalls() {
		p.route = route.Template(strAttr(attrs, "http.route"))
		return p
	}
	p.address = strAttr(attrs, "server.address", "net.peer.name")
	p.port = intAttr(attrs, "server.port", "net.peer.port")
	if m.krakend && (p.port == 80 || p.port < 0) {
		// krakend-otel v0.14 says 80 for whatever it cannot read, which is every
		// port: an inverted test in its transport metrics. 0 is unknown.
		p.port = 0
	}
	if p.port < 0 || p.port > math.MaxUint16 {
		p.port = 0
	}
	if p.address != "" {
		p.backend = binnacle.MakeBackendID(p.address, p.port)
	}
	// Our gateway names its own route; krakend-otel's http.route of a call is
	// the backend's pattern.
	p.endpoint = route.Template(strAttr(attrs, "krakend.endpoint.route"))
	if p.endpoint == "" && !m.krakend {
		p.endpoint = route.Template(strAttr(attrs, "http.route"))
	}
	return p
}

// lookup is the attributes of a resource or a point.
type lookup interface {
	Get(key string) (wire.Value, bool)
}

func strAttr[A lookup](attrs A, names ...string) string {
	for _, name := range names {
		if v, ok := attrs.Get(name); ok {
			return strings.ToValidUTF8(clip(v.View()), "\uFFFD")
		}
	}
	return ""
}

func clip(s string) string {
	if len(s) > maxAttribute {
		s = s[:maxAttribute]
	}
	return strings.Clone(s) // do not hold the request's buffer
}

func intAttr(attrs wire.PointAttrs, names ...string) int {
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
