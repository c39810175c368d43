package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/systemd"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// workerRunner runs our own worker. It owns the listening socket and passes copies to
// workers. So a new worker can accept connections while the old one drains.
type workerRunner struct {
	launcher    *launcher
	file        string // the node's own file
	readFile    func(path string) ([]byte, error)
	allow       krakendfile.AllowList
	redactor    *redactor
	diagnostics *diagnostics
	credentials *credentialList
	log         *slog.Logger

	listener net.Listener
	addr     string  // the configured address of listener
	upgrade  upgrade // watches the worker's binary
}

// takeOver takes over the sockets of workers left behind, or opens one. The
// workers themselves are replaced.
func (r *workerRunner) takeOver(ctx context.Context, own []byte) (inherited *process.Process, replace []*process.Process, err error) {
	settings, err := engine.SettingsOf(own)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", r.file, err)
	}
	for end := time.Now().Add(lostWorkerTimeout); ; {
		found := leftBehind(ctx, r.launcher.state, r.launcher.relay, replace, r.log)
		r.adopt(ctx, found, settings)
		replace = append(replace, found...)
		if r.listener != nil {
			break
		}
		if r.listener, err = listen(settings, r.file); err == nil {
			break
		}
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(end) {
			return nil, replace, err
		}
		if err := sleep.For(ctx, lostWorkerTimeout/20); err != nil {
			return nil, replace, err
		}
	}
	r.addr = settings.Addr()
	return nil, replace, nil
}

// lostWorkerTimeout is how long to wait for a port that is in use. This node's own
// worker may hold it. If the state folder was emptied, that worker is found only after
// it has recreated its control socket.
const lostWorkerTimeout = 3 * control.KeepEvery

// adopt takes over the socket at the address of the settings, if one of the workers
// has it.
func (r *workerRunner) adopt(ctx context.Context, workers []*process.Process, settings engine.ServerSettings) {
	for _, p := range workers {
		lns, err := copyListeners(ctx, p)
		if err != nil {
			r.log.Warn("could not take over the listening sockets of an earlier worker; opening new ones", "err", err)
			continue
		}
		for _, ln := range lns {
			if r.listener == nil && sameAddr(ln.Addr(), settings) {
				r.listener = ln
				control.ReopenPort(ln)
			} else {
				ln.Close()
			}
		}
	}
}

// prepare merges c with the node's own file and resolves references. It leaves parsing
// to the worker: the agent needs the settings only to start or stop a process.
func (r *workerRunner) prepare(own []byte, c config) (*prepared, error) {
	next := &prepared{config: c}
	merged := c.raw
	var err error
	if c.ref.Number != 0 || c.unavailable {
		if merged, next.overridden, err = krakendfile.Merge(own, c.raw); err != nil {
			return nil, fmt.Errorf("merge the revision with the node's own file: %w", err)
		}
	}
	if next.effective, next.substitutions, err = r.redactor.resolve(merged, r.allow, krakendfile.ResolveBy); err != nil {
		return nil, fmt.Errorf("fill in the node's own values: %w", err)
	}
	return next, nil
}

// check does nothing, because the worker builds a configuration fully before it
// switches.
func (r *workerRunner) check(context.Context, *prepared) error { return nil }

// launch starts a worker on the listening socket, or on a new one if next asks
// for another address.
func (r *workerRunner) launch(ctx context.Context, next, _ *prepared, _ *process.Process, o orders) (*process.Process, func(bool), error) {
	settings, err := engine.SettingsOf(next.effective)
	if err != nil {
		return nil, nil, err
	}
	ln, addr := r.listener, settings.Addr()
	if addr != r.addr && settings.Port != 0 && !sameAddr(r.listener.Addr(), settings) {
		if ln, err = listen(settings, r.file); err != nil {
			return nil, nil, err
		}
	}
	file := programFileOf(r.launcher.command[0]) // before the start, so that a concurrent upgrade is noticed
	finish := func(serves bool) {
		switch {
		case !serves && ln != r.listener:
			ln.Close()
		case serves:
			systemd.Keep(ln)
			r.upgrade.runs = file
			if ln != r.listener {
				r.log.Info("listening on another address", "from", r.listener.Addr().String(), "to", ln.Addr().String())
				r.listener.Close()
				r.listener, r.addr = ln, addr
			}
		}
	}
	p, err := r.launcher.launch(ctx, []net.Listener{ln}, o.interval)
	if err != nil {
		finish(false)
		return nil, nil, err
	}
	go r.diagnostics.follow(p.Conductor.(workerConductor).client)
	select {
	case <-r.credentials.attach(p.Conductor.(workerConductor).client):
	case <-ctx.Done(): // the apply fails too
	}
	return p, finish, nil
}

// reread asks for a new worker in any case: the files that the configuration
// names, such as certificates, may have changed.
func (r *workerRunner) reread(*prepared) ([]byte, bool, error) {
	b, err := r.readFile(r.file)
	if err == nil {
		_, err = engine.SettingsOf(b)
	}
	return b, true, err
}

// saveOwn does nothing: the own file stays where it is.
func (r *workerRunner) saveOwn([]byte) {}

func (r *workerRunner) outdated(now time.Time) bool {
	file := programFileOf(r.launcher.command[0])
	if !r.upgrade.due(file, now) {
		return false
	}
	r.upgrade.runs = file // try each version only once
	r.log.Info("the binary on disk has changed; starting a new worker from it", "file", r.launcher.command[0])
	return true
}

func (r *workerRunner) sideBySide() bool { return true }

func (r *workerRunner) restarts() bool { return false }

func (r *workerRunner) failureThreshold() int { return 0 }

func (r *workerRunner) shutdownWait(c *prepared) time.Duration {
	settings, err := engine.SettingsOf(c.effective)
	if err != nil { // a fallback that has not been started yet
		return 0
	}
	return max(settings.MaxShutdownWait, 0)
}

func (r *workerRunner) port() int {
	if r.listener != nil {
		if t, ok := r.listener.Addr().(*net.TCPAddr); ok {
			return t.Port
		}
	}
	return 0
}

func (r *workerRunner) closePort() { control.ClosePort(r.listener, systemd.MayKeep()) }

func (r *workerRunner) close() {
	if r.listener != nil {
		r.listener.Close()
	}
}

// listen opens the socket for traffic that the settings ask for. The agent keeps it
// open, so queued connections survive a change of worker.
func listen(s engine.ServerSettings, file string) (net.Listener, error) {
	ln, err := systemd.Listen(s.Addr())
	if err == nil {
		return ln, nil
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("port %d (\"port\" in %s) is in use: %w", s.Port, file, err)
	}
	return nil, fmt.Errorf("listen on %s (\"listen_ip\" and \"port\" in %s): %w", s.Addr(), file, err)
}

// sameAddr reports whether a is the address that the settings ask for.
func sameAddr(a net.Addr, s engine.ServerSettings) bool {
	t, ok := a.(*net.TCPAddr)
	if !ok || t.Port != s.Port {
		return false
	}
	want, err := net.ResolveTCPAddr("tcp", s.Addr()) // as listen does
	if err != nil {
		return false
	}
	if want.IP == nil || want.IP.IsUnspecified() {
		return t.IP.IsUnspecified()
	}
	return want.IP.Equal(t.IP)
}
