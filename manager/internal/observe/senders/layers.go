package senders

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
)

// layers is a set of the layers of KrakenD's telemetry, each of which its file can turn off.
type layers uint8

const (
	serverLayer layers = 1 << iota
	proxyLayer
	backendLayer
	callLayer
	// tracedOnly stands for a KrakenD whose export of metrics was empty although it had sent spans.
	tracedOnly
)

func layerOf(metric string) layers {
	switch metric {
	case binnacle.MetricServerDuration, binnacle.MetricKrakendServerDuration:
		return serverLayer
	case krakend.MetricProxy:
		return proxyLayer
	case krakend.MetricBackend:
		return backendLayer
	case binnacle.MetricClientDuration, binnacle.MetricKrakendClientDuration:
		return callLayer
	}
	return 0
}

// noteLayers must precede the update of the sender's signals.
func (one *sender) noteLayers(a arrival) {
	// The parts of an export arrive within this time. Only the last export counts, because a restart can change the layers.
	const partsWithin = 3 * time.Second

	isOfAgent := one.origin.Managed && a.dialect != dialect.KrakenD
	if a.signal != metrics || isOfAgent {
		return
	}
	previous := one.signals[metrics]
	if time.Since(previous) > partsWithin {
		one.layers = 0
	}
	one.layers |= a.layers
	// Spans from before the previous export could be those of an earlier run.
	if a.isIdle && !one.durations && one.signals[traces].After(previous) {
		one.layers |= tracedOnly
	}
}

// lacksRequests reports whether the sender is a KrakenD that has served requests without counting them.
func (one *sender) lacksRequests() bool {
	return one.dialect == dialect.KrakenD && one.layers != 0 && one.layers&serverLayer == 0
}

// layerAdvice names the key that keeps something of a KrakenD from being counted, or returns "".
func (one *sender) layerAdvice() string {
	const where = " in telemetry/opentelemetry."
	switch {
	case one.dialect != dialect.KrakenD:
		return ""
	case one.signals[metrics].IsZero() && time.Since(one.last) > silentAfter(0, false):
		return "It has stopped sending before its first export of metrics, so its requests are not counted."
	case one.signals[metrics].IsZero():
		return "It has sent no metrics yet, and traffic is counted from those. If none follow, set disable_metrics of its exporter to false" + where
	case one.lacksRequests():
		return "Its requests are not counted. Set layers.global.disable_metrics to false" + where
	case one.layers&(proxyLayer|backendLayer) != 0 && one.layers&callLayer == 0:
		return "Its calls to backends are not counted. Set layers.backend.metrics.round_trip to true" + where
	case one.layers&backendLayer != 0 && one.layers&proxyLayer == 0:
		return "Its incomplete responses count as served, and clients that left as failures. Set layers.proxy.disable_metrics to false" + where
	}
	return ""
}
