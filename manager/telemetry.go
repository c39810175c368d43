package manager

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/self/clock"
	"github.com/binnacle-project/binnacle/otlp"
)

// openTelemetry opens the stores of telemetry and their receiver, with the limits of the options.
func (m *Manager) openTelemetry(ctx context.Context) error {
	o := m.opts
	if err := o.moveTrafficStore(m.log); err != nil {
		return fmt.Errorf("move the store of traffic: %w", err)
	}
	rules, err := traces.ParseRules(o.TracesSample...)
	if err != nil {
		return fmt.Errorf("--traces-sample: %w", err)
	}
	memory := debug.SetMemoryLimit(-1)
	m.budget = newBudget(memory)
	m.pipeline, err = pipeline.Open(ctx, pipeline.Options{
		MetricsStore: tsmetrics.Options{
			Retention: max(o.MetricsRetention, minMetricsRetention), Discard: o.MetricsRetention == 0,
			History: o.trafficHistory(), Histograms: o.MetricsHistograms, MaxBytes: o.MetricsMaxBytes,
			MaxSeries: o.maxSeries(memory), MaxSeriesPerInstance: o.MetricsMaxSeriesPerNode, MemoryShort: m.memoryShort,
			Query: tsmetrics.QueryLimits{MaxSamples: o.maxSamples(memory), Timeout: o.QueryTimeout, Concurrency: o.QueryConcurrency},
			Rules: m.ruleGroups, Aged: m.date.Aged,
		},
		TraceStore: traces.Options{
			Retention: max(o.TracesRetention, minTracesRetention), MaxBytes: o.TracesMaxBytes,
			Queries: o.QueryConcurrency, CacheBytes: traceCache(memory), ReadBytes: m.budget.Most(membudget.Views), Aged: m.date.Aged,
			Sampling: traces.Sampling{Rules: rules, Window: o.TracesSampleWindow, MaxBytes: o.TracesSampleBytes},
		},
		Receiver:      otlp.Options{MaxBytes: o.MaxRequestBytes, Budget: m.budget, NodeOf: m.nodeOfProgram, AdmitExposed: m.admitExposed},
		DiscardsSpans: o.TracesRetention == 0, KeepsCredentials: o.TracesKeepCredentials, UserHeader: o.UserHeader,
		Secret:   m.secretFor("masked series"),
		Grouping: senders.Grouping{Single: o.SingleUnmanagedGroup, Split: o.SplitUnmanagedGroup, Ephemeral: o.EphemeralEnvironments},

		OpenRemote: m.extendStores, Observe: m.observeExport, Usage: m.consumers, Damaged: m.damaged,
		State: m.store, DataDir: o.DataDir, DiskUsage: diskspace.Usage, Events: m.events, Registry: m.registry,
		Replication: m.replication, Ports: m.otlpReceiver, Log: o.Log, Metrics: m.set,
	})
	if err != nil {
		return err
	}
	m.onStop("telemetry", func(context.Context) error { return m.pipeline.Close() })
	m.activity = m.pipeline.Activity
	m.receiver = m.pipeline.Receiver
	m.describeMetrics()
	if err := m.openClearText(ctx); err != nil {
		return err
	}
	return restore.NoteTrafficGap(o.DataDir, m.metrics.Traffic())
}

// extendStores implements pipeline.Options.OpenRemote.
func (m *Manager) extendStores(p *pipeline.Pipeline) (pipeline.Remote, error) {
	m.metrics = p.Metrics
	m.traces = p.Traces
	m.senders = p.Senders
	if err := m.openRemotes(); err != nil {
		return pipeline.Remote{}, err
	}
	remote := pipeline.Remote{Forward: m.forwarding, Rollups: m.rollups(), Logs: m.remotes.logs(), Files: []string{coverageFile}}
	if m.remotes.backlog != nil {
		remote.Backlog = m.remotes.backlog
	}
	return remote, nil
}

func (m *Manager) clockFeature() feature.Feature {
	return clock.API{
		Date: m.date, Gateways: m.pipeline.Intake.Clocks, AddGap: m.metrics.Traffic().AddGap, Log: m.log,
		Managers: func() []api.Manager { return m.group.Status(nil).Managers },
	}.Feature()
}
