package truth

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/metric"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"

	"github.com/binnacle-project/binnacle"
)

const stockService = "krakend"

// A stockGateway reports its requests as a KrakenD does: through the OpenTelemetry SDK, with the
// names of krakend-otel, and without an instance ID.
type stockGateway struct {
	*gateway
	t        *testing.T
	interval time.Duration
	// hasBothConventions makes it report each request under the new name too.
	hasBothConventions bool

	// turn holds a token while what follows is used. A mutex would stop the virtual clock.
	turn            chan struct{}
	provider        *sdk.MeterProvider
	requests, calls metric.Float64Histogram
	newRequests     metric.Float64Histogram
}

func (g *stockGateway) start() {
	time.Sleep(2 * precision) // Its start must follow the last export of the process before it.
	exporter, err := otlpmetrichttp.New(g.t.Context(),
		otlpmetrichttp.WithEndpointURL("http://manager.test/v1/metrics"),
		otlpmetrichttp.WithHTTPClient(&http.Client{Transport: g.link}))
	check(g.t, err)
	g.provider = sdk.NewMeterProvider(
		sdk.WithResource(resource.NewSchemaless(attribute.String("service.name", stockService))),
		sdk.WithReader(sdk.NewPeriodicReader(exporter, sdk.WithInterval(g.interval))))
	meter := g.provider.Meter("io.krakend.krakend-otel")
	bounds := metric.WithExplicitBucketBoundaries(0.01, 0.05, 0.1, 0.25, 1, 5)
	g.requests, err = meter.Float64Histogram(binnacle.MetricKrakendServerDuration, bounds)
	check(g.t, err)
	g.newRequests, err = meter.Float64Histogram(binnacle.MetricServerDuration, bounds, metric.WithUnit("s"))
	check(g.t, err)
	g.link.route.restart()
	g.calls, err = meter.Float64Histogram(binnacle.MetricKrakendClientDuration, bounds)
	check(g.t, err)
}

// stop ends the process, which exports once more.
func (g *stockGateway) stop() { check(g.t, g.provider.Shutdown(g.t.Context())) }

// restart replaces the process. It does nothing while the manager is away, because no count could
// then have the last requests of the old one.
func (g *stockGateway) restart() {
	if !g.link.manager.running {
		return
	}
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	g.stop()
	g.start()
}

// serve measures each entry of the gateway's log at its end.
func (g *stockGateway) serve() {
	for _, e := range slices.SortedFunc(slices.Values(g.log), func(a, b entry) int { return a.ended.Compare(b.ended) }) {
		time.Sleep(time.Until(e.ended))
		g.measure(e)
	}
}

func (g *stockGateway) measure(e entry) {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	attrs := []attribute.KeyValue{attribute.String("http.request.method", e.Method), attribute.Int("http.response.status_code", e.Status)}
	if e.Backend == "" {
		attrs = append(attrs, attribute.String("http.route", e.Route))
		g.requests.Record(g.t.Context(), e.took.Seconds(), metric.WithAttributes(attrs...))
		if g.hasBothConventions {
			g.newRequests.Record(g.t.Context(), e.took.Seconds(), metric.WithAttributes(attrs...))
		}
		return
	}
	address, port := e.Backend.Split()
	attrs = append(attrs, attribute.String("krakend.endpoint.route", e.Route), attribute.String("server.address", address), attribute.Int("server.port", port))
	g.calls.Record(g.t.Context(), e.took.Seconds(), metric.WithAttributes(attrs...))
}
