package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// boot starts the first worker without a manager.
func (s *supervisor) boot(ctx context.Context) error {
	inherited, replaced, err := s.runner.takeOver(ctx, s.own.raw)
	if err != nil {
		return err
	}
	s.worker = inherited
	s.a.opts.OwnFileApplied(s.own.raw)
	for _, p := range replaced { // they serve until another does, and may hold local revocations
		if c, ok := p.Conductor.(workerConductor); ok {
			s.a.credentials.attach(c.client)
		}
	}
	s.countPendingStart()
	if err := s.startStored(ctx); err != nil {
		return err
	}
	for _, p := range replaced {
		s.log.Info("replacing a previous agent's worker; it will finish its requests in flight", "worker_pid", p.PID)
		s.retire(p)
	}
	return nil
}

// countPendingStart counts the start with a revision that is not last good yet, because it may have ended the node.
// The node goes back to its last good one if that has happened too often, or if it could not store the revision.
func (s *supervisor) countPendingStart() {
	ref := s.ledger.Pending
	if ref.Number == 0 {
		return
	}
	p := *cmp.Or(s.a.plan.Load(), &api.Plan{})
	if _, err := s.load(ref); err != nil || s.ledger.killsNode(ref, p) {
		s.ledger.Pending = api.RevisionRef{}
		return
	}
	s.ledger.recordStart(ref, p)
	s.saveLedger()
}

// startStored starts the first configuration that the node may and can run. If there is none, a node that has a
// revision becomes unavailable.
func (s *supervisor) startStored(ctx context.Context) error {
	var errs []error
	for c := range s.permitted(s.currentChoice()) {
		err := s.apply(ctx, c, false)
		if err == nil {
			s.log.Info("serving", "revision", c.ref.Number, "sha256", c.ref.SHA256, "address", s.a.advertised())
			s.noteChosen(c)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.log.Error("could not start with this configuration", "revision", c.ref.Number, "err", err)
		if c.ref.Number != 0 && s.excuseOutOfMemory(c, err) {
			s.run = &prepared{config: c, applied: time.Now()} // the loop starts it again
			s.noteChosen(c)
			return nil
		}
		if c.ref == s.ledger.Pending {
			s.ledger.Unproven = nil // It has not ended the node.
			if isCrash(err) && !s.ledger.proven(c.ref) {
				s.ledger.Pending = api.RevisionRef{}
				return s.startStored(ctx)
			}
		}
		s.noteFailure(c.ref, err)
		errs = append(errs, err)
	}
	if s.ledger.held().Number == 0 {
		return fmt.Errorf("could not start with any configuration: %w", errors.Join(errs...))
	}
	s.becomeUnavailable()
	if !s.needsWorker() {
		return nil
	}
	if err := s.apply(ctx, unavailableConfig, false); err != nil {
		return fmt.Errorf("could not start a worker that answers 503: %w", err)
	}
	return nil
}

// reread reloads the node's own file. A faulty file changes nothing.
func (s *supervisor) reread(ctx context.Context) {
	if s.run == nil {
		return
	}
	file := s.a.opts.ConfigFile
	own, renew, err := s.runner.reread(s.run)
	switch {
	case errors.Is(err, errUnchanged):
		s.log.Info("the node's own file is unchanged", "file", file)
		return
	case err != nil:
		s.log.Error("could not load the node's own file; keeping the previous version", "file", file, "err", err)
		return
	}
	before := s.own
	s.own = ownConfig(own)
	c := s.run.config
	if c.unavailable { // The new file may be what the stored revisions lacked.
		s.runner.saveOwn(own)
		s.a.opts.OwnFileApplied(own)
		s.stored, s.refused = storedRetry{}, refusal{}
		return
	}
	if c.ref.Number == 0 {
		c = s.own
	} else if !renew {
		s.runner.saveOwn(own)
		s.log.Warn("the configuration file was changed by hand; restored the running revision, and saved the edited file for when no revision is assigned",
			"file", file, "revision", c.ref.Number)
		return
	}
	if err := s.apply(ctx, c, renew); err != nil {
		s.own = before
		s.log.Error("could not apply the node's own file; keeping the previous version", "file", file, "err", err)
		return
	}
	s.runner.saveOwn(own)
	s.a.opts.OwnFileApplied(own)
	s.refused = refusal{}
	s.log.Info("reloaded the node's own file", "file", file, "note", "changes to the @cluster block take effect when the agent restarts")
}
