package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

// resumeWithDesired starts a worker with the desired revision if the plan has returned to
// a proven one. The withdrawn revision must not get the connections that wait.
func (s *supervisor) resumeWithDesired(ctx context.Context) {
	p, id := s.a.plan.Load(), s.a.identity.Load()
	if p != nil && id != nil && s.a.lease.member() && s.ledger.proven(s.desired(*p)) {
		s.reconcileRevision(ctx, *p, id)
	}
}

// restartAfterCrash starts a worker with the current configuration after the last one died.
func (s *supervisor) restartAfterCrash(ctx context.Context) {
	run := s.run
	err := s.respawn(ctx)
	if err == nil {
		s.log.Info("the worker is running again", "worker_pid", s.worker.PID, "revision", run.ref.Number)
		isUnrecorded := s.ledger.Applied == nil || s.ledger.Applied.RevisionRef != run.ref
		if isUnrecorded && !run.unavailable {
			s.ledger.recordApplied(run.ref, time.Now().UTC()) // it fell back to this
			s.saveLedger()
		}
		return
	}
	if ctx.Err() != nil {
		return
	}
	s.log.Error("could not restart the worker", "err", err)
	if s.excuseOutOfMemory(run.config, err) {
		return
	}
	if !isCrash(err) && !run.unavailable {
		s.standAside(err)
		return
	}
	run.crashes = append(run.crashes, time.Now())
	if crashLooping(run.crashes, run.applied, time.Now()) {
		s.giveUp(err)
		return
	}
	s.startAt = time.Now().Add(max(restartDelay(run.crashes, time.Now()), nodetiming.RetryBase))
}

// handleCrash handles the unexpected end of the worker.
func (s *supervisor) handleCrash() {
	now := time.Now()
	cause := s.worker.Cause()
	if p := s.runner.failureThreshold(); p > 0 && s.unhealthy >= p {
		cause = fmt.Errorf("it was killed because it failed its health check %d times in a row", s.unhealthy)
	}
	s.unhealthy = 0
	if cause == nil {
		cause = errors.New("worker: exited unexpectedly")
	}
	s.log.Error("the worker died; starting a new one", "worker_pid", s.worker.PID, "revision", s.run.ref.Number, "err", cause)
	s.a.metric("binnacle_agent_worker_crashes_total").Inc()
	s.worker.Release()
	whileApplying := s.killed == s.worker
	s.worker, s.killed = nil, nil
	s.run.streak = probeStreak{}
	if whileApplying {
		s.startAt = now
		return
	}
	if s.excuseOutOfMemory(s.run.config, cause) {
		return
	}
	s.run.crashes = append(s.run.crashes, now)
	if crashLooping(s.run.crashes, s.run.applied, now) {
		s.giveUp(cause)
		return
	}
	s.startAt = now.Add(restartDelay(s.run.crashes, now))
}

// standAside replaces a configuration that cannot start on this node now with the next one that is permitted. That
// is no fault of the configuration, so the ledger keeps it. The next reconcile starts the worker.
func (s *supervisor) standAside(cause error) {
	failed := s.run.ref
	s.ledger.Unproven = nil
	s.noteFailure(failed, cause)
	from := s.currentChoice()
	isFailed := func(ref api.RevisionRef) bool { return ref == failed || ref.Number == 0 && failed.Number == 0 }
	from.candidates = from.candidates[slices.IndexFunc(from.candidates, isFailed)+1:]
	s.startAt = time.Now()
	for c := range s.permitted(from) {
		s.fallBackTo(c)
		return
	}
	s.becomeUnavailable()
}

// giveUp replaces a configuration that crashes workers with the first other one that is permitted. The next
// reconcile starts the worker.
func (s *supervisor) giveUp(cause error) {
	bad := s.run
	if bad.unavailable { // Nothing else is permitted.
		s.startAt = time.Now().Add(restartDelay(bad.crashes, time.Now()))
		return
	}
	if p := s.a.plan.Load(); p != nil {
		s.refused = refusal{ref: bad.ref, epoch: p.Epoch, serial: p.Serial}
	}
	s.ledger.Unproven = nil
	if s.ledger.Pending == bad.ref { // It is not last good yet, so its protections go with it.
		s.ledger.Pending = api.RevisionRef{}
	}
	held := s.ledger.held()
	rest := s.ledger
	rest.dropLastGood(bad.ref)
	if held.Number == 0 {
		held = rest.held()
	}
	s.startAt = time.Now()
	for c := range s.permitted(s.choiceOf(&rest, held)) {
		if c.ref != bad.ref {
			s.ledger.dropLastGood(bad.ref)
			s.ledger.recordRefusal(failureOf(bad.ref, fmt.Errorf("%s, which was rolled back: %w", api.WorkerDied, cause)))
			s.fallBackTo(c)
			return
		}
	}
	s.ledger.recordRefusal(failureOf(bad.ref, fmt.Errorf("%s: %w", api.WorkerDied, cause)))
	if held.Number == 0 { // Nothing else to run: serving some of the time is better than never.
		s.log.Error("no fallback configuration is available; restarting the worker with the current one", "revision", bad.ref.Number)
		bad.crashes = nil
		s.startAt = time.Now().Add(storedBackoff.Max)
		s.saveLedger()
		return
	}
	if bad.ref != held {
		s.ledger.dropLastGood(bad.ref)
	}
	s.becomeUnavailable()
	if bad.ref == held { // The pause lets a manager see the failure, and roll back.
		s.stored.at = time.Now().Add(storedBackoff.Max)
	}
}

// fallBackTo makes c the configuration of the next worker.
func (s *supervisor) fallBackTo(c config) {
	s.log.Warn("falling back to a previous working configuration", "from", s.run.ref.Number, "to", c.ref.Number)
	s.a.metric("binnacle_agent_fallbacks_total").Inc()
	s.run = &prepared{config: c, applied: time.Now()}
	s.noteChosen(c)
	s.saveLedger()
}
