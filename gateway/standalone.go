package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/systemd"
	"github.com/binnacle-project/binnacle/gateway/worker"
)

// standalone is a gateway that belongs to no cluster: one process, no agent, no
// manager, no limits. A changed file is swapped to inside its server; what takes
// another server (TLS files, ports, timeouts) is served by a second one on the
// same socket or a new one, while the first drains.
type standalone struct {
	opts  Options
	log   *slog.Logger
	delay time.Duration

	settings engine.ServerSettings
	// ln keeps the socket open over servers, each of which has a copy.
	ln       net.Listener
	traffic  *worker.Traffic
	retiring sync.WaitGroup
	// drains is the parent context of all drains. A stop cancels it at its own limit.
	drains    context.Context
	endDrains context.CancelFunc
}

// runStandalone serves raw until ctx ends, then drains.
func runStandalone(ctx context.Context, o Options, raw []byte) error {
	s := &standalone{opts: o, log: o.Log.With("component", "gateway"), delay: agent.DefaultOptions().DrainDelay}
	if delay := cmp.Or(o.DrainDelay, o.DefaultDrainDelay); delay != nil {
		s.delay = *delay
	}
	s.drains, s.endDrains = context.WithCancel(context.Background())
	defer s.endDrains()
	worker.TuneMemory(s.log)
	defer reapIfFirst(ctx)() // of checks that an orchestrator runs in the container
	if err := s.bring(ctx, raw); err != nil {
		return fmt.Errorf("%s: %w", o.ConfigFile, err)
	}
	publishHealth(raw, s.log)
	s.log.Info("serving standalone", "address", s.ln.Addr().String(), "file", o.ConfigFile)
	notifyService(agent.PhaseReady)
	for {
		select {
		case <-o.Reload:
			notifyService(agent.PhaseReloading)
			s.reload(ctx)
			notifyService(agent.PhaseReady)
		case <-ctx.Done():
			return s.stop()
		}
	}
}

// take brings c to serve by a server of its own, and lets the one before it
// drain. On error that one goes on.
func (s *standalone) take(ctx context.Context, c resolved) error {
	settings, err := engine.SettingsOf(c.raw)
	if err != nil {
		return err
	}
	ln := s.ln
	if ln == nil || settings.Addr() != s.settings.Addr() {
		if ln, err = listen(settings, s.opts.ConfigFile); err != nil {
			return err
		}
	}
	t, err := s.start(ctx, ln, c)
	if err != nil {
		if ln != s.ln {
			ln.Close()
		}
		return err
	}
	if s.ln != nil && ln != s.ln {
		s.log.Info("listening on another address", "from", s.ln.Addr().String(), "to", ln.Addr().String())
		s.ln.Close()
	}
	if old, limit := s.traffic, s.drainLimit(); old != nil {
		if s.settings.MaxShutdownWait <= 0 { // requests may run until their own timeouts
			limit += time.Duration(old.Status().LongestTimeoutSeconds * float64(time.Second))
		}
		s.retiring.Go(func() { s.end(old, limit) })
	}
	s.ln, s.traffic, s.settings = ln, t, settings
	systemd.Keep(ln)
	return nil
}

// start serves c on a copy of ln.
func (s *standalone) start(ctx context.Context, ln net.Listener, c resolved) (*worker.Traffic, error) {
	f, err := control.File(ln)
	if err != nil {
		return nil, err
	}
	own, err := net.FileListener(f)
	f.Close()
	if err != nil {
		return nil, fmt.Errorf("copy the listening socket: %w", err)
	}
	t := worker.NewTraffic(worker.TrafficOptions{Log: s.log, Metrics: s.opts.Metrics, AccessLog: os.Stdout, Previous: s.traffic}, []net.Listener{own})
	if err := t.ApplyFile(ctx, c.raw, c.substitutions); err != nil {
		s.end(t, time.Second)
		return nil, err
	}
	return t, nil
}

// listen opens the socket that the settings of file ask for.
func listen(settings engine.ServerSettings, file string) (net.Listener, error) {
	ln, err := systemd.Listen(settings.Addr())
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("port %d (\"port\" in %s) is in use: %w", settings.Port, file, err)
	case err != nil:
		return nil, fmt.Errorf("listen on %s (\"listen_ip\" and \"port\" in %s): %w", settings.Addr(), file, err)
	}
	return ln, nil
}

// reload serves the file as it is now. What cannot be used changes nothing.
func (s *standalone) reload(ctx context.Context) {
	raw, err := s.opts.read(s.opts.ConfigFile)
	if err == nil {
		err = s.bring(ctx, raw)
	}
	if err != nil {
		s.log.Error("could not reload the configuration file; keeping the previous configuration", "file", s.opts.ConfigFile, "err", err)
		return
	}
	publishHealth(raw, s.log)
	logWarnings(ctx, s.log, s.opts.ConfigFile)
	s.log.Info("reloaded the configuration file", "file", s.opts.ConfigFile)
}

// bring swaps to raw where a swap will do. With TLS it does not: the files that
// the configuration names may have changed, as renewed certificates do.
func (s *standalone) bring(ctx context.Context, raw []byte) error {
	c, err := resolveStandalone(raw)
	if err != nil {
		return err
	}
	if s.traffic != nil && s.settings.TLS == nil {
		err := s.traffic.ApplyFile(ctx, c.raw, c.substitutions)
		if !control.HasCode(err, control.CodeRestart) {
			return err
		}
		s.log.Info("the changed configuration requires a new server", "why", err)
	}
	return s.take(ctx, c)
}

// drainLimit is how long what is in flight may take at an end.
func (s *standalone) drainLimit() time.Duration {
	if s.settings.MaxShutdownWait > 0 {
		return s.settings.MaxShutdownWait
	}
	return agent.DefaultOptions().DrainTimeout
}

// end lets t finish what it has in flight.
func (s *standalone) end(t *worker.Traffic, limit time.Duration) {
	ctx, cancel := context.WithTimeout(s.drains, limit)
	defer cancel()
	if err := t.Stop(ctx); err != nil {
		s.log.Warn("a server did not shut down cleanly", "err", err)
	}
}

// stop ends the gateway: load balancers first, then the socket, then what is in
// flight.
func (s *standalone) stop() error {
	limit := s.drainLimit()
	s.log.Info("stopping", "drain_delay", s.delay, "drain_timeout", limit)
	notifyService(agent.PhaseStopping)
	s.traffic.ServeOn(s.delay) // a second signal ends the process at once
	control.ClosePort(s.ln, systemd.MayKeep())
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	context.AfterFunc(ctx, s.endDrains)
	err := s.traffic.Stop(ctx)
	s.retiring.Wait()
	return err
}
