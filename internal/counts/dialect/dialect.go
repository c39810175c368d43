// Package dialect decides whether a sender of telemetry is a gateway, and says how each product
// names its requests and calls. Counts, kept requests and the list of senders all ask it, so
// that they agree. It keeps no state.
package dialect

import (
	"strings"

	"github.com/binnacle-project/binnacle"
)

// A Dialect is the way in which one product reports its traffic.
type Dialect struct {
	// Product is empty for the plain conventions.
	Product string
	// Scope is the prefix of the product's instrumentation scopes.
	Scope string
	// Native products are gateways without a declaration.
	Native bool
	// Histograms are counted in place of the conventions' if the sender is a gateway.
	Histograms []Histogram
	// SpanRoute and SpanBackend are attributes of spans below a request. They name its route and
	// backend as Histograms do.
	SpanRoute, SpanBackend string
}

// A Histogram measures durations. Method, Status, Route and Backend name its attributes.
type Histogram struct {
	Name                           string
	Counts                         Counts
	Method, Status, Route, Backend string
	// Translate turns the value of Status into an HTTP status and an error.type, by the value of the attribute
	// Protocol. It is nil if Status is always an HTTP status.
	Protocol  string
	Translate func(protocol string, code int) (status int, errorType string)
	// Unless names a histogram that replaces this one in the exports that have it.
	Unless string
}

// Counts says what a Histogram counts.
type Counts uint8

// The things that a Histogram can count.
const (
	Requests Counts = iota
	Calls
	// AllRequests includes the Requests of the histograms before it. The rest had no route.
	AllRequests
)

// The dialects.
var (
	// Conventions are OpenTelemetry's HTTP semantic conventions.
	Conventions = &Dialect{}
	Binnacle    = &Dialect{Product: "Binnacle", Scope: binnacle.ScopeGateway, Native: true}
	KrakenD     = &Dialect{Product: "KrakenD", Scope: "io.krakend.", Native: true}
	// Traefik 3 reports its routers only with addRoutersLabels. Otherwise its services are the endpoints.
	Traefik = &Dialect{
		Product: "Traefik", Scope: "github.com/traefik/traefik", SpanRoute: "traefik.router.name", SpanBackend: "traefik.service.name",
		Histograms: []Histogram{
			ofTraefik(Histogram{Name: traefikRouters, Counts: Requests, Route: "router", Backend: "service"}),
			ofTraefik(Histogram{Name: traefikServices, Counts: Requests, Route: "service", Backend: "service", Unless: traefikRouters}),
			ofTraefik(Histogram{Name: traefikServices, Counts: Calls, Backend: "service"}),
			ofTraefik(Histogram{Name: "traefik_entrypoint_request_duration_seconds", Counts: AllRequests}),
		},
	}

	// Products has all but the Conventions.
	Products = []*Dialect{Binnacle, KrakenD, Traefik}
)

const (
	traefikRouters  = "traefik_router_request_duration_seconds"
	traefikServices = "traefik_service_request_duration_seconds"
)

// OfScope returns the dialect of an instrumentation scope.
func OfScope(scope string) *Dialect {
	for _, d := range Products {
		if strings.HasPrefix(scope, d.Scope) {
			return d
		}
	}
	return Conventions
}

// OfMetric is OfScope, but also recognizes KrakenD without its scope. Older SDKs use the same
// metric names, but in milliseconds.
func OfMetric(scope, name, unit string) *Dialect {
	if (name == binnacle.MetricKrakendServerDuration || name == binnacle.MetricKrakendClientDuration) && (unit == "" || unit == "s") {
		return KrakenD
	}
	return OfScope(scope)
}

// Or returns d if it is that of a product, and otherwise other. A product also sends the telemetry
// of its libraries.
func (d *Dialect) Or(other *Dialect) *Dialect {
	if d != Conventions {
		return d
	}
	return other
}
