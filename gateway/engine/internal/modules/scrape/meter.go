package scrape

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
)

// maxSeries bounds the series of one meter. Only hosts that come and go get there. The meter then
// starts again, which Prometheus takes for a restart.
const maxSeries = 2000

const labelMethod, labelRoute, labelStatus = "http_request_method", "http_route", "http_response_status_code"

// A family is a histogram, or a counter if it has no buckets.
type family struct {
	// name is replaced by conventional, if there is one, under "semantic_convention": "1.27".
	name, conventional, help string
	buckets                  []float64
}

// Source of names and buckets: KrakenD's manual, "OpenTelemetry layers and metrics", and krakend-otel.
var (
	seconds = []float64{.01, .02, .05, .075, .1, .125, .15, .175, .2, .25, .3, .35, .5, .75, 1, 1.5, 2, 3.5, 5, 10}
	sizes   = []float64{1 << 7, 1 << 8, 1 << 9, 1 << 10, 1 << 12, 1 << 13, 1 << 14, 1 << 15, 1 << 16, 1 << 18, 1 << 19, 1 << 20, 1 << 22, 1 << 24, 1 << 26}

	serverDuration  = &family{"http_server_duration", "http_server_request_duration_seconds", "Seconds of requests.", seconds}
	serverSize      = &family{"http_server_response_size", "http_server_response_body_size_bytes", "Bytes of responses.", sizes}
	proxyDuration   = &family{"krakend_proxy_duration", "", "Seconds for calling and merging all backends.", seconds}
	backendDuration = &family{"krakend_backend_duration", "", "Seconds for calling and decoding one backend.", seconds}
	callDuration    = &family{"http_client_duration", "http_client_request_duration_seconds", "Seconds until a backend's header.", seconds}
	callSize        = &family{"http_client_response_size", "http_client_response_body_size_bytes", "Declared bytes of backends' responses.", sizes}
	connDuration    = &family{"http_client_request_get_conn_duration", "http_client_request_get_conn_duration_seconds", "Seconds for getting a connection.", seconds}
	dnsDuration     = &family{"http_client_request_dns_duration", "http_client_request_dns_duration_seconds", "Seconds of DNS lookups.", seconds}
	tlsDuration     = &family{"http_client_request_tls_duration", "http_client_request_tls_duration_seconds", "Seconds of TLS handshakes.", seconds}
	callsStarted    = &family{"http_client_request_started_count_total", "", "Calls to backends.", nil}
	callsFailed     = &family{"http_client_request_failed_count_total", "", "Calls that got no response.", nil}
	callsCanceled   = &family{"http_client_request_canceled_count_total", "", "Calls that were canceled.", nil}
	callsTimedOut   = &family{"http_client_request_timedout_count_total", "", "Calls that timed out.", nil}
	callsUnsized    = &family{"http_client_response_no_content_length_total", "", "Responses without a declared length.", nil}
	sentBytes       = &family{"http_client_request_size_total", "", "Declared bytes of calls.", nil}
)

// varying are the names or the values of the labels that differ between the measurements of a meter.
type varying [3]string

// A meter has the series of one stage of an endpoint or a backend. It lives while a configuration has its labels.
type meter struct {
	fixed        prometheus.Labels
	names        varying
	conventional bool

	mu     sync.Mutex // guards series
	series map[seriesKey]prometheus.Metric
}

type seriesKey struct {
	*family
	values varying
}

var notInLabel = regexp.MustCompile(`[^a-zA-Z0-9]+`)

func (x *exporter) newMeter(names varying, fixed ...attributes) *meter {
	m := &meter{fixed: prometheus.Labels{}, names: names, conventional: x.Global.Convention == "1.27", series: map[seriesKey]prometheus.Metric{}}
	for _, a := range slices.Concat(fixed...) {
		if key := notInLabel.ReplaceAllString(a.Key, "_"); key != "" && key != "le" {
			m.fixed[key] = a.Value
		}
	}
	all := x.meters
	return module.Share(x.env, func() (*meter, func()) {
		all.Store(m, nil)
		return m, func() { all.Delete(m) }
	}, m.fixed, names, m.conventional)
}

func (m *meter) record(f *family, values varying, v float64) {
	switch s := m.find(seriesKey{f, values}).(type) {
	case prometheus.Histogram:
		s.Observe(v)
	case prometheus.Counter:
		s.Add(v)
	}
}

func (m *meter) find(k seriesKey) prometheus.Metric {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.series[k]; s != nil {
		return s
	}
	if len(m.series) == maxSeries {
		clear(m.series)
	}
	labels, metric := maps.Clone(m.fixed), k.name
	for i, label := range m.names {
		labels[label] = k.values[i]
	}
	if m.conventional {
		metric = cmp.Or(k.conventional, metric)
	}
	if k.buckets == nil {
		m.series[k] = prometheus.NewCounter(prometheus.CounterOpts{Name: metric, Help: k.help, ConstLabels: labels})
	} else {
		m.series[k] = prometheus.NewHistogram(prometheus.HistogramOpts{Name: metric, Help: k.help, ConstLabels: labels, Buckets: k.buckets})
	}
	return m.series[k]
}

// meters is the set of all meters.
type meters struct{ sync.Map }

// Describe implements prometheus.Collector. It promises nothing, because files add labels.
func (*meters) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (all *meters) Collect(out chan<- prometheus.Metric) {
	for key := range all.Range {
		m := key.(*meter)
		m.mu.Lock()
		series := slices.Collect(maps.Values(m.series))
		m.mu.Unlock()
		for _, s := range series {
			out <- s
		}
	}
}
