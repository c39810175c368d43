// Package pipeline assembles the way of telemetry through a manager, for package manager and for the test that
// compares all counts with the clients' log:
//
//	receiver → disk.go → masking and spans.go → replication → intake → senders → stores → live activity → incidents
//
// It also says how fresh the counts are (freshness.go). Listeners, tokens and remote engines are left to its caller.
package pipeline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backenddeploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/intake"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// senderNamesFile lies with the metrics, because their series have these names.
const senderNamesFile = "metrics/" + backupfile.NamesFile

// gatherTelemetry is how long exports of a fleet wait for each other. At most five times a second
// the manager wakes for them then, however many nodes there are; exporters give a
// request ten seconds.
const gatherTelemetry = 200 * time.Millisecond

// Options configure a Pipeline. Those from State on are required.
type Options struct {
	// These have the limits that an operator sets. Open fills in the folders, and what connects the parts.
	MetricsStore metrics.Options
	TraceStore   traces.Options
	Receiver     otlp.Options
	// DiscardsSpans says that the trace store gets nothing.
	DiscardsSpans bool
	// KeepsCredentials turns the masking of spans off.
	KeepsCredentials bool
	// Secret is the first key for masked series. The managers of a group need the same.
	Secret []byte
	// UserHeader names the user of a stock KrakenD's request, or is empty.
	UserHeader string
	Grouping   senders.Grouping

	// OpenRemote is called when the stores and the senders are open, and before anything is written.
	OpenRemote func(*Pipeline) (Remote, error)
	// Observe gets what each export of a gateway adds to the count, as the incidents do.
	Observe func(*tally.Export)
	Usage   replication.Usage
	Damaged damage.Reporter

	State       *state.Store
	DataDir     string
	DiskUsage   func(dir string) (free, size uint64, err error)
	Events      *events.Log
	Registry    *membership.Registry
	Replication *replication.Replicator
	Ports       func() api.OTLPReceiver
	Log         *slog.Logger
	Metrics     *vm.Set
}

// Remote is what remote engines add to a Pipeline. Each field may be empty.
type Remote struct {
	// Forward wraps the sink of the local stores, for what this manager has received itself.
	Forward func(local otlp.Sink) otlp.Sink
	Backlog otlp.Backlog
	Rollups activity.Rollups
	Logs    func(*wire.Logs) error
	// Files are what a copy of the stores must include, relative to the data directory.
	Files []string
}

// A Pipeline has the parts that an export passes. It is safe for concurrent use.
type Pipeline struct {
	Receiver *otlp.Receiver
	Intake   *intake.Intake
	Senders  *senders.Service
	Metrics  *metrics.Store
	Traces   *traces.Store
	Activity *activity.Aggregator
	// Versions finds the versions of backends in the spans.
	Versions backenddeploys.Traces
	// BackendNames says which services answer at the hosts that the counts have.
	BackendNames *backendnames.Store

	o          Options
	opened     time.Time
	resumed    map[binnacle.NodeID]activity.Sender // as they were when it opened
	disk       *diskGuard
	series     *masking.Series
	stockSpans krakend.Spans
	watcher    atomic.Pointer[Watcher] // nil until Watch
	closers    []func() error
}

// Open opens the stores, and connects them to a receiver. After an error, all is closed again.
func Open(ctx context.Context, o Options) (_ *Pipeline, err error) {
	p := &Pipeline{o: o, opened: time.Now()}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Close())
		}
	}()
	if err := p.openMasking(ctx); err != nil {
		return nil, err
	}
	if err := p.openStores(); err != nil {
		return nil, err
	}
	log := o.Log.With("component", "senders")
	p.Senders, err = senders.Open(ctx, senders.Options{
		State: o.State, Receiver: o.Ports, Interval: p.Metrics.Traffic().Interval, Grouping: o.Grouping, Log: log,
		Addresses: p.Metrics.Traffic().Addresses(),
		Nodes:     func() []api.Node { return o.Registry.Nodes(time.Now()) },
	})
	if err != nil {
		return nil, err
	}
	if p.BackendNames, err = backendnames.Open(ctx, o.State, p.Senders.Directory, o.Log); err != nil {
		return nil, err
	}
	var remote Remote
	if o.OpenRemote != nil {
		if remote, err = o.OpenRemote(p); err != nil {
			return nil, err
		}
	}

	p.Activity, err = activity.Open(p.Metrics, activity.Options{
		Dir: filepath.Join(o.DataDir, "activity"), Rollups: remote.Rollups,
		Expected: p.mayStillServe, Observe: p.observe,
		Damaged: o.Damaged, Log: o.Log, Metrics: o.Metrics,
	})
	if err != nil {
		return nil, fmt.Errorf("open the activity: %w", err)
	}
	p.Senders.Resume(p.Activity.Unmanaged())
	p.resumed = map[binnacle.NodeID]activity.Sender{}
	for _, s := range p.Activity.Unmanaged() {
		p.resumed[s.ID] = s
	}

	p.Intake, err = intake.Open(intake.Options{
		Path: filepath.Join(o.DataDir, senderNamesFile), Idle: p.writeIdle,
		Identify: p.Senders.Identify, IdentifySpans: p.Senders.IdentifySpans, DropAlias: p.Senders.DropAlias,
		Addresses: p.Metrics.Traffic().Addresses(), AddGap: p.Metrics.Traffic().AddGap, Damaged: o.Damaged, Log: log,
	})
	if err != nil {
		return nil, fmt.Errorf("open the names of senders: %w", err)
	}
	p.closers = append(p.closers, p.Intake.Close)
	p.stockSpans.UserAttribute = krakend.HeaderAttribute(o.UserHeader)
	p.stockSpans.History = p.Metrics.History
	p.recallConditions(ctx)
	p.disk = newDiskGuard(p)
	p.connect(remote)
	return p, nil
}

func (p *Pipeline) openStores() (err error) {
	m := &p.o.MetricsStore
	m.Dir = filepath.Join(p.o.DataDir, "metrics")
	m.Masking = p.series
	m.DiskUsage = p.o.DiskUsage
	m.Events = p.o.Events
	m.ReadmittedAt = p.o.Registry.ReadmittedAt
	m.Damaged = p.o.Damaged
	m.Log = p.o.Log
	m.Metrics = p.o.Metrics
	if p.Metrics, err = metrics.Open(*m); err != nil {
		return fmt.Errorf("open the metrics store: %w", err)
	}
	p.closers = append(p.closers, p.Metrics.Close)

	t := &p.o.TraceStore
	t.Dir = filepath.Join(p.o.DataDir, "traces")
	t.Room = func() int64 { return p.disk.traces.room() }
	t.Damaged = p.o.Damaged
	t.Log = p.o.Log
	t.Metrics = p.o.Metrics
	if p.Traces, err = traces.Open(*t); err != nil {
		return fmt.Errorf("open the trace store: %w", err)
	}
	p.closers = append(p.closers, p.Traces.Close)
	return nil
}

// connect makes the receiver. What it gets goes to the stores, to remote engines and to the other managers.
// What those have received goes only to the stores.
func (p *Pipeline) connect(remote Remote) {
	local := otlp.Fan(p.Senders, otlp.SinkFuncs{Metrics: p.storeMetrics, Traces: p.storeSpans})
	own := local
	if remote.Forward != nil {
		own = remote.Forward(local)
	}
	p.o.Replication.Attach(replication.Stores{
		Own: p.Intake.Sink(own), Local: p.maskingFirst(p.Intake.Sink(local)),
		Metrics: p.Metrics, Traces: p.Traces, Activity: p.Activity, Usage: p.o.Usage,
		Files: append(remote.Files, senderNamesFile),
	})
	r := p.o.Receiver
	r.Sink = p.disk
	r.Backlog = remote.Backlog
	r.Logs = p.Senders.Logs(maskingLogs(remote.Logs))
	r.Refused = p.noteRefusal
	r.Sync = p.Metrics.SyncTraffic
	r.IsNode = p.o.Registry.IsNode
	r.Gather = gatherTelemetry
	r.Events = p.o.Events
	r.Log = p.o.Log
	r.Metrics = p.o.Metrics
	p.Receiver = otlp.New(r)
}

// Features returns the loops and routes of the parts, apart from those of the incidents.
func (p *Pipeline) Features() []feature.Feature {
	return []feature.Feature{
		{Name: "metrics store", Run: p.Metrics.Run},
		{Name: "trace store", Run: p.Traces.Run},
		{Name: "replication and activity", Run: p.o.Replication.Run},
		{Name: "intake", Run: p.Intake.Run, Attention: p.Attention},
		{Name: "stored names of backends", Run: p.BackendNames.Run},
		senders.API{Senders: p.Senders}.Feature(),
	}
}

// KnownServices returns the services that the stores have heard of, apart from nodes. Those that have sent only spans
// have no address.
func (p *Pipeline) KnownServices(ctx context.Context) map[string][]netip.Addr {
	known := map[string][]netip.Addr{}
	traced, _ := p.Traces.Services(ctx) // It reads only memory.
	for _, service := range traced {
		known[service] = nil
	}
	for _, s := range p.resumed {
		addresses := known[s.Service]
		if a, err := netip.ParseAddr(s.Peer); err == nil {
			addresses = append(addresses, a)
		}
		known[s.Service] = addresses
	}
	for service, addresses := range p.Senders.ExpectedAddresses() {
		known[service] = append(known[service], addresses...)
	}
	return known
}

// Close closes the parts, the last opened first. Their loops and all writes must have ended.
func (p *Pipeline) Close() (err error) {
	for _, closePart := range slices.Backward(p.closers) {
		err = errors.Join(err, closePart())
	}
	return err
}

// mayStillServe reports whether a node that sends no telemetry can have requests to report later.
func (p *Pipeline) mayStillServe(id binnacle.NodeID) bool {
	n, ok := p.o.Registry.Get(id, time.Now())
	return ok && n.State != api.Left && n.State != api.Down
}
