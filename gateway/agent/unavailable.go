package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// A node that cannot run its revision runs a stand-in, if fallback.go permits one. Otherwise it is unavailable: our
// own worker answers 503 to everything, and a supervised program is not started. In both states the node keeps
// its revision, and tries it again until it runs or the plan asks for another.

// unavailableConfig stands for what an unavailable node runs. It has no hash, so no plan asks for it.
var unavailableConfig = config{raw: []byte(`{"version": 3}`), unavailable: true}

// storedBackoff paces the attempts to run a stored revision. A late mount usually takes seconds.
var storedBackoff = retry.Backoff{First: time.Second, Max: 10 * time.Second}

// storedRetry schedules those attempts.
type storedRetry struct {
	at       time.Time
	failures int
}

func (s *supervisor) isUnavailable() bool { return s.run != nil && s.run.unavailable }

// awaitsRevision reports whether the node is unavailable or runs a stand-in.
func (s *supervisor) awaitsRevision() bool { return s.isUnavailable() || s.runsStandIn }

// needsWorker reports whether a process should be running, but is not.
func (s *supervisor) needsWorker() bool {
	isWithheld := s.isUnavailable() && s.a.opts.Program != nil
	return s.worker == nil && !isWithheld
}

// becomeUnavailable leaves the node without a configuration. The caller starts the worker that answers 503.
func (s *supervisor) becomeUnavailable() {
	s.run, s.runsStandIn = &prepared{config: unavailableConfig}, false
	s.stored = storedRetry{at: time.Now().Add(storedBackoff.First)}
	s.ledger.Applied = nil
	s.checkStoredReferences()
	s.saveLedger()
	s.log.Error("the node serves nothing and fails its health check until it can run a revision", "why", s.whyUnavailable())
}

// checkStoredReferences finds out what the node lacks for the stored revisions that it has not tried. A rollback may order one.
func (s *supervisor) checkStoredReferences() {
	for _, ref := range s.ledger.storedRevisions() {
		c, err := s.load(ref)
		if err != nil || ref == s.ledger.held() {
			continue
		}
		if _, err := s.runner.prepare(s.own.raw, c); err != nil {
			s.noteFailure(ref, err)
		}
	}
}

// checkRunningReferences finds out what the node would lack to start the revision that it runs. The manager
// does not hold those values against a new revision.
func (s *supervisor) checkRunningReferences() {
	if s.run == nil || s.run.ref.Number == 0 {
		return
	}
	_, err := s.runner.prepare(s.own.raw, s.run.config)
	if err != nil && missingOf(err) != "" {
		s.ledger.noteRefused(failureOf(s.run.ref, err))
	}
}

// noteChosen records that the node runs c by its own choice.
func (s *supervisor) noteChosen(c config) {
	held := s.ledger.held()
	s.runsStandIn = held.Number != 0 && c.ref != held
	s.stored = storedRetry{at: time.Now().Add(storedBackoff.First)}
}

// noteFailure records that a stored configuration cannot start. The manager takes the last attempt for the node's
// answer to its plan, so neither a fallback nor a retry replaces that.
func (s *supervisor) noteFailure(ref api.RevisionRef, err error) {
	failure := failureOf(ref, err)
	s.ledger.noteRefused(failure)
	isFirstFailure := ref.Number == s.ledger.held().Number && !s.awaitsRevision()
	hasAnswered := s.ledger.Attempted.GivenUp() || s.ledger.failureIsFinal()
	if isFirstFailure && !hasAnswered {
		s.ledger.Attempted = &failure
	}
}

// whyUnavailable returns the value of api.Status.Unavailable.
func (s *supervisor) whyUnavailable() string {
	if !s.isUnavailable() {
		return ""
	}
	held := s.ledger.held()
	if held.Number == 0 {
		held = s.own.ref
	}
	why := "it cannot run " + nameOf(held)
	switch failure := s.ledger.refusalOf(held); {
	case failure == nil:
	case failure.Missing != "":
		why = fmt.Sprintf("it lacks %s, which %s needs", failure.Missing, nameOf(held))
	default:
		why += ": " + failure.Summary()
	}
	if s.withheld != "" {
		why += "; " + s.withheld
	}
	if later := s.ledger.laterThan(held); later != 0 {
		why += fmt.Sprintf("; revision %d is no fallback, because the node was ordered back from it, which may have closed a leak", later)
	}
	return why
}

// retryStored tries again what the node would rather run, if that is due. It keeps to the rule even if the lease
// has ended meanwhile, because the mere passing of time must open no endpoint.
func (s *supervisor) retryStored(ctx context.Context) {
	if !s.awaitsRevision() || time.Now().Before(s.stored.at) {
		return
	}
	held := s.ledger.held()
	for c := range s.permitted(choice{held, s.ledger.fallbackOrder(held)}) {
		if s.runsStandIn && (c.ref == s.run.ref || !s.isWorthTrying(c.ref)) {
			break
		}
		err := s.apply(ctx, c, false)
		if err == nil {
			s.resume(c)
			return
		}
		if ctx.Err() != nil {
			return
		}
		s.log.Debug("still cannot run a stored revision", "revision", c.ref.Number, "err", err)
		s.noteFailure(c.ref, err)
		if _, hasStopped := errors.AsType[*stoppedForError](err); hasStopped {
			s.ledger.StoppedFor = s.orderFor(c.ref)
			s.saveLedger()
		}
	}
	s.stored.at = time.Now().Add(storedBackoff.Delay(s.stored.failures))
	s.stored.failures++
}

// isWorthTrying reports whether a node that serves should try a revision again without an order. Only a missing
// value comes back by itself, and a working program is stopped for a revision only once.
func (s *supervisor) isWorthTrying(ref api.RevisionRef) bool {
	failure := s.ledger.refusalOf(ref)
	hasStopped := s.ledger.StoppedFor != nil && s.ledger.StoppedFor.RevisionRef == ref
	return failure != nil && failure.Missing != "" && !hasStopped
}

// orderFor returns the plan's order to run a revision, or one without a date if the plan has none.
func (s *supervisor) orderFor(ref api.RevisionRef) *api.PlanRevision {
	if p := s.a.plan.Load(); p != nil && p.Revision != nil && p.Revision.RevisionRef == ref {
		return p.Revision
	}
	return &api.PlanRevision{RevisionRef: ref}
}

// resume records that a retry has succeeded.
func (s *supervisor) resume(c config) {
	s.log.Info("serving", "revision", c.ref.Number, "sha256", c.ref.SHA256, "address", s.a.advertised())
	s.noteChosen(c)
	last := s.ledger.Attempted
	if last != nil && last.RevisionRef == c.ref {
		s.ledger.recordAttempt(c.ref, time.Now().UTC())
		s.saveLedger()
	}
	if !s.ledger.Attempted.GivenUp() {
		s.refused = refusal{} // What the plan asks for may have failed for the same cause.
	}
}
