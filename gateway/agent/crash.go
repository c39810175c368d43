package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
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
	run.crashes = append(run.crashes, time.Now())
	if crashLooping(run.crashes, run.applied, time.Now()) {
		s.fallBack(err)
		return
	}
	s.startAt = time.Now().Add(max(restartDelay(run.crashes, time.Now()), retryBase))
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
		s.fallBack(cause)
		return
	}
	s.startAt = now.Add(restartDelay(s.run.crashes, now))
}

// fallBack replaces a configuration that crashes workers with the last good one, or with
// the node's own file. The next reconcile starts the worker.
func (s *supervisor) fallBack(cause error) {
	bad := s.run
	if bad.unavailable { // The node's own file must not take its place.
		s.startAt = time.Now().Add(restartDelay(bad.crashes, time.Now()))
		return
	}
	s.ledger.Unproven = nil
	s.ledger.dropLastGood(bad.ref)
	s.ledger.recordRefusal(bad.ref, time.Now().UTC(), api.WorkerDied+", which was rolled back: "+cause.Error())
	if p := s.a.plan.Load(); p != nil {
		s.refused = refusal{ref: bad.ref, epoch: p.Epoch, serial: p.Serial}
	}
	for _, ref := range s.ledger.bootOrder() {
		c, err := s.load(ref)
		if err != nil {
			s.log.Warn("could not read a fallback configuration", "revision", ref.Number, "err", err)
			continue
		}
		if c.ref == bad.ref {
			continue
		}
		s.log.Warn("falling back to a previous working configuration", "from", bad.ref.Number, "to", ref.Number)
		s.a.metric("binnacle_agent_fallbacks_total").Inc()
		s.run = &prepared{config: c, applied: time.Now()}
		s.startAt = time.Now()
		s.saveLedger()
		return
	}
	// Nothing else to run: serving some of the time is better than never.
	s.log.Error("no fallback configuration is available; restarting the worker with the current one", "revision", bad.ref.Number)
	bad.crashes = nil
	s.startAt = time.Now().Add(10 * time.Second)
	s.saveLedger()
}
