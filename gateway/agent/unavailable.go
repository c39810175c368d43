package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/licensing"
)

// A node that had a revision, and can run none of its stored ones at its start, is unavailable. Its own
// file may lack the protections of those revisions, so it does not serve that. Our own worker answers
// 503 to everything, and a supervised program is not started. The node stays so until it can run a stored
// revision, or what its plan asks for.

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

// needsWorker reports whether a process should be running, but is not.
func (s *supervisor) needsWorker() bool {
	isWithheld := s.isUnavailable() && s.a.opts.Program != nil
	return s.worker == nil && !isWithheld
}

// mayStartWithOwnFile reports whether the node's own file may serve if no revision can. A node whose lease
// has ended has left its cluster, and takes no order that could repair it.
func (s *supervisor) mayStartWithOwnFile() bool {
	return len(s.ledger.storedRevisions()) == 0 || s.a.lease.standing().State == licensing.LeaseFallen
}

// becomeUnavailable starts the node without a configuration. cause is why the revision newest cannot run.
func (s *supervisor) becomeUnavailable(ctx context.Context, newest api.RevisionRef, cause error) error {
	s.log.Error("the node can run none of its stored revisions; it serves nothing and fails its health check until it can", "revision", newest.Number, "err", cause)
	s.ledger.Applied = nil
	if !s.ledger.failureIsFinal() {
		s.ledger.recordRefusal(newest, time.Now().UTC(), cause.Error())
	}
	s.stored = storedRetry{at: time.Now().Add(storedBackoff.First)}
	if s.a.opts.Program != nil {
		s.run = &prepared{config: unavailableConfig}
		s.saveLedger()
		return nil
	}
	if err := s.apply(ctx, unavailableConfig, false); err != nil {
		return fmt.Errorf("start a worker that answers 503: %w", err)
	}
	return nil
}

// retryStored tries the stored revisions of an unavailable node again, if that is due.
func (s *supervisor) retryStored(ctx context.Context) {
	if !s.isUnavailable() || time.Now().Before(s.stored.at) {
		return
	}
	for _, ref := range s.ledger.startRevisions() {
		err := s.applyStored(ctx, ref)
		if err == nil {
			s.log.Info("serving", "revision", ref.Number, "sha256", ref.SHA256, "address", s.a.advertised())
			s.refused = refusal{} // What the plan asks for may have failed for the same cause.
			if last := s.ledger.Attempted; last != nil && last.RevisionRef == ref {
				s.ledger.recordAttempt(ref, time.Now().UTC())
				s.saveLedger()
			}
			return
		}
		s.log.Debug("still cannot run a stored revision", "revision", ref.Number, "err", err)
	}
	s.stored.at = time.Now().Add(storedBackoff.Delay(s.stored.failures))
	s.stored.failures++
}
