package agent

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

// refusal remembers a revision that failed, so that it is not tried again
// before a new plan or a new own file.
type refusal struct {
	ref    api.RevisionRef
	epoch  uint64
	serial uint64
}

// desired returns the configuration that p asks for.
func (s *supervisor) desired(p api.Plan) api.RevisionRef {
	if p.Revision != nil && p.Revision.Number != 0 {
		return p.Revision.RevisionRef
	}
	return s.own.ref
}

// reconcileRevision applies the plan's revision, unless it already runs or has failed
// under this plan.
func (s *supervisor) reconcileRevision(ctx context.Context, p api.Plan, id *identity) {
	if s.keepsRevision(ctx, p, id) {
		return
	}
	defer s.recordMandate(p, id)
	want := s.desired(p)
	if hasPrivateProxies(p) {
		s.adoptPrivateProxies(ctx, want)
	}
	if want == s.run.ref {
		if s.runsStandIn {
			s.noteOrdered()
		}
		s.markEstablished()
		s.retryAt, s.retries = time.Time{}, 0
		return
	}
	if s.refused == (refusal{want, p.Epoch, p.Serial}) || s.ledger.stoppedFor(p) || time.Now().Before(s.retryAt) {
		return
	}
	c := s.own
	if want.Number != 0 {
		if err := verifyWithAny(id.signers(&p), func(key ed25519.PublicKey) error {
			return api.VerifyRevision(key, id.Cluster, id.Group, *p.Revision)
		}); err != nil {
			s.refuse(want, p, err)
			return
		}
		var err error
		if c, err = s.fetch(ctx, want); err != nil {
			if ctx.Err() != nil {
				return
			}
			if s.retries == 0 {
				s.log.Warn("could not fetch the desired revision; retrying", "revision", want.Number, "err", err)
			}
			s.retryAt = time.Now().Add(nodetiming.RetryDelay(s.retries, 0, rand.Float64()))
			s.retries++
			return
		}
	}
	s.retryAt, s.retries = time.Time{}, 0
	s.attempt(ctx, c, p)
}

// attempt applies the revision that p wants and records the outcome in the ledger.
func (s *supervisor) attempt(ctx context.Context, c config, p api.Plan) {
	if s.ledger.killsNode(c.ref, p) {
		s.refuse(c.ref, p, fmt.Errorf("%s %d times while it ran this revision, each time before it had served for %v", api.NodeEnded, s.ledger.Unproven.Starts, s.a.opts.ServedAfter))
		return
	}
	before := s.ledger
	s.ledger.recordAttempt(c.ref, time.Now().UTC())
	s.ledger.recordStart(c.ref, p)
	s.saveLedger()
	s.report()
	// The download and the disk take time, in which a rollback may have arrived.
	if latest := s.a.plan.Load(); latest != nil && s.desired(*latest) != c.ref {
		s.log.Info("the revision was withdrawn before it was applied", "revision", c.ref.Number)
		s.ledger = before
		s.saveLedger()
		return
	}
	if err := s.apply(ctx, c, false); err != nil {
		s.ledger.Unproven = nil
		if ctx.Err() != nil {
			return // stopping, which is not the revision's fault
		}
		if stopped := new(stoppedForError); errors.As(err, &stopped) {
			s.ledger.StoppedFor = p.Revision
		}
		s.refuse(c.ref, p, err)
		return
	}
	s.noteOrdered()
	s.markEstablished()
	s.log.Info("applied", "revision", c.ref.Number, "sha256", c.ref.SHA256)
	s.a.metric(`binnacle_agent_applies_total{result="ok"}`).Inc()
	s.a.state.pruneConfigs(s.configsInUse())
}

// noteOrdered records that the node runs its configuration by an order.
func (s *supervisor) noteOrdered() {
	s.runsStandIn, s.withheld, s.lastOrdered = false, "", s.run.config
	s.ledger.recordOrdered(s.run.ref)
	s.saveLedger()
}

// refuse records that a desired revision cannot run. The current one keeps serving.
func (s *supervisor) refuse(ref api.RevisionRef, p api.Plan, err error) {
	s.log.Error("could not apply the desired revision; keeping the previous configuration", "revision", ref.Number, "err", err)
	s.a.metric(`binnacle_agent_applies_total{result="refused"}`).Inc()
	failure := failureOf(ref, err)
	if failure.Missing != "" {
		s.checkRunningReferences()
	}
	s.ledger.recordRefusal(failure)
	s.refused = refusal{ref, p.Epoch, p.Serial}
	s.markRefusedFirst()
	s.saveLedger()
}

// configsInUse lists the configurations to keep on disk.
func (s *supervisor) configsInUse() map[string]bool {
	keep := map[string]bool{s.ledger.Pending.SHA256: true}
	for _, e := range s.ledger.LastGood {
		keep[e.SHA256] = true
	}
	if s.run != nil {
		keep[s.run.ref.SHA256] = true
	}
	return keep
}

// load returns a configuration that is on this node. Number 0 is its own file.
func (s *supervisor) load(ref api.RevisionRef) (config, error) {
	if ref.Number == 0 {
		return s.own, nil
	}
	if ref == s.lastOrdered.ref {
		return s.lastOrdered, nil
	}
	raw, err := s.a.state.loadConfig(ref.SHA256)
	return config{ref: ref, raw: raw}, err
}

// fetch returns the bytes of a revision from disk or from the manager, verified by
// their hash.
func (s *supervisor) fetch(ctx context.Context, ref api.RevisionRef) (config, error) {
	if stored, err := s.load(ref); err == nil {
		return stored, nil
	}
	raw, err := s.a.download(ctx, ref.SHA256)
	if err != nil {
		return config{}, err
	}
	if err := s.a.state.saveConfig(ref.SHA256, raw); err != nil {
		s.log.Error("could not save a configuration; after a restart, the node will need a manager to fetch it again", "err", err)
	}
	return config{ref: ref, raw: raw}, nil
}

// download returns the configuration with the given hash from the manager.
func (a *Agent) download(ctx context.Context, sha string) ([]byte, error) {
	c := a.managers.client()
	if c == nil {
		return nil, errors.New("the node is not a member of a cluster yet")
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	raw, err := c.Config(ctx, sha)
	if err != nil {
		return nil, err
	}
	if got := hashOf(raw); got != sha {
		return nil, fmt.Errorf("the manager sent %d bytes with hash %s for configuration %s", len(raw), got, sha)
	}
	return raw, nil
}

// apply makes c serve. It swaps inside the running process if it can, and starts a new
// one otherwise or if renew is set. On error the previous configuration keeps serving,
// or restartAfterCrash starts it again.
func (s *supervisor) apply(ctx context.Context, c config, renew bool) error {
	next, err := s.prepare(c)
	if err != nil {
		return err
	}
	actx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	if err := s.runner.check(actx, next); err != nil {
		return err
	}
	if s.worker != nil && !renew {
		err := next.applyTo(actx, s.worker)
		switch {
		case err == nil:
			s.recordApplied(next)
			return nil
		case control.HasCode(err, control.CodeRestart):
			s.log.Info("this revision requires a new process", "revision", c.ref.Number, "why", err)
		case errors.Is(err, control.ErrClosed):
			// The running configuration serves until the switch, so it may have been the
			// cause. A rollback or a fix must not be refused for that.
			suspect := s.run != nil && (s.ledger.proven(c.ref) || len(s.run.crashes) > 0)
			err := s.diedApplying(err)
			if !suspect || s.killed != s.worker {
				return err
			}
			s.handleCrash()
		default:
			if s.worker.Gone() {
				s.killed = s.worker
			}
			return err
		}
	}
	if err := s.replace(ctx, next); err != nil {
		return err
	}
	s.recordApplied(next)
	return nil
}

// diedApplying returns the error for a worker that died while applying a configuration.
// The loop then sees the exit, and starts another worker with the previous
// configuration. The fatal one is not retried.
func (s *supervisor) diedApplying(err error) error {
	select {
	case <-s.worker.Exited():
		s.killed = s.worker
		if s.worker.Cause() != nil {
			err = s.worker.Cause()
		}
	case <-time.After(callTimeout):
	}
	return fmt.Errorf("%s: %w", api.DiedApplying, err)
}

// recordApplied records and reports that next serves now.
func (s *supervisor) recordApplied(next *prepared) {
	now := time.Now()
	next.applied = now
	// The manager must still learn of a revision that was given up while no fallback could start.
	keepsFailure := s.ledger.failureIsFinal() || s.awaitsRevision() && s.ledger.Attempted.GivenUp()
	s.run = next
	s.a.shares.follow(s.worker)
	s.healthy, s.unhealthy = true, 0
	if !next.unavailable {
		s.ledger.recordApplied(next.ref, now.UTC())
		if last := s.ledger.Attempted; last == nil || last.RevisionRef != next.ref && !keepsFailure {
			s.ledger.recordAttempt(next.ref, now.UTC())
		}
	}
	s.report() // first, so that a slow disk does not delay the report
	s.saveLedger()
}

// prepare makes c ready to serve on this node.
func (s *supervisor) prepare(c config) (*prepared, error) {
	next, err := s.runner.prepare(s.own.raw, c)
	if next != nil {
		next.privateProxies = slices.Contains(s.ledger.PrivateProxies, c.ref)
	}
	return next, err
}

// adoptPrivateProxies notes that rule for a revision. An earlier version of the agent may have applied the revision
// without it. It is then applied again, so that all nodes of the group find the same clients.
func (s *supervisor) adoptPrivateProxies(ctx context.Context, ref api.RevisionRef) {
	if !s.ledger.notePrivateProxies(ref) {
		return
	}
	s.saveLedger()
	if ref != s.run.ref || s.worker == nil || s.a.opts.Program != nil {
		return
	}
	if err := s.apply(ctx, s.run.config, false); err != nil {
		s.log.Warn("could not apply the revision again; it trusts every peer until the next start", "revision", ref.Number, "err", err)
	}
}
