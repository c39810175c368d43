package senders

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

const (
	// adviceSpans is for gateways such as Kong, Envoy and APISIX, which have no histogram in a dialect that the manager reads.
	adviceSpans = "send all its spans through an OpenTelemetry Collector whose spanmetrics connector has the namespace http.server.request."
	// adviceScraped is for a Traefik whose metrics arrive without their scope.
	adviceScraped = "These are Traefik's metrics as a scraper passes them on, which are not counted. Let Traefik export them itself, with metrics.otlp."
	// adviceGRPC is for a Traefik with calls for which dialect.IsOutcomeUnknown.
	adviceGRPC = "The outcome of its gRPC calls with the code 2 is unknown, because Traefik reports that code for healthy calls and for a dead backend. " +
		"They count as served. Only the HTTP status of their spans shows a dead backend: run `binnacle requests --failed`."
)

// isCounted reports whether the requests of a sender with some role count as traffic.
func (one *sender) isCounted(role dialect.Role) bool {
	if role != dialect.Gateway {
		return role == dialect.Node
	}
	isKnown := one.dialect != dialect.Conventions || one.durations
	return isKnown && !one.signals[metrics].IsZero() && !one.lacksRequests()
}

// advice says what a sender with some role can do to be counted in full, or "".
func (one *sender) advice(role dialect.Role) string {
	product := one.dialect.Product
	switch {
	case one.isScraped && !one.isCounted(role):
		return adviceScraped
	case role == dialect.Service && product != "":
		return "It looks like " + product + ". Declare it a gateway to count its requests."
	case one.layerAdvice() != "":
		return one.layerAdvice()
	case role != dialect.Gateway:
		return ""
	case one.isCounted(role) && one.hasUnknownOutcomes:
		return adviceGRPC
	case one.isCounted(role):
		return one.stockAdvice()
	case product != "":
		return "It has sent no metrics yet, and traffic is counted from those. Check that it exports them."
	}
	return "Traffic is counted from the histogram " + binnacle.MetricServerDuration + ", which it has not sent. If it has no such metric, " + adviceSpans
}
