package forward

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"
	"sync"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// formatVersion is the format of the queues that this version writes and reads.
const formatVersion = 1

// Options configures a Forwarder. Zero numbers take the defaults named here.
type Options struct {
	// URL is the base of the remote's OTLP over HTTP: /v1/metrics, /v1/traces or
	// /v1/logs is added to its path.
	URL string
	// Signals lists metrics, traces and logs, with commas. Default "metrics,traces".
	Signals string
	// TokenFile holds a bearer token, and is reread for each request. It is optional.
	TokenFile string
	// HeadersFile holds extra headers, one "Name: value" per line, such as a Mimir
	// tenant or an API key. It is reread for each request, and optional.
	HeadersFile string
	// Headers are such lines, given directly.
	Headers []string
	// MetricsTo, TracesTo and LogsTo give one signal a target of its own, in place of the above.
	MetricsTo, TracesTo, LogsTo Target
	// Dir holds the queues, a folder for each signal. Required.
	Dir string
	// MaxBytes bounds the queues on disk, shared alike between the signals;
	// beyond its share the oldest of a signal is dropped, and counted. Default
	// 1 GiB.
	MaxBytes int64
	// Damaged receives reports of damage to the queues. If it is nil, they are only
	// logged.
	Damaged damage.Reporter

	Log     *slog.Logger
	Metrics *metrics.Set
}

// Validate checks the options that an operator sets.
func (o Options) Validate() error {
	if _, err := o.signals(); err != nil {
		return err
	}
	if o.forwarded() == 0 {
		return errors.New("no URL is given")
	}
	for _, t := range o.targets() {
		if err := t.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Validate checks the URL, unless it is empty. The error does not repeat it,
// since it may hold a password.
func (t Target) Validate() error {
	u, err := url.Parse(t.URL)
	if t.URL != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return errors.New("want http://HOST:PORT/PATH or https://…")
	}
	return nil
}

func (o Options) signals() ([numSignals]bool, error) {
	return parseSignals(cmp.Or(o.Signals, "metrics,traces"))
}

// Targets returns where metrics and traces go. The URL is empty for a signal that is not
// forwarded.
func (o Options) Targets() (metrics, traces Target) {
	all := o.targets()
	return all[metricsSignal], all[tracesSignal]
}

// forwarded counts the signals that have a target.
func (o Options) forwarded() (n int64) {
	for _, t := range o.targets() {
		if t.URL != "" {
			n++
		}
	}
	return n
}

func (o Options) targets() [numSignals]Target {
	on, _ := o.signals() // Validate reports the error
	of := func(s signal, own Target) Target {
		if own.URL != "" || !on[s] {
			return own
		}
		return Target{o.URL, o.TokenFile, cmp.Or(own.HeadersFile, o.HeadersFile), strings.Join(o.Headers, "\n")}
	}
	return [...]Target{of(metricsSignal, o.MetricsTo), of(tracesSignal, o.TracesTo), of(logsSignal, o.LogsTo)}
}

// Forwarder is an otlp.Sink that queues telemetry for a remote engine. Its writes
// never block or fail.
//
// Each signal has its own queue and sender, so a remote that refuses one does not
// block the others.
type Forwarder struct {
	lanes [numSignals]*lane // nil where the signal is not forwarded
	share int64             // of Options.MaxBytes, for each lane
}

// Open opens the queues. Run sends their contents.
func Open(o Options) (*Forwarder, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.MaxBytes <= 0 {
		o.MaxBytes = 1 << 30
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if err := format.Check("forwarding queue", o.Dir, formatVersion); err != nil {
		return nil, err
	}
	targets := o.targets()
	f := Forwarder{share: o.MaxBytes / o.forwarded()}
	for s := range numSignals {
		out := remote{targets[s], newClient()}
		if out.URL == "" {
			continue
		}
		if _, err := parseHeaders("--forward-otlp-header", out.Headers); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		if out.HeadersFile != "" {
			if _, err := readHeaders(out.HeadersFile); err != nil {
				return nil, errors.Join(err, f.Close())
			}
		}
		dir := filepath.Join(o.Dir, s.String())
		q, err := openQueue(dir, f.share)
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		f.lanes[s] = newLane(s, q, out, o.Damaged, o.Log, o.Metrics)
	}
	return &f, nil
}

// WriteMetrics implements otlp.Sink.
func (f *Forwarder) WriteMetrics(_ context.Context, _ binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
	if l := f.lanes[metricsSignal]; l != nil {
		body, err := m.AppendRequest(nil)
		l.enqueue(m.Points(), body, err)
	}
	return otlp.Result{}, nil
}

// WriteTraces implements otlp.Sink.
func (f *Forwarder) WriteTraces(_ context.Context, _ binnacle.Origin, t *wire.Traces) (otlp.Result, error) {
	if l := f.lanes[tracesSignal]; l != nil {
		body, err := t.AppendRequest(nil)
		l.enqueue(t.Spans(), body, err)
	}
	return otlp.Result{}, nil
}

// Logs returns the value for otlp.Options.Logs, which is nil if logs are not forwarded. The
// queue has their only copy, so senders are asked to wait while it cannot be written.
func (f *Forwarder) Logs() func(*wire.Logs) error {
	l := f.lanes[logsSignal]
	if l == nil {
		return nil
	}
	return func(logs *wire.Logs) error {
		if err := l.check(); err != nil {
			return err
		}
		l.enqueueChecked(logs.Records(), logs.AppendRequest(nil), nil)
		return nil
	}
}

// QueueMetrics queues an ExportMetricsServiceRequest in protobuf, and keeps body.
func (f *Forwarder) QueueMetrics(points int, body []byte) {
	if l := f.lanes[metricsSignal]; l != nil {
		l.enqueue(points, body, nil)
	}
}

// Run writes to the queues at least every half second and sends from them until ctx ends. The
// remainder is sent after the next start.
func (f *Forwarder) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, l := range f.lanes {
		if l != nil {
			wg.Go(func() { l.run(ctx) })
		}
	}
	wg.Wait()
	return nil
}

// Close flushes pending requests to the queues and closes them. Call it after Run has
// returned and writes have stopped.
func (f *Forwarder) Close() error {
	var errs []error
	for _, l := range f.lanes {
		if l != nil {
			l.flush()
			l.remote.client.CloseIdleConnections()
			errs = append(errs, l.queue.Close())
		}
	}
	return errors.Join(errs...)
}
