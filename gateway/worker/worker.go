package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	stdlog "log"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/gateway/internal/profiles"
	"github.com/binnacle-project/binnacle/internal/logs/logqueue"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
)

// firstFile is the descriptor of Launch.Files[0], as os/exec numbers them.
const firstFile = 3

// stopTime is how long a worker drains when a signal ends it and nobody says
// how long it may take.
const stopTime = 10 * time.Second

// LaunchFromEnv reads what the agent started this process with. It errors for
// a process that no agent started.
func LaunchFromEnv() (control.Launch, error) {
	var l control.Launch
	v, ok := os.LookupEnv(control.WorkerEnv)
	if !ok {
		return l, errors.New("the worker command is only run by the agent: use `binnacle-gateway run -c FILE`")
	}
	if err := json.Unmarshal([]byte(v), &l); err != nil {
		return l, fmt.Errorf("read %s: %w", control.WorkerEnv, err)
	}
	return l, os.Unsetenv(control.WorkerEnv)
}

// Main is the whole life of a worker process; it returns its exit code. A
// signal to the process group must not take the worker away under its agent,
// which ends it in the right order: it ignores the terminal's interrupts and
// takes SIGTERM as a stop.
func Main() int {
	signal.Ignore(syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
	// The log goes to the agent's stderr; when its reader is gone, a write
	// must fail rather than kill a worker that outlives its agent.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	l, err := LaunchFromEnv()
	if err != nil {
		fmt.Fprintln(os.Stderr, "binnacle-gateway worker:", err)
		return 2
	}
	if l.Output != "" {
		signal.Ignore(syscall.SIGTERM) // it ends with the program whose words it has
		out := logqueue.New(os.Stderr, nil)
		defer out.Close()
		lines := nodelog.NewCapture(nodelog.Program)
		defer serveLines(l.Socket, lines)()
		return passOn(os.Stdin, out, l.Output, lines)
	}
	if l.Candidate {
		return runCandidate(ctx)
	}
	if l.Try {
		return runTry(ctx)
	}
	engine.InterceptScriptCalls(false)
	set := metrics.NewSet()
	out := logqueue.New(os.Stdout, set) // standard error is a pipe that ends with the agent
	defer out.Close()
	stdlog.SetOutput(out) // which some modules use
	log := NewLogger(out, l.LogFormat, l.LogLevel).With("component", "worker", "pid", os.Getpid())
	TuneMemory(log)
	switch cut, err := run(ctx, l, log, set); {
	case err != nil:
		log.Error("worker ended", "err", err)
		return 1
	case cut:
		return control.ExitRequestsCut
	}
	return 0
}

// run implements Run, and reports whether the stop aborted requests.
func run(ctx context.Context, l control.Launch, log *slog.Logger, set *metrics.Set) (cut bool, err error) {
	ctl, listeners, err := inherit(l)
	if err != nil {
		return false, err
	}
	if l.Socket != "" {
		defer os.Remove(l.Socket)
	}
	w := &worker{launch: l, started: time.Now(), stop: make(chan time.Duration, 2), diagnostics: newDiagnostics()}
	log = w.diagnostics.lines.Tee(log)
	w.log = log
	o := TrafficOptions{Log: log, Metrics: set, AccessLog: os.Stdout}
	if l.Relay != "" {
		o.Telemetry = &telemetry.Options{
			Endpoint: l.Relay, InstanceID: l.Instance, Managed: true,
			Interval: time.Duration(l.IntervalSeconds * float64(time.Second)),
			Log:      log, Metrics: set, CountClient: w.diagnostics.countClient, CountKey: w.diagnostics.countKey,
		}
	}
	w.traffic = NewTraffic(o, listeners)

	var wg sync.WaitGroup
	defer wg.Wait()
	cctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	wg.Go(func() {
		if err := control.ServeAt(cctx, ctl, l.Socket, log, w.handle, w.agentGone); err != nil {
			log.Error("the control socket failed; the worker keeps serving, but the agent cannot control it", "err", err)
		}
	})
	if l.Socket != "" {
		wg.Go(func() { profiles.Serve(cctx, filepath.Dir(l.Socket), profiles.Worker, log) })
	}

	limit := stopTime
	select {
	case limit = <-w.stop:
	case <-ctx.Done():
		// A signal to the whole group, mostly: the agent has it as well, and is
		// about to say the same.
		limit = w.serveOn(time.Duration(l.DrainDelaySeconds*float64(time.Second)) + agentLag)
	}
	log.Info("worker is stopping", "limit", limit)
	sctx, scancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer scancel()
	wg.Go(func() { w.shortenStop(sctx, scancel) })
	if err = w.traffic.Stop(sctx); err != nil {
		log.Warn("worker did not exit cleanly", "err", err)
	}
	return errors.As(err, new(drainError)), nil
}

// shortenStop applies the limits of further stop calls. A replaced worker may have been
// given an hour for its streams, and must not delay the stop of its node by that.
func (w *worker) shortenStop(stopping context.Context, end func()) {
	for {
		select {
		case limit := <-w.stop:
			defer time.AfterFunc(limit, end).Stop()
		case <-stopping.Done():
			return
		}
	}
}

// agentLag is how much later than its drain delay an agent may say stop, because it reports first. Until then it holds the
// port open, so the worker must go on accepting.
const agentLag = 3 * time.Second

// serveOn serves, not ready, until the delay is over or the agent says stop,
// and returns how long the end may take.
func (w *worker) serveOn(delay time.Duration) (limit time.Duration) {
	w.traffic.SetDraining(true)
	t := time.NewTimer(delay)
	defer t.Stop()
	select {
	case limit = <-w.stop:
		return limit
	case <-t.C:
		return stopTime
	}
}

// inherit takes over the descriptors that the agent passed.
func inherit(l control.Launch) (ctl net.Listener, traffic []net.Listener, err error) {
	defer func() {
		if err != nil {
			for _, ln := range append(traffic, ctl) {
				if ln != nil {
					ln.Close()
				}
			}
		}
	}()
	for i, name := range l.Files {
		f := os.NewFile(uintptr(firstFile+i), name)
		if f == nil {
			return ctl, traffic, fmt.Errorf("inherited descriptor %d (%s) is not open", firstFile+i, name)
		}
		if name == control.FileCrash {
			if err := debug.SetCrashOutput(f, debug.CrashOptions{}); err != nil {
				return ctl, traffic, fmt.Errorf("set the crash output file: %w", err)
			}
			f.Close() // the runtime keeps a copy
			continue
		}
		ln, err := net.FileListener(f)
		f.Close()
		if err != nil {
			return ctl, traffic, fmt.Errorf("inherited descriptor %d (%s): %w", firstFile+i, name, err)
		}
		if name == control.FileControl {
			ctl = ln
		} else {
			traffic = append(traffic, ln)
		}
	}
	if ctl == nil || len(traffic) == 0 {
		return ctl, traffic, fmt.Errorf("inherited %v: a worker needs %q and at least one socket for traffic", l.Files, control.FileControl)
	}
	return ctl, traffic, nil
}

type worker struct {
	launch      control.Launch
	log         *slog.Logger
	started     time.Time
	traffic     *Traffic
	diagnostics *diagnostics
	stop        chan time.Duration // the limits of stop calls
}

// agentGone is called when the last control connection has ended.
func (w *worker) agentGone() {
	if !w.launch.DieWithParent || w.traffic.Status().Stopping {
		return
	}
	w.log.Info("the agent has exited; stopping the worker")
	w.askStop(time.Second)
}

func (w *worker) askStop(limit time.Duration) {
	select {
	case w.stop <- limit:
	default: // stopping already
	}
}

func (w *worker) status() control.WorkerStatus {
	s := w.traffic.Status()
	s.PID, s.Started, s.Goroutines, s.Relay = os.Getpid(), w.started, runtime.NumGoroutine(), w.launch.Relay
	return s
}

// handle answers one call of the agent.
func (w *worker) handle(ctx context.Context, method string, body json.RawMessage) (any, []*os.File, error) {
	switch method {
	case control.MethodApply:
		var a control.Apply
		if err := unmarshal(method, body, &a); err != nil {
			return nil, nil, err
		}
		if a.Leave != nil && a.Leave.Env == nil { // an upgrade replaces the worker before its agent
			a.Leave.Env = []string{"*"}
		}
		if err := w.traffic.apply(ctx, a); err != nil {
			return nil, nil, err
		}
		return w.status(), nil, nil
	case control.MethodStatus:
		return w.status(), nil, nil
	case control.MethodProbe:
		if err := w.traffic.Probe(ctx); err != nil {
			return nil, nil, err
		}
		return w.status(), nil, nil
	case control.MethodFlush:
		return nil, nil, w.traffic.Flush(ctx)
	case control.MethodInterval:
		var i control.Interval
		if err := unmarshal(method, body, &i); err != nil {
			return nil, nil, err
		}
		w.traffic.SetInterval(time.Duration(i.Seconds * float64(time.Second)))
		return nil, nil, nil
	case control.MethodDrain:
		var d control.Drain
		if err := unmarshal(method, body, &d); err != nil {
			return nil, nil, err
		}
		w.traffic.SetDraining(d.On)
		return w.status(), nil, nil
	case control.MethodLimit:
		var l control.Limit
		if err := unmarshal(method, body, &l); err != nil {
			return nil, nil, err
		}
		w.traffic.SetLimit(l.Rate)
		return w.status(), nil, nil
	case control.MethodGroup:
		var g control.Group
		if err := unmarshal(method, body, &g); err != nil {
			return nil, nil, err
		}
		return w.traffic.setGroup(g), nil, nil
	case control.MethodQuotas:
		var o api.QuotaOrder
		if err := unmarshal(method, body, &o); err != nil {
			return nil, nil, err
		}
		return w.traffic.quotas(o), nil, nil
	case control.MethodStop:
		var s control.Stop
		if err := unmarshal(method, body, &s); err != nil {
			return nil, nil, err
		}
		w.askStop(time.Duration(s.Seconds * float64(time.Second)))
		return w.status(), nil, nil
	case control.MethodCredentials:
		var entries []api.Credential
		if err := unmarshal(method, body, &entries); err != nil {
			return nil, nil, err
		}
		w.traffic.credentials.Update(entries)
		return nil, nil, nil
	case control.MethodLocalRevocations:
		entries, err := w.traffic.credentials.TakeLocal(ctx)
		return entries, nil, err
	case control.MethodDiagnostics:
		d := w.diagnostics.take()
		w.traffic.maskLines(d.Logs)
		return d, nil, nil
	case control.MethodSample:
		socket, err := w.traffic.sample()
		if err != nil {
			return nil, nil, err
		}
		return nil, []*os.File{socket}, nil
	case control.MethodAdopt:
		files, err := w.traffic.files()
		return w.status(), files, err
	}
	return nil, nil, &control.Error{Method: method, Code: control.CodeUnknown,
		Message: fmt.Sprintf("a worker of version %s does not know the call %q", binnacle.Version, method)}
}

// files returns copies of the listening sockets.
func (t *Traffic) files() ([]*os.File, error) {
	var files []*os.File
	for _, ln := range t.listeners {
		f, err := control.File(ln)
		if err != nil {
			for _, f := range files {
				f.Close()
			}
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func unmarshal(method string, body json.RawMessage, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("the body of %s: %w", method, err)
	}
	return nil
}
