package main

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

// The recorded node's configuration and traffic.
const (
	recordedEndpoints = 20
	recordedBackends  = 10
	recordedRate      = 100 // requests a second
	exportInterval    = nodetiming.ExportInterval
)

// recording is what a real node has sent for the traffic of one export interval.
type recording struct {
	service string // whose spans are kept

	mu      sync.Mutex                 // guards what follows while the node runs
	metrics map[string]pmetric.Metrics // the newest export by service
	spans   ptrace.Traces
}

// recordNode runs a gateway with default telemetry. It joins a manager, which forwards what it gets.
func recordNode(ctx context.Context, o options) (*recording, error) {
	r := &recording{service: binnacle.ServiceGateway, metrics: map[string]pmetric.Metrics{}, spans: ptrace.NewTraces()}
	sink := httptest.NewServer(r)
	defer sink.Close()
	m, err := start(ctx, defaultManager("recorder", "--forward-otlp", sink.URL), o.bin, o.dir)
	if err != nil {
		return nil, err
	}
	defer m.stop()
	var endpoints []string
	for b := range recordedBackends {
		backend := httptest.NewServer(http.HandlerFunc(serveSlowly))
		defer backend.Close()
		for e := b; e < recordedEndpoints; e += recordedBackends {
			endpoints = append(endpoints, fmt.Sprintf(
				`{"endpoint": "/api/v1/resource-%d/{id}", "output_encoding": "no-op", "backend": [{"host": [%q], "url_pattern": "/{id}"}]}`, e, backend.URL))
		}
	}
	node, err := start(ctx, joinedGateway(m, endpoints), o.bin, o.dir)
	if err != nil {
		return nil, err
	}
	err = sendTraffic(node)
	if err == nil {
		err = r.waitFor(ctx, recordedRate*uint64(exportInterval.Seconds()))
	}
	node.stop()
	return r, err
}

// serveSlowly responds after 2 to 50 ms, with the status that the path names.
func serveSlowly(w http.ResponseWriter, r *http.Request) {
	time.Sleep(2*time.Millisecond + min(time.Duration(rand.ExpFloat64()*float64(10*time.Millisecond)), 48*time.Millisecond))
	if r.URL.Path == "/missing" {
		w.WriteHeader(http.StatusNotFound)
	} else if r.URL.Path == "/broken" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func joinedGateway(m *server, endpoints []string) contender {
	return contender{name: "recorded node", binary: "binnacle-gateway", setup: func(s *server) ([]string, error) {
		addr, err := freeAddr()
		if err != nil {
			return nil, err
		}
		s.api, s.ready = "http://"+addr, "http://"+addr+"/__health"
		host, port, _ := strings.Cut(addr, ":")
		file := filepath.Join(s.dir, "krakend.json")
		return []string{"run", "-c", file}, os.WriteFile(file, fmt.Appendf(nil, `{"version": 3, "listen_ip": %q, "port": %s, "endpoints": [%s],
			"extra_config": {"@cluster": {"manager": %q, "token_file": %q, "state_dir": "state", "gossip": "off"}}}`,
			host, port, strings.Join(endpoints, ","), m.nodeAddr, m.tokenFile("join")), 0o600)
	}}
}

// sendTraffic sends the requests of one interval. Of 1,000, 20 get status 404, and one gets 503.
func sendTraffic(node *server) error {
	errs := make([]error, recordedRate*int(exportInterval.Seconds()))
	var sending sync.WaitGroup
	for i := range errs {
		time.Sleep(time.Second / recordedRate)
		id := "7"
		if i%1000 == 500 {
			id = "broken"
		} else if i%50 == 1 {
			id = "missing"
		}
		sending.Go(func() {
			resp, err := node.client.Get(fmt.Sprintf("%s/api/v1/resource-%d/%s", node.api, rand.N(recordedEndpoints), id))
			errs[i] = err
			if err == nil {
				resp.Body.Close()
			}
		})
	}
	sending.Wait()
	return errors.Join(errs...)
}

// ServeHTTP receives OTLP.
func (r *recording) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if err := r.add(req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (r *recording) add(req *http.Request) (err error) {
	var in io.Reader = req.Body
	if req.Header.Get("Content-Encoding") == "gzip" {
		if in, err = gzip.NewReader(in); err != nil {
			return err
		}
	}
	body, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if req.URL.Path == "/v1/traces" {
		td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(body)
		if err == nil {
			td.ResourceSpans().RemoveIf(func(rs ptrace.ResourceSpans) bool { return serviceOf(rs.Resource()) != r.service })
			td.ResourceSpans().MoveAndAppendTo(r.spans.ResourceSpans())
		}
		return err
	}
	md, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)
	if err != nil {
		return err
	}
	for _, rm := range md.ResourceMetrics().All() {
		if service := serviceOf(rm.Resource()); service == binnacle.ServiceGateway || service == binnacle.ServiceAgent {
			r.metrics[service] = pmetric.NewMetrics()
			rm.CopyTo(r.metrics[service].ResourceMetrics().AppendEmpty())
		}
	}
	return nil
}

// waitFor waits until the recording has the agent's metrics, spans, and so many requests.
func (r *recording) waitFor(ctx context.Context, requests uint64) error {
	for deadline := time.Now().Add(time.Minute); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		r.mu.Lock()
		whole := len(r.metrics) == 2 && requestsIn(r.metrics[binnacle.ServiceGateway]) >= requests && r.spans.SpanCount() > 0
		r.mu.Unlock()
		if whole {
			return nil
		} else if time.Now().After(deadline) {
			return errors.New("the recorded node's telemetry did not arrive within a minute")
		}
	}
	return ctx.Err()
}

func requestsIn(md pmetric.Metrics) (n uint64) {
	for m := range metricsOf(md) {
		if m.Name() == "http.server.request.duration" && m.Type() == pmetric.MetricTypeExponentialHistogram {
			for _, dp := range m.ExponentialHistogram().DataPoints().All() {
				n += dp.Count()
			}
		}
	}
	return n
}

// removeReservedAttributes lets anonymous senders send the spans.
func (r *recording) removeReservedAttributes() {
	reserved := func(key string, _ pcommon.Value) bool { return strings.HasPrefix(key, binnacle.AttrPrefix) }
	for _, rs := range r.spans.ResourceSpans().All() {
		rs.Resource().Attributes().RemoveIf(reserved)
	}
	for span := range spansOf(r.spans) {
		span.Attributes().RemoveIf(reserved)
	}
}

// String describes the exports of one interval.
func (r *recording) String() string {
	points, size := 0, 0
	for _, md := range r.metrics {
		points, size = points+md.DataPointCount(), size+new(pmetric.ProtoMarshaler).MetricsSize(md)
	}
	return fmt.Sprintf("%d points in %d bytes, and %d spans in %d bytes", points, size, r.spans.SpanCount(), new(ptrace.ProtoMarshaler).TracesSize(r.spans))
}
