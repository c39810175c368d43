package manager

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/forward"
	"github.com/binnacle-project/binnacle/otlp/wire"
	"github.com/binnacle-project/binnacle/rollout"
)

// coverageFile records since when the store and the remote engine have been written.
const coverageFile = "metrics/remote.json"

// remotes are the manager's ties to remote engines. Each is nil when it is off.
type remotes struct {
	forward *forward.Forwarder
	backlog *forward.Backlog // with forward
	metrics *remote.Metrics
	writer  remote.Writer // with metrics
	traces  *remote.Traces

	getMetrics bool // metrics are forwarded
}

// openRemotes opens the queues to remote engines, and has the embedded stores
// answer queries together with those that are read back.
func (m *Manager) openRemotes() (err error) {
	o, r := m.opts, &m.remotes
	coverage := filepath.Join(o.DataDir, coverageFile)
	if o.RemoteMetrics.Read == "" {
		// An engine that is added again will lack what comes in until then.
		if err := os.Remove(coverage); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.log.Warn("could not remove an outdated file", "err", err)
		}
	}
	if !o.forwards() {
		return nil
	}
	fo := o.forward()
	fo.Metrics, fo.Damaged = m.set, m.damaged
	if r.forward, err = forward.Open(fo); err != nil {
		return fmt.Errorf("open the queues to remote storage: %w", err)
	}
	m.onStop("forwarding", func(context.Context) error { return r.forward.Close() })

	endpoint := func(t forward.Target) remote.Endpoint {
		return remote.Endpoint{URL: t.URL, Authorize: t.Authorize, Timeout: o.RemoteTimeout, Log: o.Log, Metrics: m.set}
	}
	metricsTo, tracesTo := fo.Targets()
	r.getMetrics = metricsTo.URL != ""
	if o.RemoteMetrics.Read != "" {
		r.writer = remote.Writer{Queue: r.forward.QueueMetrics, Classic: o.victoria()}
		r.metrics = remote.NewMetrics(remote.MetricsOptions{
			Endpoint: endpoint(o.RemoteMetrics.readTarget(metricsTo)), Victoria: o.victoria(), File: coverage,
			Store: m.metrics, Window: o.MetricsRetention, OwnWindow: max(o.MetricsRetention, minMetricsRetention),
			BehindSince: func() time.Time { queue, _ := r.forward.Status(); return queue.BehindSince },
		})
		m.metrics.SetView(r.metrics.View())
	}
	if o.RemoteTraces.Read != "" {
		r.traces = remote.NewTraces(remote.TracesOptions{
			Endpoint: endpoint(o.RemoteTraces.readTarget(tracesTo)), Tempo: o.RemoteTraces.Engine == engineTempo,
			Local: m.traces.Reader(), Window: o.TracesRetention, Gateways: m.senders.GatewayServices,
		})
	}
	r.backlog = r.forward.Backlog(r.neededSignals()...)
	return nil
}

// neededSignals returns the signals that must not be lost on their way to an engine: those that the manager reads
// back, and logs, of which it keeps no copy.
func (r *remotes) neededSignals() []string {
	signals := []string{"logs"}
	if r.metrics != nil {
		signals = append(signals, "metrics")
	}
	if r.traces != nil {
		signals = append(signals, "traces")
	}
	return signals
}

// run sends and probes until ctx ends.
func (r *remotes) run(ctx context.Context) error {
	if r.forward == nil {
		return nil
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	if r.metrics != nil {
		wg.Go(func() { r.metrics.Run(ctx) })
	}
	if r.traces != nil {
		wg.Go(func() { r.traces.Run(ctx) })
	}
	return r.forward.Run(ctx)
}

func (r *remotes) status() []api.Remote {
	if r.forward == nil {
		return nil
	}
	metrics, traces := api.Remote{Signal: "metrics"}, api.Remote{Signal: "traces"}
	metrics.Write, traces.Write = r.forward.Status()
	if r.metrics != nil {
		metrics.Read = r.metrics.Status()
	}
	if r.traces != nil {
		traces.Read = r.traces.Status()
	}
	logs := api.Remote{Signal: "logs", Write: r.forward.LogsStatus()}
	return slices.DeleteFunc([]api.Remote{metrics, traces, logs}, func(r api.Remote) bool { return r.Write == nil })
}

// logs returns where received logs go, or nil if they have no destination.
func (r *remotes) logs() func(*wire.Logs) error {
	if r.forward == nil {
		return nil
	}
	return r.forward.Logs()
}

// tap returns the context for one write to the metrics store that the engine is
// to get as well.
func (r *remotes) tap(ctx context.Context) context.Context {
	if r.metrics == nil {
		return ctx
	}
	return tsmetrics.WithTap(ctx, r.writer.Tap())
}

// tapOnce is tap for series that all managers of a group compute alike.
func (m *Manager) tapOnce(ctx context.Context) context.Context {
	if !m.store.Leads() {
		return ctx
	}
	return m.remotes.tap(ctx)
}

// ruleResults takes what alerting and recording rules write.
type ruleResults struct{ m *Manager }

func (r ruleResults) Appender(ctx context.Context) storage.Appender {
	return tsmetrics.TapFloats(r.m.tapOnce(ctx), r.m.metrics.RuleAppendable().Appender(ctx))
}

// forwarding returns the sink for what this manager receives itself: local, and
// then the remote engines.
func (m *Manager) forwarding(local otlp.Sink) otlp.Sink {
	r := &m.remotes
	if r.forward == nil {
		return local
	}
	both := otlp.Fan(local, r.forward)
	checked := r.writer
	checked.Queue = r.backlog.QueueMetrics
	return otlp.SinkFuncs{
		Metrics: func(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
			if r.metrics == nil {
				return both.WriteMetrics(ctx, o, md)
			}
			if err := r.backlog.Check("metrics"); err != nil {
				return otlp.Result{}, err
			}
			return local.WriteMetrics(tsmetrics.WithTap(ctx, checked.Tap()), o, md)
		},
		Traces: func(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
			if err := r.backlog.Check("traces"); err != nil {
				return otlp.Result{}, err
			}
			result, err := local.WriteTraces(ctx, o, td)
			switch {
			case errors.Is(err, traces.ErrBehind): // The spans come again in a moment, and would be forwarded twice.
			case r.traces != nil:
				r.backlog.QueueTraces(td)
			default:
				_, _ = r.forward.WriteTraces(ctx, o, td) // It never fails.
			}
			return result, err
		},
	}
}

// takesSparse reports whether all who get the nodes' metrics can do without unchanged points.
// A remote engine cannot.
func (m *Manager) takesSparse() bool {
	return !m.remotes.getMetrics
}

// rollups returns where the live activity writes its roll-ups, or nil. The embedded store computes its own.
func (m *Manager) rollups() activity.Rollups {
	r := &m.remotes
	if r.metrics == nil {
		return nil
	}
	return remote.NewRollups(remote.RollupOptions{
		Writer: r.writer, SentUntil: r.metrics.RollupsSentUntil, Leads: m.store.Leads, Alone: func() bool { return !m.group.HasPeers() },
	})
}

// evidence returns what gates, diffs and reports read.
func (m *Manager) evidence() rollout.Telemetry {
	if m.remotes.metrics == nil {
		return struct {
			traffic.Embedded
			tally.Progress
			tally.Consumers
		}{traffic.Embedded{Store: m.metrics}, m.activity, m.consumers}
	}
	return struct {
		rollout.Telemetry
		rollout.Sources
		tally.Progress
		tally.Stored
		tally.Consumers
	}{m.metrics, m.remotes.metrics, m.activity, m.metrics, m.consumers}
}

// traceAPI returns the handler of Jaeger's query API.
func (m *Manager) traceAPI() http.Handler {
	return jaegerapi.New(jaegerapi.Options{Store: m.traceStore(), Queries: m.opts.QueryConcurrency, Log: m.log, Metrics: m.set})
}

// traceRetention returns how long traceStore keeps spans, or 0 if a remote engine decides that.
func (m *Manager) traceRetention() time.Duration {
	if m.remotes.traces != nil {
		return 0
	}
	return m.opts.TracesRetention
}

// traceStore returns what traceAPI reads.
func (m *Manager) traceStore() jaegerapi.Store {
	shown := consumers.Traces{Store: m.traces.Reader(), Erased: m.consumers.Erased, UserAttribute: krakend.HeaderAttribute(m.opts.UserHeader)}
	if m.remotes.traces != nil {
		shown.Store = m.remotes.traces
	}
	return m.pipeline.MaskedTraces(shown)
}
