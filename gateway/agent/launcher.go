package agent

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/logs/logqueue"
)

// launcher starts workers.
type launcher struct {
	state         *stateDir
	relay         *relay.Relay
	log           *slog.Logger
	command       []string
	dieWithParent bool
	drainDelay    time.Duration
	logFormat     string
	logLevel      string
	permissions   func(api.RevisionRef) *control.Leave
}

const (
	// readyTimeout is how long a new process may take to answer on its socket.
	readyTimeout = 15 * time.Second
	// maxCrashText is how much of a panic's text is reported.
	maxCrashText = 2 << 10
)

// launch starts a worker on copies of the listeners and returns once it
// answers.
func (l *launcher) launch(ctx context.Context, listeners []net.Listener, interval time.Duration) (_ *process.Process, err error) {
	p := process.New()
	sock := "worker-" + p.Instance + ".sock"
	crash := l.state.path("worker-" + p.Instance + ".crash")
	var files []*os.File
	defer func() {
		for _, f := range files {
			f.Close() // the child has its own
		}
		if err != nil && !p.Running() {
			os.Remove(crash)
			os.Remove(l.state.path(sock))
			if p.Relay != nil {
				p.Relay.Close()
			}
		}
	}()

	if p.Relay, err = l.relay.Open(relay.AnyPort, nil); err != nil {
		return nil, err
	}
	ctl, err := control.Listen(l.state.dir, sock)
	if err != nil {
		return nil, err
	}
	defer ctl.Close()
	names := []string{control.FileControl, control.FileCrash}
	cf, err := control.File(ctl)
	if err != nil {
		return nil, err
	}
	files = append(files, cf)
	crashFile, err := os.OpenFile(crash, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("start a worker: %w", err)
	}
	files = append(files, crashFile)
	for _, ln := range listeners {
		f, err := control.File(ln)
		if err != nil {
			return nil, err
		}
		files, names = append(files, f), append(names, control.FileTraffic)
	}
	env, err := json.Marshal(control.Launch{
		Files: names, Socket: l.state.path(sock), Relay: p.Relay.URL, Instance: p.Instance,
		IntervalSeconds: interval.Seconds(), DieWithParent: l.dieWithParent, DrainDelaySeconds: l.drainDelay.Seconds(),
		LogFormat: l.logFormat, LogLevel: l.logLevel,
	})
	if err != nil {
		return nil, fmt.Errorf("start a worker: %w", err)
	}
	cmd := exec.Command(l.command[0], l.command[1:]...)
	cmd.Env = append(os.Environ(), control.WorkerEnv+"="+string(env))
	cmd.ExtraFiles = files
	if err := l.start(p, cmd, crash, sock); err != nil {
		return nil, fmt.Errorf("start a worker (%s): %w", l.command[0], err)
	}

	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	client, err := control.Dial(ctx, l.state.dir, sock)
	if err == nil {
		p.Conductor = workerConductor{client, l.permissions}
		var st control.WorkerStatus
		if err = client.Call(ctx, control.MethodStatus, nil, &st); err == nil {
			l.log.Info("worker started", "worker_pid", p.PID, "instance", p.Instance)
			return p, nil
		}
	}
	p.Kill()
	<-p.Exited()
	return nil, fmt.Errorf("start a worker (%s): it does not respond on its control socket: %w", l.command[0], errors.Join(err, p.Cause()))
}

// start runs cmd and watches for its end.
//
// A worker logs to its standard output, which still works if the agent dies. Its standard
// error goes through a queue: the Go runtime writes a crash there with blocking calls, so
// a stalled reader would keep a crashed worker from exiting and from being replaced.
func (l *launcher) start(p *process.Process, cmd *exec.Cmd, crash, sock string) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer w.Close() // the child has its own
	cmd.Stdout, cmd.Stderr = os.Stderr, w
	go forwardLines(logqueue.New(os.Stderr, nil), r)
	return p.Start(cmd, l.dieWithParent, func(err error) error {
		cause := exitCause(err, readCrash(crash))
		os.Remove(crash)
		os.Remove(l.state.path(sock))
		p.Relay.Close()
		return cause
	})
}

// forwardLines copies lines until from ends, and then closes both.
func forwardLines(to *logqueue.Queue, from *os.File) {
	defer to.Close()
	defer from.Close()
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadSlice('\n')
		_, _ = to.Write(line) // never fails
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// exitCause says why a process ended; nil for a clean end.
func exitCause(err error, crash string) error {
	if err == nil {
		return nil
	}
	if crash != "" {
		return fmt.Errorf("worker: %w: %s", err, crash)
	}
	return fmt.Errorf("worker: %w", err)
}

// readCrash returns the beginning of what the runtime wrote at a panic, empty
// if there was none. The beginning names the panic and the goroutine at fault.
func readCrash(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxCrashText+1))
	if err != nil {
		return ""
	}
	if len(b) > maxCrashText {
		b = b[:maxCrashText]
		if i := bytes.LastIndexByte(b, '\n'); i >= 0 {
			b = b[:i] // the redactor would not recognize half a secret
		}
	}
	return string(bytes.TrimSpace(bytes.ToValidUTF8(b, []byte("?"))))
}

// workerConductor controls a worker through its control socket.
type workerConductor struct {
	client      *control.Client
	permissions func(api.RevisionRef) *control.Leave // nil permits everything
}

func (c workerConductor) Apply(ctx context.Context, ref api.RevisionRef, effective []byte) error {
	return c.apply(ctx, control.Apply{Ref: ref, Config: effective})
}

func (c workerConductor) apply(ctx context.Context, a control.Apply) error {
	if c.permissions != nil {
		a.Leave = c.permissions(a.Ref)
	}
	return c.client.Call(ctx, control.MethodApply, a, nil)
}

// maxSubstituted is the length of the longest text that a worker masks. Longer ones are the
// contents of files, which would not fit into the message a second time.
const maxSubstituted = 64 << 10

// applyTo makes p serve the configuration. A worker also learns what to mask in its telemetry.
func (c *prepared) applyTo(ctx context.Context, p *process.Process) error {
	worker, ok := p.Conductor.(workerConductor)
	if !ok {
		return p.Apply(ctx, c.ref, c.effective)
	}
	substitutions := maps.Clone(c.substitutions)
	maps.DeleteFunc(substitutions, func(text, _ string) bool { return len(text) > maxSubstituted })
	return worker.apply(ctx, control.Apply{
		Ref: c.ref, Config: c.effective, Substitutions: substitutions, Unavailable: c.unavailable, PrivateProxies: c.privateProxies,
	})
}

func (c workerConductor) Probe(ctx context.Context) error {
	_, err := c.probe(ctx)
	return err
}

func (c workerConductor) probe(ctx context.Context) (control.WorkerStatus, error) {
	var s control.WorkerStatus
	err := c.client.Call(ctx, control.MethodProbe, nil, &s)
	return s, err
}

func (c workerConductor) Drain(ctx context.Context, on bool) error {
	return c.client.Call(ctx, control.MethodDrain, control.Drain{On: on}, nil)
}

func (c workerConductor) status(ctx context.Context) (control.WorkerStatus, error) {
	var s control.WorkerStatus
	err := c.client.Call(ctx, control.MethodStatus, nil, &s)
	return s, err
}

func (c workerConductor) Quiet(ctx context.Context) (time.Duration, error) {
	s, err := c.status(ctx)
	return time.Duration(s.QuietSeconds * float64(time.Second)), err
}

func (c workerConductor) SetInterval(ctx context.Context, d time.Duration) error {
	return c.client.Call(ctx, control.MethodInterval, control.Interval{Seconds: d.Seconds()}, nil)
}

func (c workerConductor) SetLimit(ctx context.Context, rate *float64) error {
	return c.client.Call(ctx, control.MethodLimit, control.Limit{Rate: rate}, nil)
}

func (c workerConductor) AskToStop(ctx context.Context, limit time.Duration) error {
	return c.client.Call(ctx, control.MethodStop, control.Stop{Seconds: limit.Seconds()}, nil)
}

func (c workerConductor) Release() { c.client.Close() }
