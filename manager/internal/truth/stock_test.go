package truth

import (
	"cmp"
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
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/stockmetrics"
)

const stockService = "krakend"

// A stockGateway reports its requests as a KrakenD does: through the OpenTelemetry SDK, with the
// names of krakend-otel, and without an instance ID.
type stockGateway struct {
	*gateway
	t        *testing.T
	interval time.Duration
	started  time.Time
	// service takes the place of stockService, unless it is empty.
	service string
	// host is the name that a Collector has found for it, or "".
	host string
	// backendHost is that of all backends of serveOne. If it is empty, each route has its own.
	backendHost string
	// version is that of its next process, or "". So is environment.
	version, environment string
	// namespace and instance are left out if they are empty.
	namespace, instance string
	// hasBothConventions makes it report each request under the new name too.
	hasBothConventions bool

	// turn holds a token while what follows is used. A mutex would stop the virtual clock.
	turn        chan struct{}
	provider    *sdk.MeterProvider
	recorder    stockmetrics.Recorder
	newRequests metric.Float64Histogram
}

func (g *stockGateway) start() {
	time.Sleep(2 * precision) // Its start must follow the last export of the process before it.
	g.started = time.Now()
	exporter, err := otlpmetrichttp.New(g.t.Context(),
		otlpmetrichttp.WithEndpointURL("http://manager.test/v1/metrics"),
		otlpmetrichttp.WithHTTPClient(&http.Client{Transport: g.link}))
	check(g.t, err)
	attrs := []attribute.KeyValue{attribute.String("service.name", cmp.Or(g.service, stockService))}
	if g.host != "" {
		attrs = append(attrs, attribute.String("host.name", g.host))
	}
	if g.version != "" {
		attrs = append(attrs, attribute.String("service.version", g.version))
	}
	if g.environment != "" {
		attrs = append(attrs, attribute.String("deployment.environment.name", g.environment))
	}
	if g.namespace != "" {
		attrs = append(attrs, attribute.String("service.namespace", g.namespace))
	}
	if g.instance != "" {
		attrs = append(attrs, attribute.String("service.instance.id", g.instance))
	}
	g.provider = sdk.NewMeterProvider(
		sdk.WithResource(resource.NewSchemaless(attrs...)),
		sdk.WithReader(sdk.NewPeriodicReader(exporter, sdk.WithInterval(g.interval))))
	g.recorder, err = stockmetrics.New(g.provider)
	check(g.t, err)
	meter := g.provider.Meter(stockmetrics.Scope)
	g.newRequests, err = meter.Float64Histogram(binnacle.MetricServerDuration, stockmetrics.Bounds, metric.WithUnit("s"))
	check(g.t, err)
	g.link.route.restart()
}

// firstBusyExport returns the time of the first export that will have a request or a call.
func (g *stockGateway) firstBusyExport() time.Time {
	first := slices.MinFunc(g.log, func(a, b entry) int { return a.ended.Compare(b.ended) })
	return g.started.Add(first.ended.Sub(g.started).Truncate(g.interval) + g.interval)
}

// exportPast sends requests that are in no log, because they were served at unknown times.
func (g *stockGateway) exportPast() {
	for range pastRequests {
		g.measure(entry{Key: tally.Key{Method: http.MethodGet, Route: "/past", Status: http.StatusOK}})
	}
	check(g.t, g.provider.ForceFlush(g.t.Context()))
}

// stop ends the process, which exports once more.
func (g *stockGateway) stop() { check(g.t, g.provider.Shutdown(g.t.Context())) }

// restart replaces the process. It does nothing while its exports are lost, because no count could
// then have the last requests of the old one.
func (g *stockGateway) restart() {
	if !g.link.manager.running || g.link.refused.Load() {
		return
	}
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	g.stop()
	g.link.route.past = noPast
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
	x := stockmetrics.Exchange{Method: e.Method, Route: e.Route, Backend: e.Backend, Status: e.Status, Took: e.took}
	g.recorder.Record(g.t.Context(), x)
	if g.hasBothConventions && e.Backend == "" {
		g.newRequests.Record(g.t.Context(), e.took.Seconds(), x.Attributes())
	}
}
