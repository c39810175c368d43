package telemetry

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/slow"
)

// Metrics of response bodies. Endpoints get counters only, because a third histogram
// for each would add half to what a node exports.
const (
	metricResponseSize = "binnacle.gateway.response.size"
	metricIncomplete   = "binnacle.gateway.response.incomplete"
	metricEmpty        = "binnacle.gateway.response.empty"
	metricActive       = "binnacle.gateway.request.active"
	metricSentBody     = "binnacle.gateway.server.body.size" // one histogram per node
	metricReadBody     = "binnacle.gateway.client.body.size" // one per backend host

	// keyContentLength is false for responses without that header.
	keyContentLength = attribute.Key("content_length")
)

// endpointCounters holds the counters of all endpoints. They outlive a swap.
type endpointCounters struct {
	byEndpoint sync.Map     // endpoint to *responseCounters
	active     atomic.Int64 // requests under way, of all endpoints
}

// maxEmptyBody is the length of {} and [].
const maxEmptyBody = 2

type endpoint struct{ method, route string }

type responseCounters struct {
	bytes, incomplete, empty atomic.Int64
	waited                   atomic.Int64 // microseconds; see metricBackendWait
	// merged is set by the first merged response. From then on incomplete is exported,
	// even at 0, so that rate() sees its first increase.
	merged atomic.Bool
	usual  slow.Usual
	boost  boost
}

func (s *endpointCounters) of(method, route string) *responseCounters {
	c, _ := s.byEndpoint.LoadOrStore(endpoint{method, route}, new(responseCounters))
	return c.(*responseCounters)
}

func (s *endpointCounters) register(m metric.Meter) error {
	bytes, errBytes := m.Int64ObservableCounter(metricResponseSize, metric.WithUnit("By"), metric.WithDescription("Bytes of response bodies, by endpoint."))
	incomplete, errIncomplete := m.Int64ObservableCounter(metricIncomplete, metric.WithUnit("{response}"),
		metric.WithDescription("Successful responses that lack data from a backend, by endpoint."))
	waited, errWaited := m.Float64ObservableCounter(metricBackendWait, metric.WithUnit("s"),
		metric.WithDescription("Time that requests spent waiting for backends, for each endpoint that has several."))
	empty, errEmpty := m.Int64ObservableCounter(metricEmpty, metric.WithUnit("{response}"),
		metric.WithDescription("Successful responses to GET with a body of at most two bytes, by endpoint."))
	active, errActive := m.Int64ObservableUpDownCounter(metricActive, metric.WithUnit("{request}"), metric.WithDescription("Requests in flight."))
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		o.ObserveInt64(active, s.active.Load())
		for key, value := range s.byEndpoint.Range {
			e, c := key.(endpoint), value.(*responseCounters)
			if n := c.waited.Load(); n > 0 {
				o.ObserveFloat64(waited, float64(n)/1e6, metric.WithAttributes(keyMethod.String(e.method), keyRoute.String(e.route)))
			}
			if n := c.empty.Load(); n > 0 {
				o.ObserveInt64(empty, n, metric.WithAttributes(keyMethod.String(e.method), keyRoute.String(e.route)))
			}
			if n := c.bytes.Load(); n > 0 {
				attrs := metric.WithAttributes(keyMethod.String(e.method), keyRoute.String(e.route))
				o.ObserveInt64(bytes, n, attrs)
				if c.merged.Load() {
					o.ObserveInt64(incomplete, c.incomplete.Load(), attrs)
				}
			}
		}
		return nil
	}, bytes, incomplete, waited, empty, active)
	return errors.Join(errBytes, errIncomplete, errWaited, errEmpty, errActive, err)
}

// countResponse records the body of an endpoint's response.
func (s *Scope) countResponse(rec *recorder) {
	c := rec.route.responses
	if c == nil {
		return
	}
	c.bytes.Add(rec.written)
	if rec.written <= maxEmptyBody && rec.status == http.StatusOK && rec.route.method == http.MethodGet && rec.failure.Reason == "" {
		s.increment(&c.empty)
	}
	s.sent.record(float64(rec.written), trace.SpanContext{})
	if rec.route.Merges && rec.flight != nil && rec.failure.Reason != reason.ClientGaveUp {
		c.waited.Add(rec.flight.clock.total().Microseconds())
	}
	if !rec.route.Merges || rec.status/100 != 2 {
		return
	}
	c.merged.Store(true)
	if v := rec.Header()["X-Krakend-Completed"]; len(v) > 0 && v[0] == "false" {
		s.increment(&c.incomplete)
	}
}
