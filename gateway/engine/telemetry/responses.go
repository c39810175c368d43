package telemetry

import (
	"context"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/metric"
)

// metricResponseSize counts the bytes of response bodies by endpoint. It gives
// throughput and mean size for one atomic addition per request; a third histogram would
// add half to what a node exports.
const metricResponseSize = "binnacle.gateway.response.size"

// responseSizes holds a counter for each endpoint. The counters outlive a swap.
type responseSizes struct {
	byEndpoint sync.Map // endpoint to *atomic.Int64
}

type endpoint struct{ method, route string }

func (s *responseSizes) of(method, route string) *atomic.Int64 {
	n, _ := s.byEndpoint.LoadOrStore(endpoint{method, route}, new(atomic.Int64))
	return n.(*atomic.Int64)
}

func (s *responseSizes) register(m metric.Meter) error {
	_, err := m.Int64ObservableCounter(metricResponseSize, metric.WithUnit("By"), metric.WithDescription("Bytes of response bodies, by endpoint."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			for key, counter := range s.byEndpoint.Range {
				if e, n := key.(endpoint), counter.(*atomic.Int64).Load(); n > 0 {
					o.Observe(n, metric.WithAttributes(keyMethod.String(e.method), keyRoute.String(e.route)))
				}
			}
			return nil
		}))
	return err
}
