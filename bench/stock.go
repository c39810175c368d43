package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// This file generates the exports of stock KrakenDs with the default settings of krakend-otel.

const (
	// stockInterval is the default reporting period.
	stockInterval = 30 * time.Second
	// failingShare of the requests get status 500.
	failingShare = 0.001
	// The endpoints call so many backends.
	backends = 25
)

// The bounds of krakend-otel's histograms.
var (
	stockSeconds = []float64{.01, .02, .05, .075, .1, .125, .15, .175, .2, .25, .3, .35, .5, .75, 1, 1.5, 2, 3.5, 5, 10}
	stockBytes   = []float64{128, 256, 512, 1 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10, 256 << 10, 512 << 10, 1 << 20, 4 << 20, 16 << 20, 64 << 20}
)

// A layer of krakend-otel decides the attributes of a metric.
type layer uint8

const (
	serverLayer layer = iota
	proxyLayer
	backendLayer
	callLayer
	readLayer
)

// A stockRequest is what the metrics observe of some equal requests.
type stockRequest struct {
	seconds, bytes float64
	count          uint64
}

func duration(r stockRequest) float64 { return r.seconds }
func bodySize(r stockRequest) float64 { return r.bytes }
func moment(r stockRequest) float64   { return r.seconds / 1000 }
func one(stockRequest) float64        { return 1 }
func zero(stockRequest) float64       { return 0 }

// A stockMetric without bounds is a counter.
type stockMetric struct {
	name, unit string
	layer      layer
	bounds     []float64
	observe    func(stockRequest) float64
}

// countingMetrics are those that count the requests and calls of each layer.
var countingMetrics = []string{"http.server.duration", "krakend.proxy.duration", "krakend.backend.duration", "http.client.duration"}

// stockMetrics are those that each endpoint has.
var stockMetrics = []stockMetric{
	{"http.server.duration", "", serverLayer, stockSeconds, duration},
	{"http.server.response.size", "", serverLayer, stockBytes, bodySize},
	{"krakend.proxy.duration", "", proxyLayer, stockSeconds, duration},
	{"krakend.backend.duration", "", backendLayer, stockSeconds, duration},
	{"http.client.duration", "", callLayer, stockSeconds, duration},
	{"http.client.response.size", "", callLayer, stockBytes, bodySize},
	{"http.client.request.started.count", "", callLayer, nil, one},
	{"http.client.request.size", "", callLayer, nil, zero},
	{"http.client.request.get-conn.duration", "", callLayer, stockSeconds, moment},
	{"http.client.request.dns.duration", "", callLayer, stockSeconds, zero},
	{"http.client.request.tls.duration", "", callLayer, stockSeconds, zero},
	{"http.client.response.read.size", "b", readLayer, nil, bodySize},
	{"http.client.response.read.size-hist", "b", readLayer, stockBytes, bodySize},
	{"http.client.response.read.time", "s", readLayer, nil, moment},
	{"http.client.response.read.time-hist", "s", readLayer, stockSeconds, moment},
}

// A stockGateway serves requests whose endpoints have a long tail. Its values depend only on its number.
type stockGateway struct {
	service, instance string
	kinds             []stockMetric
	metrics           pmetric.Metrics
	rng               *rand.Rand
	start             pcommon.Timestamp
	// Its endpoints have the numbers from first on.
	first, endpoints int
	// observers has a function for each metric of an endpoint and status.
	observers map[[2]int][]func(stockRequest)
}

func stockInstance(n int) string { return fmt.Sprint("gw-", n) }

// endpointAt maps a random number below 1 to an endpoint, whose share falls with its rank as in Zipf's law.
func endpointAt(random float64, endpoints int) int {
	return int(math.Pow(float64(endpoints+1), random)) - 1
}

func routeOf(endpoint int) string { return fmt.Sprintf("/v1/things-%d/:id", endpoint) }

// newGatewayOf returns gateway number n, which sends the given metrics or else all.
func newGatewayOf(service string, n, first, endpoints int, start time.Time, only ...string) *stockGateway {
	g := &stockGateway{
		service: service, instance: stockInstance(n), first: first, endpoints: endpoints,
		metrics: pmetric.NewMetrics(), rng: rand.New(rand.NewPCG(uint64(n), 3)), start: pcommon.NewTimestampFromTime(start),
		observers: map[[2]int][]func(stockRequest){},
	}
	g.kinds = slices.DeleteFunc(slices.Clone(stockMetrics), func(m stockMetric) bool { return only != nil && !slices.Contains(only, m.name) })
	resource := g.metrics.ResourceMetrics().AppendEmpty()
	put(resource.Resource().Attributes(), "service.name", g.service, "service.instance.id", g.instance)
	scope := resource.ScopeMetrics().AppendEmpty()
	scope.Scope().SetName("io.krakend.krakend-otel")
	for _, of := range g.kinds {
		m := scope.Metrics().AppendEmpty()
		m.SetName(of.name)
		m.SetUnit(of.unit)
		if of.bounds != nil {
			m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			continue
		}
		m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		m.Sum().SetIsMonotonic(true)
	}
	for endpoint := range endpoints {
		g.serve(first+endpoint, 200, 1)
	}
	return g
}

func (g *stockGateway) serve(endpoint, status int, count uint64) {
	key := [2]int{endpoint, status}
	if g.observers[key] == nil {
		g.observers[key] = g.addPoints(endpoint, status)
	}
	r := stockRequest{seconds: 0.011 * float64(1+endpoint%12) * math.Exp(g.rng.NormFloat64()/2), bytes: float64(300 + 170*(endpoint%40)), count: count}
	for _, observe := range g.observers[key] {
		observe(r)
	}
}

// addPoints adds a point to each metric, and returns the functions that count a request in them.
func (g *stockGateway) addPoints(endpoint, status int) (observers []func(stockRequest)) {
	list := g.metrics.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics()
	for i, of := range g.kinds {
		switch {
		case of.layer == readLayer && status != 200: // The body of an error is not read.
		case of.bounds == nil:
			p := list.At(i).Sum().DataPoints().AppendEmpty()
			p.SetStartTimestamp(g.start)
			of.layer.describe(p.Attributes(), endpoint, status)
			observers = append(observers, func(r stockRequest) { p.SetDoubleValue(p.DoubleValue() + of.observe(r)*float64(r.count)) })
		default:
			p := list.At(i).Histogram().DataPoints().AppendEmpty()
			p.SetStartTimestamp(g.start)
			of.layer.describe(p.Attributes(), endpoint, status)
			p.ExplicitBounds().FromRaw(of.bounds)
			p.BucketCounts().FromRaw(make([]uint64, len(of.bounds)+1))
			observers = append(observers, func(r stockRequest) {
				v := of.observe(r)
				bucket, _ := slices.BinarySearch(of.bounds, v)
				p.BucketCounts().SetAt(bucket, p.BucketCounts().At(bucket)+r.count)
				p.SetCount(p.Count() + r.count)
				p.SetSum(p.Sum() + v*float64(r.count))
			})
		}
	}
	return observers
}

func (l layer) describe(attrs pcommon.Map, endpoint, status int) {
	route := routeOf(endpoint)
	put(attrs, "http.request.method", "GET", "http.route", route)
	if l >= backendLayer {
		put(attrs, "http.route", fmt.Sprintf("/things-%d/{{.Id}}", endpoint), "krakend.endpoint.route", route)
	}
	switch l {
	case serverLayer:
		put(attrs, "url.scheme", "http")
		attrs.PutInt("http.response.status_code", int64(status))
	case proxyLayer, backendLayer:
		put(attrs, "error", strconv.FormatBool(status != 200), "complete", strconv.FormatBool(status == 200))
	case callLayer:
		put(attrs, "server.address", fmt.Sprintf("service-%d.internal", endpoint%backends))
		attrs.PutInt("server.port", 80)
		attrs.PutInt("http.response.status_code", int64(status))
	}
}

// export serves the requests of one interval, and returns the body of the export that ends it.
func (g *stockGateway) export(at time.Time, perSecond float64) ([]byte, error) {
	for range int(perSecond * stockInterval.Seconds()) {
		status := 200
		if g.rng.Float64() < failingShare {
			status = 500
		}
		g.serve(g.first+endpointAt(g.rng.Float64(), g.endpoints), status, 1)
	}
	return new(pmetric.ProtoMarshaler).MarshalMetrics(g.stamped(at))
}

// stamped returns its metrics as of a time.
func (g *stockGateway) stamped(at time.Time) pmetric.Metrics {
	stamp := pcommon.NewTimestampFromTime(at)
	for m := range metricsOf(g.metrics) {
		if m.Type() == pmetric.MetricTypeSum {
			for _, p := range m.Sum().DataPoints().All() {
				p.SetTimestamp(stamp)
			}
			continue
		}
		for _, p := range m.Histogram().DataPoints().All() {
			p.SetTimestamp(stamp)
		}
	}
	return g.metrics
}
