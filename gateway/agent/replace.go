package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// replace starts a process for next. The old one drains afterwards, or stops first if
// the two cannot run side by side. On error the old one keeps serving, or the next
// reconcile restarts it.
func (s *supervisor) replace(ctx context.Context, next *prepared) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	old := s.worker
	if old != nil && !s.runner.sideBySide() {
		s.drainBeforeRestart(ctx, old)
		defer func() { s.restarting = false }()
	}
	o := orders{interval: s.interval(), limit: s.a.lease.limit()}
	p, finish, err := s.runner.launch(ctx, next, s.run, old, o)
	if err == nil {
		s.a.metric("binnacle_agent_worker_starts_total").Inc()
		err = s.activate(ctx, p, next, &o)
		finish(err == nil)
	}
	if err != nil {
		if old != nil && old.Stopping() {
			old.Release()
			s.worker, s.startAt = nil, time.Now()
			return &stoppedForError{err}
		}
		return err
	}
	s.worker, s.ordered = p, o
	s.a.shares.follow(p)
	s.healthy, s.unhealthy = true, 0
	if old != nil && !old.Stopping() {
		s.retire(old)
	}
	return nil
}

// drainBeforeRestart reports that the node drains, and waits for the drain delay. Load
// balancers can then turn away before the only process stops.
func (s *supervisor) drainBeforeRestart(ctx context.Context, p *process.Process) {
	if s.ordered.draining || s.a.opts.DrainDelay <= 0 {
		return
	}
	s.restarting = true
	s.report()
	t := time.NewTimer(s.a.opts.DrainDelay)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.Exited():
	case <-ctx.Done():
	}
}

// stoppedForError is the failure of a configuration for which a working program was
// stopped.
type stoppedForError struct{ error }

// Error returns the cause, and says that traffic was interrupted.
func (e *stoppedForError) Error() string {
	return "the program was restarted for this change and failed to start: " + e.error.Error()
}

// Unwrap returns the cause.
func (e *stoppedForError) Unwrap() error { return e.error }

// confirmGrace is how long a stop waits for a process that is about to serve.
const confirmGrace = time.Second

// activate applies next in a new process, and kills the process if that fails.
func (s *supervisor) activate(ctx context.Context, p *process.Process, next *prepared, o *orders) error {
	if o.limit != nil { // before it serves
		if err := p.SetLimit(ctx, o.limit); err != nil {
			s.log.Warn("could not set a new worker's fallback rate", "err", err)
			o.limit = nil // so that sendLimit retries
		}
	}
	if s.awaitsRoutes(next) { // so that not even the first health check passes
		if err := p.Drain(ctx, true); err != nil {
			s.log.Warn("could not make a new worker fail its health check", "err", err)
		} else {
			o.draining = true
		}
	}
	s.a.shares.handOver(ctx, p)
	// A worker accepts connections just before it confirms. A stop at that moment must
	// drain it rather than kill it, so the confirmation gets a little longer.
	confirm, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(confirmGrace, func() { cancel(ctx.Err()) }) })()
	err := next.applyTo(confirm, p)
	if errors.Is(err, context.Canceled) {
		err = fmt.Errorf("the new process did not confirm the configuration: %w", context.Cause(confirm))
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, control.ErrClosed) {
		select {
		case <-p.Exited():
			err = errors.Join(p.Cause(), err)
		case <-time.After(callTimeout):
		}
	}
	p.Kill()
	<-p.Exited()
	p.Release()
	return err
}

// respawn starts another process with the current configuration. Its crashes stay
// counted.
func (s *supervisor) respawn(ctx context.Context) error {
	run := s.run
	next, err := s.prepare(run.config)
	if err != nil {
		return err
	}
	next.applied, next.crashes = run.applied, run.crashes
	if err := s.replace(ctx, next); err != nil {
		return err
	}
	s.run = next
	return nil
}

// restart carries out a restart order: a new process with the same
// configuration takes over.
func (s *supervisor) restart(ctx context.Context, id string) {
	s.log.Info("restarting the worker as requested", "order", id)
	if err := s.respawn(ctx); err != nil {
		if ctx.Err() != nil {
			return
		}
		s.log.Error("the requested restart failed; keeping the old worker", "order", id, "err", err)
		s.ledger.recordRefusal(failureOf(s.run.ref, fmt.Errorf("restart order %s: %w", id, err)))
	}
	// An order is tried only once, even if it fails. The ledger has the error.
	s.ledger.RestartDone = id
	s.saveLedger()
	s.report()
}
