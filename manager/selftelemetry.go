package manager

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/marks"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
	"github.com/binnacle-project/binnacle/otlp"
)

// ownInterval is how often the manager's own metrics go into its own store.
const ownInterval = 15 * time.Second

// selfTelemetry is the OpenTelemetry SDK of the manager itself: traces and HTTP
// metrics of the operator API. It exports into the manager's own receiver
// without a socket, so that the way in is the one of all other telemetry.
type selfTelemetry struct {
	traces   *sdktrace.TracerProvider
	metrics  *sdkmetric.MeterProvider
	stopping *atomic.Bool
	log      *slog.Logger
}

func startSelfTelemetry(ctx context.Context, rec *otlp.Receiver, name string, set *metrics.Set, log *slog.Logger) (*selfTelemetry, error) {
	stopping := &atomic.Bool{}
	client := &http.Client{Transport: inProcess{stopping: stopping, handler: rec.HTTPHandler(func(context.Context, otlp.Sender) (binnacle.Origin, error) {
		return binnacle.Origin{}, nil
	})}}
	res := resource.NewSchemaless(
		attribute.String("service.name", binnacle.ServiceManager),
		attribute.String("service.version", binnacle.Version),
		attribute.String("service.instance.id", name),
		attribute.String("host.name", name),
	)
	te, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpoint("self.invalid"), otlptracehttp.WithInsecure(), otlptracehttp.WithHTTPClient(client))
	if err != nil {
		return nil, fmt.Errorf("create the manager's trace exporter: %w", err)
	}
	me, err := otlpmetrichttp.New(ctx, otlpmetrichttp.WithEndpoint("self.invalid"), otlpmetrichttp.WithInsecure(), otlpmetrichttp.WithHTTPClient(client))
	if err != nil {
		return nil, fmt.Errorf("create the manager's metric exporter: %w", err)
	}
	return &selfTelemetry{
		stopping: stopping, log: log,
		traces: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(newOwnSpans(te, set)), sdktrace.WithResource(res)),
		metrics: sdkmetric.NewMeterProvider(sdkmetric.WithResource(res),
			// As nodes do: PromQL cannot add other bucket layouts to theirs.
			sdkmetric.WithView(sdkmetric.NewView(
				sdkmetric.Instrument{Kind: sdkmetric.InstrumentKindHistogram},
				sdkmetric.Stream{Aggregation: sdkmetric.AggregationBase2ExponentialHistogram{MaxSize: 160, MaxScale: 8}})),
			sdkmetric.WithReader(sdkmetric.NewPeriodicReader(me, sdkmetric.WithInterval(ownInterval)))),
	}, nil
}

// instrument traces and measures the operator API, but not what a page asks
// for every few seconds or holds open.
func (s *selfTelemetry) instrument(h http.Handler) http.Handler {
	return otelhttp.NewHandler(h, "operator API",
		otelhttp.WithTracerProvider(s.traces), otelhttp.WithMeterProvider(s.metrics),
		otelhttp.WithSpanNameFormatter(func(_ string, r *http.Request) string {
			route := r.Pattern[strings.IndexByte(r.Pattern, ' ')+1:] // most patterns begin with a method
			return strings.TrimSpace(r.Method + " " + route)
		}),
		otelhttp.WithFilter(func(r *http.Request) bool {
			p := r.URL.Path
			return strings.HasPrefix(p, "/v1/") && !strings.HasSuffix(p, "/stream") && !strings.HasPrefix(p, "/v1/discovery/")
		}))
}

// ownStopTimeout bounds how long the manager's own last telemetry may hold up its
// stop, while it is refused.
const ownStopTimeout = time.Second

// stop sends what is left, once. That it is refused, as on a full disk, is no fault
// of the stop.
func (s *selfTelemetry) stop(ctx context.Context) error {
	s.stopping.Store(true)
	ctx, cancel := context.WithTimeout(ctx, ownStopTimeout)
	defer cancel()
	var traces, metrics error
	var wg sync.WaitGroup
	wg.Go(func() { traces = s.traces.Shutdown(ctx) })
	wg.Go(func() { metrics = s.metrics.Shutdown(ctx) })
	wg.Wait()
	if err := errors.Join(traces, metrics); err != nil {
		s.log.Warn("could not store the manager's own telemetry at shutdown", "err", err)
	}
	return nil
}

// inProcess is a transport that calls a handler instead of a socket.
type inProcess struct {
	handler  http.Handler
	stopping *atomic.Bool
}

// errRefusedAtStop is final: exporters try again after a status.
var errRefusedAtStop = errors.New("the manager is shutting down and does not accept telemetry")

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	t.handler.ServeHTTP(w, r)
	if r.Body != nil {
		_, _ = io.Copy(io.Discard, r.Body)
		_ = r.Body.Close()
	}
	if t.stopping.Load() && w.Code != http.StatusOK {
		return nil, errRefusedAtStop
	}
	return w.Result(), nil
}

// writeMetrics writes the manager's counters and those of its process.
func (m *Manager) writeMetrics(w io.Writer) {
	var text strings.Builder
	m.set.WritePrometheus(io.MultiWriter(w, &text))
	exposition.WriteHistograms(w, text.String())
	metrics.WriteProcessMetrics(w)
}

// ownMetricsCopier returns the loop that copies the manager's own counters into its
// store. Their values of now go in too, because queries see an event only if its
// counter was stored at 0. They wait for the first tick, so that an empty store can
// still take hours of history in order.
func (m *Manager) ownMetricsCopier() func(context.Context) error {
	var first bytes.Buffer
	previous, known := time.Now(), map[string]bool{}
	m.writeMetrics(&first)
	newEventCounters(first.Bytes(), known)
	return func(ctx context.Context) error {
		tick := time.NewTicker(ownInterval)
		defer tick.Stop()
		for earlier := first.Bytes(); ; earlier = nil {
			select {
			case <-ctx.Done():
				return nil
			case at := <-tick.C:
				var now bytes.Buffer
				m.writeMetrics(&now)
				if earlier = append(earlier, newEventCounters(now.Bytes(), known)...); len(earlier) > 0 {
					m.copyOwnMetrics(ctx, earlier, previous)
				}
				m.writePageURL(&now)
				m.copyOwnMetrics(ctx, now.Bytes(), at)
				m.copyNamesAndMarks(ctx, at)
				if err := m.sendSummary(ctx, at); err != nil {
					m.log.Warn("could not store the summary of the cluster", "err", err)
				}
				previous = at
			}
		}
	}
}

func (m *Manager) copyOwnMetrics(ctx context.Context, text []byte, at time.Time) {
	lbls := labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager, binnacle.LabelInstance, m.name)
	if err := m.replication.Scrape(m.remotes.tap(ctx), func(w io.Writer) { _, _ = w.Write(text) }, lbls, at); err != nil {
		m.log.Warn("could not store the manager's own metrics", "err", err)
	}
}

func (m *Manager) copyNamesAndMarks(ctx context.Context, at time.Time) {
	view := nodes.View{Senders: m.senders, Registry: m.registry, Activity: m.activity}
	write := func(w io.Writer) { marks.Write(w, view, m.events) }
	// All managers write the same series; samples of the same time count once.
	if err := m.replication.Scrape(m.tapOnce(ctx), write, labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager), at.Truncate(ownInterval)); err != nil {
		m.log.Warn("could not store the names of nodes", "err", err)
	}
}
