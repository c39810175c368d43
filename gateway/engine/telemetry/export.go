package telemetry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/exemplar"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// exportTimeout bounds one export; the receiver is usually on loopback.
const exportTimeout = 10 * time.Second

// revisionKey holds the revision of an export in its context, if that need not be the running one.
type revisionKey struct{}

// revisionMarker says with each export to which revision it belongs.
type revisionMarker struct {
	t    *Telemetry
	base http.RoundTripper
}

// RoundTrip adds the header to a copy of the request.
func (m *revisionMarker) RoundTrip(r *http.Request) (*http.Response, error) {
	if m.t.managed {
		revision, isSet := r.Context().Value(revisionKey{}).(binnacle.Revision)
		if !isSet {
			revision = binnacle.Revision(m.t.revision.Load())
		}
		r = r.Clone(r.Context())
		r.Header.Set(binnacle.HeaderRevision, revision.String())
	}
	return m.base.RoundTrip(r)
}

// sparseTransport makes the exports of metrics to the agent's relay sparse while the relay offers
// that. The mutex of its pipeline guards it.
type sparseTransport struct {
	base   http.RoundTripper
	filter sparse.Filter
	offer  string // in the last response
	sparse bool   // the export under way is
}

// prepare leaves unchanged points out of an export, unless it must be full.
func (s *sparseTransport) prepare(data *metricdata.ResourceMetrics, full bool) {
	if full {
		s.filter.Reset()
	}
	s.sparse = s.offer != "" && s.filter.Apply(data)
}

// RoundTrip labels a sparse export, and notes the offer for the next.
func (s *sparseTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.sparse {
		r = r.Clone(r.Context())
		r.Header.Set("Content-Type", sparse.MediaType)
	}
	resp, err := s.base.RoundTrip(r)
	if err == nil && resp.Header.Get(sparse.HeaderOffer) != s.offer {
		s.offer = resp.Header.Get(sparse.HeaderOffer)
		s.filter.Reset()
	}
	return resp, err
}

// metricPipeline collects and exports at an interval that can change at any
// time, which the SDK's periodic reader cannot. Points are cumulative, so that
// several pipelines share one reader, and a request is recorded once.
type metricPipeline struct {
	log      *slog.Logger
	reader   *sdkmetric.ManualReader
	exporter sdkmetric.Exporter
	ok, fail *metrics.Counter

	interval chan time.Duration
	first    time.Duration

	// ledger and revision are nil unless its exports have a revision.
	ledger   *ledger
	revision *atomic.Uint64

	mu            turn // one export at a time, so that points leave in order
	data          metricdata.ResourceMetrics
	lastCollected time.Time
	// unsent has data if that has not been sent, and then the exports for earlier revisions.
	unsent []collection
	// relay is the exporter's transport if that leads to the agent, and nil otherwise.
	relay *sparseTransport
	usage *usageExporter // nil unless relay leads to an agent
	// lag is the share of the interval by which a node sends its exports after it has collected them.
	lag    float64
	failed bool // the last export did, so the receiver may lack its changes
}

// A collection is the values of one moment. What they add belongs to one revision.
type collection struct {
	data     *metricdata.ResourceMetrics
	revision binnacle.Revision
}

// A turn is a mutex whose holder may sleep, also in a bubble of package synctest.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// newMeterProvider returns a provider for what the process says of itself, and
// the reader that all pipelines share, which also reads producer.
func newMeterProvider(res *resource.Resource, producer sdkmetric.Producer) (*sdkmetric.MeterProvider, *sdkmetric.ManualReader) {
	reader := sdkmetric.NewManualReader(
		sdkmetric.WithTemporalitySelector(sdkmetric.CumulativeTemporalitySelector),
		sdkmetric.WithProducer(producer),
	)
	return sdkmetric.NewMeterProvider(
		sdkmetric.WithResource(res),
		sdkmetric.WithReader(reader),
		sdkmetric.WithCardinalityLimit(maxAttributeSets),
		sdkmetric.WithExemplarFilter(exemplar.AlwaysOffFilter), // the histograms have their own
	), reader
}

// Produce gives the histograms of requests to the SDK's reader, and the counters
// that the worker keeps of itself.
//
// Source: OpenTelemetry specification, metrics SDK, "MetricProducer".
func (t *Telemetry) Produce(context.Context) ([]metricdata.ScopeMetrics, error) {
	now := time.Now()
	all := t.failedCalls.appendTo(t.failedRequests.appendTo(t.own.metrics(now)))
	all = t.hosts.appendTo(all, t.managed, now)
	if s := t.scope.Load(); s != nil {
		all = append(all, s.waiting.metric(s.o.Revision, now))
	}
	for _, in := range []*instrument{t.sent, t.read, t.phases, t.stages} {
		if in.count() > 0 {
			all = append(all, in.metric(now))
		}
	}
	return []metricdata.ScopeMetrics{{
		Scope:   instrumentation.Scope{Name: scopeName, Version: binnacle.Version},
		Metrics: append(all, t.server.metric(now), t.client.metric(now)),
	}}, nil
}

func newMetricPipeline(exporter sdkmetric.Exporter, reader *sdkmetric.ManualReader, interval time.Duration, set *metrics.Set, log *slog.Logger) *metricPipeline {
	return &metricPipeline{
		log: log, reader: reader, exporter: exporter,
		ok:       set.GetOrCreateCounter(`binnacle_gateway_exports_total{signal="metrics",result="ok"}`),
		fail:     set.GetOrCreateCounter(`binnacle_gateway_exports_total{signal="metrics",result="failed"}`),
		interval: make(chan time.Duration, 1),
		mu:       make(turn, 1),
		first:    interval,
	}
}

// next returns when to collect after last. A node does that on the clock's marks, so each export
// closes one step of the manager's counts.
func (p *metricPipeline) next(last time.Time, interval time.Duration) time.Time {
	if p.lag == 0 {
		return last.Add(time.Since(last).Truncate(interval) + interval)
	}
	return time.Now().Truncate(interval).Add(interval)
}

// run exports at the interval until ctx ends.
func (p *metricPipeline) run(ctx context.Context) {
	interval := p.first
	due := p.next(time.Now(), interval)
	collect := time.NewTimer(time.Until(due))
	defer collect.Stop()
	var send <-chan time.Time
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case interval = <-p.interval:
			due = p.next(time.Now(), interval)
			collect.Reset(time.Until(due))
		case <-p.usage.full():
			ectx, cancel := context.WithTimeout(ctx, exportTimeout)
			p.mu.Lock()
			_ = p.usage.export(ectx) // The next periodic export tries again, and logs.
			p.mu.Unlock()
			cancel()
		case <-collect.C:
			p.mu.Lock()
			err = p.collectLocked(ctx)
			p.mu.Unlock()
			due, send = p.next(due, interval), time.After(time.Duration(p.lag*float64(min(interval, DefaultInterval))))
			collect.Reset(time.Until(due))
		case <-send:
			ectx, cancel := context.WithTimeout(ctx, exportTimeout)
			p.mu.Lock()
			err = errors.Join(p.usage.export(ectx), p.sendLocked(ectx, p.failed))
			p.mu.Unlock()
			cancel()
		}
		if err != nil && ctx.Err() == nil {
			p.log.Warn("metrics were not exported", "err", err)
		}
	}
}

// setInterval hands d to run; of several at once the last one counts.
func (p *metricPipeline) setInterval(d time.Duration) {
	for {
		select {
		case p.interval <- d:
			return
		default:
		}
		select {
		case <-p.interval:
		default:
		}
	}
}

func (p *metricPipeline) export(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Join(p.usage.export(ctx), p.exportLocked(ctx, false))
}

// exportLocked sends what waits, and then the values of now.
func (p *metricPipeline) exportLocked(ctx context.Context, full bool) error {
	_ = p.sendLocked(ctx, p.failed) // The next one makes up for it.
	if err := p.collectLocked(ctx); err != nil {
		return err
	}
	return p.sendLocked(ctx, full || p.failed)
}

// switchLedger changes the revision whose counts are recorded, but not amid an export.
func (p *metricPipeline) switchLedger(r binnacle.Revision) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ledger.switchTo(r)
	if r != closed {
		p.revision.Store(uint64(r))
	}
}

// collectLocked takes the values of now. Those of each earlier revision whose requests have ended meanwhile follow.
func (p *metricPipeline) collectLocked(ctx context.Context) error {
	var running binnacle.Revision
	if p.revision != nil {
		running = binnacle.Revision(p.revision.Load())
	}
	// An export that is replaced would leave its counts to the next, which can be of another revision.
	if len(p.unsent) > 1 {
		_ = p.sendLocked(ctx, p.failed)
	}
	p.unsent = nil
	earlier := p.ledger.waiting()
	if len(earlier) > 0 {
		defer p.ledger.switchTo(p.ledger.switchTo(closed))
	}
	err := p.collectIntoLocked(ctx, collection{&p.data, running})
	for _, r := range earlier {
		p.ledger.switchTo(r)
		p.ledger.switchTo(closed)
		err = errors.Join(err, p.collectIntoLocked(ctx, collection{new(metricdata.ResourceMetrics), r}))
	}
	return err
}

func (p *metricPipeline) collectIntoLocked(ctx context.Context, c collection) error {
	// A manager keeps one value for each millisecond, and two exports can be quicker than that.
	time.Sleep(time.Millisecond - time.Since(p.lastCollected))
	err := p.reader.Collect(ctx, c.data)
	p.lastCollected = time.Now()
	if err != nil {
		p.fail.Inc()
		return fmt.Errorf("collect metrics: %w", err)
	}
	if len(c.data.ScopeMetrics) > 0 {
		p.unsent = append(p.unsent, c)
	}
	return nil
}

func (p *metricPipeline) sendLocked(ctx context.Context, full bool) (err error) {
	unsent := p.unsent
	p.unsent = nil
	for _, c := range unsent {
		if p.relay != nil {
			p.relay.prepare(c.data, full || p.failed)
		}
		err = p.exporter.Export(context.WithValue(ctx, revisionKey{}, c.revision), c.data)
		if p.failed = err != nil; p.failed {
			p.fail.Inc()
			err = fmt.Errorf("export metrics: %w", err)
			continue
		}
		p.ok.Inc()
	}
	return err
}

// shutdown makes the last export, and stops. That export is full, because no later one could
// make up for a lost change.
func (p *metricPipeline) shutdown(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := errors.Join(p.usage.close(ctx), p.exportLocked(ctx, true))
	if stopErr := p.exporter.Shutdown(ctx); stopErr != nil {
		return errors.Join(err, fmt.Errorf("stop the export of metrics: %w", stopErr))
	}
	return err
}
