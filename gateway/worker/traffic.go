package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/logs/logqueue"
)

// TrafficOptions say what a Traffic is made of.
type TrafficOptions struct {
	Log     *slog.Logger
	Metrics *metrics.Set
	// Telemetry is completed with what the first configuration says of it. Nil,
	// with a configuration that names no exporter, is off.
	Telemetry *telemetry.Options
	// Instrumentation is the engine's; nil is none.
	Instrumentation *engine.Instrumentation
	// AccessLog takes a line for each request, unless a configuration says
	// disable_access_log; nil is off.
	AccessLog io.Writer
	// BuildTimeout bounds one build, 0 is the engine's default.
	BuildTimeout time.Duration
	// Previous is the Traffic that this one replaces in the same process, or nil. See engine.Options.
	Previous *Traffic
}

// Traffic serves configurations on given listeners: an engine, its telemetry
// and its HTTP server, all made by the first configuration that builds. It is
// safe for concurrent use; applies run one at a time.
type Traffic struct {
	opts        TrafficOptions
	access      *logqueue.Queue // nil is off
	listeners   []net.Listener
	credentials *engine.Credentials

	applying sync.Mutex // held for a whole apply

	mu       sync.Mutex // guards what follows
	engine   *engine.Engine
	server   *engine.Server
	tel      *telemetry.Telemetry
	settings engine.ServerSettings
	resource engine.TelemetryProcess
	interval time.Duration
	draining bool
	limit    *float64 // the fallback rate; nil is none
	group    control.Group
	stopping bool
	broken   error // why accepting ended, if it did by itself
	wg       sync.WaitGroup

	accepting atomic.Int32 // listeners from which connections are being taken
}

// NewTraffic returns a Traffic that accepts nothing yet. It owns the
// listeners from now on.
func NewTraffic(o TrafficOptions, listeners []net.Listener) *Traffic {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	t := &Traffic{opts: o, listeners: listeners, credentials: engine.NewCredentials()}
	if o.AccessLog != nil {
		t.access = logqueue.New(o.AccessLog, o.Metrics)
	}
	return t
}

// ErrStopping is returned for a configuration that arrives after Stop was called.
var ErrStopping = errors.New("the worker is stopping")

// ApplyFile brings the file of a standalone gateway to serve. substitutions are those of engine.Config.
func (t *Traffic) ApplyFile(ctx context.Context, raw []byte, substitutions map[string]string) error {
	return t.apply(ctx, control.Apply{Config: raw, Substitutions: substitutions})
}

// apply brings a configuration to serve and returns when it does. The first one opens the listeners for traffic.
//
// Errors: a *control.Error with CodeRefused when the configuration cannot be built, with CodeRestart when only
// another process can run it; what served before goes on serving.
func (t *Traffic) apply(ctx context.Context, order control.Apply) error {
	ref, leave := order.Ref, (*engine.Leave)(order.Leave)
	t.applying.Lock()
	defer t.applying.Unlock()
	conf, err := engine.Parse(order.Config)
	if err != nil {
		if t.opts.Metrics != nil {
			t.opts.Metrics.GetOrCreateCounter(`binnacle_gateway_applies_total{result="refused"}`).Inc()
		}
		return refused(fmt.Errorf("apply revision %d: %w", ref.Number, err))
	}
	conf.Substitutions = order.Substitutions
	conf.Unavailable = order.Unavailable
	conf.TrustsEveryPeer = order.TrustsEveryPeer()
	conf.RestrictExporters(leave, t.opts.Log)
	t.mu.Lock()
	eng, stopping := t.engine, t.stopping
	have, haveResource := t.settings, t.resource
	t.mu.Unlock()
	if stopping {
		return ErrStopping
	}
	if eng == nil {
		return t.start(ctx, conf, ref, leave)
	}
	if keys := have.Changed(conf.Server); len(keys) > 0 {
		return &control.Error{Method: control.MethodApply, Code: control.CodeRestart,
			Message: "changes " + strings.Join(keys, ", ") + ": this requires a new worker process"}
	}
	if !conf.Telemetry.Same(haveResource) {
		return &control.Error{Method: control.MethodApply, Code: control.CodeRestart,
			Message: "changes the telemetry destination or service attributes: this requires a new worker process"}
	}
	if err := eng.ApplyConfig(ctx, conf, ref, leave); err != nil {
		return refused(err)
	}
	return nil
}

// refused marks err as the configuration's own fault.
func refused(err error) error {
	return &control.Error{Method: control.MethodApply, Code: control.CodeRefused, Message: err.Error()}
}

// start builds the engine around the first configuration and begins to accept.
// Nothing is left behind when it fails.
func (t *Traffic) start(ctx context.Context, conf *engine.Config, ref api.RevisionRef, leave *engine.Leave) (err error) {
	settings, resource := conf.Server, conf.Telemetry.TelemetryProcess
	var tel *telemetry.Telemetry
	var eng *engine.Engine
	defer func() {
		if err == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if eng != nil {
			eng.Close(ctx)
		}
		if tel != nil {
			tel.Shutdown(ctx)
		}
	}()
	if o, ok := t.telemetryOptions(resource); ok {
		if tel, err = telemetry.New(o); err != nil {
			return fmt.Errorf("start telemetry: %w", err)
		}
	}
	o := engine.Options{Log: t.opts.Log, Telemetry: tel, Instrumentation: t.opts.Instrumentation, Metrics: t.opts.Metrics, BuildTimeout: t.opts.BuildTimeout}
	o.Credentials = t.credentials
	if t.access != nil {
		o.AccessLog = t.access
	}
	if p := t.opts.Previous; p != nil {
		p.mu.Lock()
		o.Previous = p.engine
		p.mu.Unlock()
		t.opts.Previous = nil // so that it can be collected
	}
	eng = engine.New(o)
	if err := eng.ApplyConfig(ctx, conf, ref, leave); err != nil {
		return refused(err)
	}
	srv, err := eng.NewServer(settings)
	if err != nil {
		return refused(err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopping {
		return ErrStopping
	}
	eng.SetDraining(t.draining)
	eng.SetLimit(t.limit)
	eng.SetGroup(t.group.Name, t.group.Shares)
	eng.RestoreBuckets(t.group.Levels)
	t.engine, t.server, t.tel, t.settings, t.resource = eng, srv, tel, settings, resource
	for _, ln := range t.listeners {
		t.accepting.Add(1)
		t.wg.Go(func() {
			defer t.accepting.Add(-1)
			t.accept(srv, ln)
		})
	}
	return nil
}

// telemetryOptions are those of this worker, completed with what the first
// configuration says; false is off.
func (t *Traffic) telemetryOptions(p engine.TelemetryProcess) (o telemetry.Options, ok bool) {
	if t.opts.Telemetry != nil {
		o = *t.opts.Telemetry
	}
	o.ServiceName = cmp.Or(p.ServiceName, o.ServiceName)
	if o.InstanceID == "" && !o.Managed {
		o.InstanceID = standaloneInstance(cmp.Or(o.ServiceName, binnacle.ServiceGateway), t.listeners)
	}
	o.ServiceVersion = cmp.Or(p.ServiceVersion, o.ServiceVersion)
	o.Environment, o.Exporters, o.SampleRatio = p.Environment, p.Exporters, -1
	if o.Log == nil {
		o.Log, o.Metrics = t.opts.Log, t.opts.Metrics
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.interval > 0 {
		o.Interval = t.interval
	}
	return o, o.Endpoint != "" || len(o.Exporters) > 0
}

func (t *Traffic) accept(srv *engine.Server, ln net.Listener) {
	if err := srv.Serve(ln); err != nil {
		t.opts.Log.Error("stopped accepting connections", "address", ln.Addr().String(), "err", err)
		t.mu.Lock()
		t.broken = errors.Join(t.broken, fmt.Errorf("accept on %s: %w", ln.Addr(), err))
		t.mu.Unlock()
	}
}

// Status fills in what a Traffic knows of a worker's status.
func (t *Traffic) Status() control.WorkerStatus {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := control.WorkerStatus{Version: binnacle.Version, Draining: t.draining, Stopping: t.stopping}
	for _, ln := range t.listeners {
		s.Listeners = append(s.Listeners, ln.Addr().String())
	}
	if t.engine == nil {
		return s
	}
	if cur, ok := t.engine.Current(); ok {
		s.Current = &cur.Revision
	}
	s.Serving = s.Current != nil && t.broken == nil && !t.stopping
	s.Accepting = t.accepting.Load() > 0
	s.Connections = int64(t.server.Connections())
	s.LongestTimeoutSeconds = t.engine.LongestTimeout().Seconds()
	s.Certificates = t.engine.Certificates()
	s.ProxyStatus = api.ProxyStatus{TrustsEveryPeer: t.engine.TrustsEveryPeer(), UnlistedProxy: t.engine.UnlistedProxy()}
	s.QuietSeconds = t.engine.Quiet().Seconds()
	return s
}

// healthPath is where the engine, like KrakenD, says that it is up.
const healthPath = "/__health"

// Probe asks the engine for its health page, in process, and fails unless the
// listeners are being accepted from and the engine gives an answer of its own.
// A configuration without a health page answers 404, which is an answer.
func (t *Traffic) Probe(ctx context.Context) error {
	t.mu.Lock()
	eng, broken, draining, stopping := t.engine, t.broken, t.draining, t.stopping
	t.mu.Unlock()
	switch {
	case eng == nil:
		return errors.New("no configuration is loaded yet")
	case stopping:
		return ErrStopping
	case broken != nil:
		return broken
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+healthPath, nil)
	if err != nil {
		return err
	}
	req.RemoteAddr, req.RequestURI = engine.ProbeAddr, healthPath
	w := &probeWriter{header: http.Header{}}
	if err := w.ask(eng.Handler(), req); err != nil {
		return err
	}
	if w.status >= 500 && !(draining && w.status == http.StatusServiceUnavailable) {
		return fmt.Errorf("the engine's health endpoint responded with %d", w.status)
	}
	return nil
}

// probeWriter keeps the status alone.
type probeWriter struct {
	header http.Header
	status int
}

func (w *probeWriter) ask(h http.Handler, req *http.Request) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("the engine's health endpoint panicked: %v", v)
		}
	}()
	h.ServeHTTP(w, req)
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return nil
}

// Header is for the handler to fill.
func (w *probeWriter) Header() http.Header { return w.header }

// Write discards b.
func (w *probeWriter) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return len(b), nil
}

// WriteHeader keeps the first status.
func (w *probeWriter) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

// Flush exports all telemetry now.
func (t *Traffic) Flush(ctx context.Context) error {
	t.mu.Lock()
	tel := t.tel
	t.mu.Unlock()
	if tel == nil {
		return nil
	}
	return tel.Flush(ctx)
}

// SetInterval changes how often telemetry is exported.
func (t *Traffic) SetInterval(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interval = d
	if t.tel != nil && d > 0 {
		t.tel.SetInterval(d)
	}
}

// SetDraining asks clients to go elsewhere while serving all of them.
func (t *Traffic) SetDraining(on bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.draining = on
	if t.engine != nil {
		t.engine.SetDraining(on)
	}
}

// ServeOn fails the readiness check and keeps serving, so that load balancers turn away
// before the listeners close. It returns when traffic has ceased, or after delay.
func (t *Traffic) ServeOn(delay time.Duration) {
	t.SetDraining(true)
	t.mu.Lock()
	eng := t.engine
	t.mu.Unlock()
	if eng == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), delay)
	defer cancel()
	control.AwaitQuiet(ctx, nil, eng.Quiet)
}

// SetLimit puts the fallback rate, in requests per second, in front of all
// endpoints, from the next request on and over all applies; nil takes it away.
func (t *Traffic) SetLimit(rate *float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit = rate
	if t.engine != nil {
		t.engine.SetLimit(rate)
	}
}

// maskLines masks the API keys of the configuration, which the agent does not know.
func (t *Traffic) maskLines(lines []api.LogLine) {
	t.mu.Lock()
	eng := t.engine
	t.mu.Unlock()
	for i := 0; eng != nil && i < len(lines); i++ {
		lines[i].Message = eng.Mask(lines[i].Message)
	}
}

// setGroup applies g from the next request on.
func (t *Traffic) setGroup(g control.Group) control.GroupState {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.group = g
	if t.engine == nil {
		return control.GroupState{}
	}
	t.engine.SetGroup(g.Name, g.Shares)
	return control.GroupState{Limits: t.engine.GroupLimits(), Levels: t.engine.BucketLevels(), Quotas: t.engine.HasQuotas()}
}

func (t *Traffic) quotas(o api.QuotaOrder) api.QuotaResult {
	t.mu.Lock()
	e := t.engine
	t.mu.Unlock()
	if e == nil {
		return api.QuotaResult{ID: o.ID, Unknown: true}
	}
	return e.Quotas(o)
}

// Stop closes the listeners, finishes what is in flight, exports what is left
// and returns when all of it has ended or ctx has. It is safe to call twice
// and before the first Apply; the second call waits for nothing.
func (t *Traffic) Stop(ctx context.Context) error {
	t.mu.Lock()
	if t.stopping {
		t.mu.Unlock()
		return nil
	}
	t.stopping = true
	eng, srv, tel := t.engine, t.server, t.tel
	t.mu.Unlock()

	var errs []error
	if srv != nil {
		eng.Yield()
		if err := srv.Drain(ctx); err != nil {
			errs = append(errs, drainError{err}, srv.Close())
		}
	}
	for _, ln := range t.listeners {
		ln.Close() // mostly closed by the drain
	}
	t.wg.Wait()
	// The flush has time of its own: what was served in the drain is told too.
	fctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTime)
	defer cancel()
	if eng != nil {
		if err := eng.Close(fctx); err != nil {
			errs = append(errs, fmt.Errorf("release the engine: %w", err))
		}
	}
	if tel != nil {
		if err := tel.Shutdown(fctx); err != nil {
			errs = append(errs, fmt.Errorf("export the last telemetry: %w", err))
		}
	}
	if t.access != nil {
		t.access.Close()
	}
	return errors.Join(errs...)
}

// drainError says that a stop aborted requests.
type drainError struct{ error }

// Unwrap returns the cause.
func (e drainError) Unwrap() error { return e.error }

// flushTime bounds the last export. The receiver is the agent on loopback,
// which only puts it into a queue.
const flushTime = 3 * time.Second
