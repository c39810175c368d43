package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// boot starts the first worker without a manager. It tries the last good
// configuration, the one before it, and then the node's own file, unless the node
// must be unavailable instead.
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
	var errs []error
	order := s.ledger.bootOrder()
	if !s.mayStartWithOwnFile() {
		order = append(s.ledger.startRevisions(), api.RevisionRef{})
	}
	for _, ref := range order {
		if ref.Number == 0 && !s.mayStartWithOwnFile() {
			errs = append(errs, s.becomeUnavailable(ctx, order[0], errs[0]))
			break
		}
		c, err := s.load(ref)
		if err == nil {
			err = s.apply(ctx, c, false)
		}
		if err == nil {
			s.log.Info("serving", "revision", ref.Number, "sha256", c.ref.SHA256, "address", s.a.advertised())
			break
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.log.Error("could not start with this configuration", "revision", ref.Number, "err", err)
		if ref.Number != 0 && s.excuseOutOfMemory(c, err) {
			s.run = &prepared{config: c, applied: time.Now()} // the loop starts it again
			break
		}
		errs = append(errs, err)
	}
	if s.run == nil {
		return fmt.Errorf("could not start with any configuration: %w", errors.Join(errs...))
	}
	for _, p := range replaced {
		s.log.Info("replacing a previous agent's worker; it will finish its requests in flight", "worker_pid", p.PID)
		s.retire(p)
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
