package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/ratelimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// defaultBuildTimeout is generous: builds take milliseconds, but a module may
// fetch keys.
const defaultBuildTimeout = 30 * time.Second

// defaultFlushTimeout bounds the exports around a swap: an absent receiver must not
// delay a configuration.
const defaultFlushTimeout = time.Second

// ErrClosed is returned by Apply after Close.
var ErrClosed = errors.New("the engine is closed")

// Options say how an Engine works. The zero value is usable.
type Options struct {
	// Log takes the engine's and Lura's messages; nil discards them.
	Log *slog.Logger
	// Telemetry instruments every generation; nil is off, and then costs
	// nothing per request.
	Telemetry *telemetry.Telemetry
	// Instrumentation is another library's telemetry; nil is none.
	Instrumentation *Instrumentation
	// Metrics takes the engine's own counters; nil makes a private set.
	Metrics *metrics.Set
	// AccessLog takes one line per request in gin's form, as KrakenD prints
	// it, unless a configuration says disable_access_log; nil is off.
	AccessLog io.Writer
	// BuildTimeout bounds the build of one configuration; 0 is 30 s.
	BuildTimeout time.Duration
	// Previous is the engine that this one replaces, or nil. Unchanged blocks keep their
	// state, as they do over a swap.
	Previous *Engine
	// Credentials holds the revoked tokens and API keys. Nil is an empty list. An engine
	// with a Previous keeps that one's list instead.
	Credentials *Credentials
}

// Engine serves one configuration at a time and swaps to the next without
// dropping a request. It is safe for concurrent use.
type Engine struct {
	flushTimeout time.Duration
	opts         Options
	log          *slog.Logger
	handler      http.Handler
	current      atomic.Pointer[serving]
	draining     atomic.Bool
	drained      atomic.Int64 // when that began; Unix ns
	asked        atomic.Int64 // when a request last came in while it drains, or when that began; Unix ns
	retired      atomic.Int64 // generations replaced but still in use

	longestTimeout atomic.Int64 // a time.Duration

	applied, refused, limited *metrics.Counter

	// entry is held, shortly, to store what is current: by Apply, Close and
	// SetLimit. It is taken after mu.
	entry sync.Mutex
	limit *limiter // nil is none

	shared  sharedResources
	memory  *module.Memory
	sockets *wsproxy.Set
	// rechecking lets one recheckSockets run at a time.
	rechecking sync.Mutex

	mu     sync.Mutex // one Apply or Close at a time
	closed bool
	last   *generation // what Close waits for
}

// New returns an engine without a configuration: until the first Apply its
// handler answers 503.
func New(o Options) *Engine {
	if o.Log == nil {
		o.Log = discard
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.BuildTimeout <= 0 {
		o.BuildTimeout = defaultBuildTimeout
	}
	e := &Engine{flushTimeout: defaultFlushTimeout, opts: o, memory: newMemory(), sockets: wsproxy.NewSet(o.Metrics), log: o.Log.With("component", "engine")}
	if o.Credentials == nil {
		o.Credentials = NewCredentials()
	}
	e.shared.lookups = &lookups{credentials: o.Credentials}
	if o.Previous != nil {
		e.shared.lookups, e.memory, e.opts.Previous = o.Previous.shared.lookups, o.Previous.memory, nil
	}
	e.shared.credentials.engines.Store(e, nil)
	e.handler = http.HandlerFunc(e.serve)
	e.applied = o.Metrics.GetOrCreateCounter(`binnacle_gateway_applies_total{result="ok"}`)
	e.refused = o.Metrics.GetOrCreateCounter(`binnacle_gateway_applies_total{result="refused"}`)
	e.limited = o.Metrics.GetOrCreateCounter("binnacle_gateway_limited_total")
	o.Metrics.GetOrCreateCounter(ratelimit.RedisFailures)
	o.Metrics.GetOrCreateGauge(`binnacle_gateway_retired_generations`, func() float64 { return float64(e.retired.Load()) })
	return e
}

// Apply builds raw completely, then switches to it at once; when anything
// fails, the configuration that ran goes on running and the error says why
// (a *BuildError with every fault found, where it was the configuration).
//
// raw is what shall run: merged and resolved. ref is what it is called; it
// shows in Current, on spans and on exports. Builds run one at a time. With
// telemetry on, metrics are exported once just before the switch, under the
// old revision, and once just after it, under the new one; each waits a second
// at most, and a failure of theirs is logged and no failure of Apply.
//
// Server settings (port, TLS, timeouts) of raw do not take effect here: see
// ServerSettings.Changed.
//
// raw may reach all that this process can: see ApplyConfig.
func (e *Engine) Apply(ctx context.Context, raw []byte, ref api.RevisionRef) error {
	c, err := Parse(raw)
	if err != nil {
		e.refused.Inc()
		return fmt.Errorf("apply revision %d: %w", ref.Number, err)
	}
	return e.ApplyConfig(ctx, c, ref, nil)
}

// ApplyConfig is Apply for a caller that has parsed the configuration to read its settings. With a leave,
// the configuration may access only what that permits on this machine, and is refused if it names other files.
func (e *Engine) ApplyConfig(ctx context.Context, c *Config, ref api.RevisionRef, leave *Leave) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return ErrClosed
	}
	bctx, cancel := context.WithTimeout(ctx, e.opts.BuildTimeout)
	defer cancel()
	g, err := build(bctx, buildOptions{
		file: c.file, substitutions: c.Substitutions, memory: e.memory, sockets: e.sockets, metrics: e.opts.Metrics, recheckSockets: e.recheckSockets,
		log: e.log, telemetry: e.opts.Telemetry, other: e.opts.Instrumentation, accessLog: e.opts.AccessLog, draining: &e.draining, ref: ref, shared: &e.shared, leave: leave,
		trustsEveryPeer: c.TrustsEveryPeer,
	})
	if err != nil {
		e.refused.Inc()
		return fmt.Errorf("apply revision %d: %w", ref.Number, err)
	}
	if c.Unavailable {
		g.router = http.HandlerFunc(serveUnavailable)
	}
	slices.Sort(g.warnings)
	for _, name := range slices.Compact(g.warnings) {
		e.log.Warn("extra_config has no effect here and is ignored", "namespace", name, "revision", ref.Number)
	}
	for _, f := range krakendfile.Public(c.file.Tolerated) {
		e.log.Warn("the configuration runs, but has a fault that check and pushes refuse", "fault", f.String(), "revision", ref.Number)
	}
	e.noteTimeouts(&c.file.Config)
	e.swap(ctx, g)
	e.applied.Inc()
	return nil
}

// swap makes g current. From the exchange on, new requests run on g; those in
// flight hold the old generation until they end.
func (e *Engine) swap(ctx context.Context, g *generation) {
	t := e.opts.Telemetry
	old := e.current.Load()
	if t != nil && old != nil {
		e.flush(ctx, "before", t.EndRevision)
	}
	if t != nil {
		g.scope.Serve()
		g.scope.SetHosts(g.hostStates)
		t.SetSampleRatio(g.sampleRatio)
	}
	resize(e.memory, g.limits)
	g.applied = time.Now()
	g.begin()
	e.entry.Lock()
	e.current.Store(&serving{g, g.handler(e.limit)})
	e.entry.Unlock()
	e.last = g
	if old != nil {
		e.retire(old.generation)
	}
	if e.sockets.Len() > 0 {
		go e.recheckSockets()
	}
	if t != nil && old != nil {
		e.flush(ctx, "after", t.FlushAtSwap)
	}
	e.log.Info("configuration applied", "revision", g.ref.Number, "sha256", g.ref.SHA256)
}

func (e *Engine) retire(g *generation) {
	e.retired.Add(1)
	g.OnRelease(func() { e.retired.Add(-1) })
	g.retire()
}

func (e *Engine) flush(ctx context.Context, when string, export func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.flushTimeout)
	defer cancel()
	if err := export(ctx); err != nil {
		e.log.Warn("could not export telemetry during a configuration swap", "when", when, "err", err)
	}
}

// Handler returns the handler that serves whatever configuration is current.
// It stays the same over swaps.
func (e *Engine) Handler() http.Handler { return e.handler }

func (e *Engine) serve(w http.ResponseWriter, r *http.Request) {
	draining := e.draining.Load()
	if draining {
		w.Header().Set("Connection", "close")
	}
	g := e.acquire()
	if g == nil {
		serveUnavailable(w, r)
		return
	}
	defer g.release()
	if draining && !slices.Contains(g.health, r.URL.Path) {
		e.asked.Store(time.Now().UnixNano())
	}
	g.entry.ServeHTTP(w, r)
}

func serveUnavailable(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "no configuration is loaded", http.StatusServiceUnavailable)
}

// acquire returns the current generation, held; nil when there is none. A
// generation that is released between the load and the hold has a successor.
func (e *Engine) acquire() *serving {
	for {
		g := e.current.Load()
		if g == nil || g.acquire() {
			return g
		}
	}
}

// Current is what an engine serves now.
type Current struct {
	Revision api.RevisionRef
	// Applied is when the switch happened.
	Applied  time.Time
	Settings ServerSettings
}

// Current returns what is served now; false before the first Apply.
func (e *Engine) Current() (Current, bool) {
	g := e.current.Load()
	if g == nil {
		return Current{}, false
	}
	return Current{Revision: g.ref, Applied: g.applied, Settings: g.settings}, true
}

// Mask masks the secrets of the current configuration in a log line that leaves the node.
func (e *Engine) Mask(line string) string {
	if g := e.current.Load(); g != nil {
		return g.scope.Masker().Path(line)
	}
	return line
}

// SetDraining turns draining on or off. While it is on, every answer carries
// Connection: close, the health endpoint returns 503, and WebSockets are closed within
// ten seconds. Nothing is refused.
func (e *Engine) SetDraining(on bool) {
	now := time.Now().UnixNano()
	e.asked.Store(now)
	if !e.draining.Swap(on) {
		e.drained.Store(now)
	}
	e.sockets.SetDraining(on)
}

// Quiet returns how long the drain has seen no request other than health checks, or 0
// if the engine is not draining. An open WebSocket counts as a request.
func (e *Engine) Quiet() time.Duration {
	if !e.draining.Load() || e.sockets.Len() > 0 {
		return 0
	}
	return time.Since(time.Unix(0, e.asked.Load()))
}

// Close releases the current generation and waits until its last request has
// ended, or ctx has. The handler answers 503 from then on. It is safe to call
// twice.
func (e *Engine) Close(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.closed = true
		e.entry.Lock()
		s := e.current.Swap(nil)
		e.entry.Unlock()
		if s != nil {
			s.retire()
		}
	}
	e.sockets.Close(ctx)
	e.shared.credentials.engines.Delete(e)
	if e.last == nil {
		return nil
	}
	select {
	case <-e.last.released:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("close the engine: requests are still in flight: %w", ctx.Err())
	}
}
