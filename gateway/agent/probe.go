package agent

import (
	"cmp"
	"context"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
)

type probeResult struct {
	worker *process.Process
	ok     bool
	err    error
	// certificates and proxies are those of our own worker, if it has answered.
	certificates []api.Certificate
	proxies      api.ProxyStatus
}

// probe starts a health check of the worker in the background.
func (s *supervisor) probe() {
	if s.probeBusy || s.worker == nil {
		return
	}
	s.probeBusy = true
	p := s.worker
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		defer cancel()
		var status control.WorkerStatus
		var err error
		if c, own := p.Conductor.(workerConductor); own {
			status, err = c.probe(ctx)
		} else {
			err = p.Probe(ctx)
		}
		s.probed <- probeResult{p, err == nil, err, status.Certificates, status.ProxyStatus} // never blocks, because one probe runs at a time
	}()
}

// recordProbe handles a health check. A configuration becomes last good once it has
// passed them for long enough.
func (s *supervisor) recordProbe(r probeResult) {
	s.probeBusy = false
	if r.worker != s.worker || s.run == nil {
		return // of a worker that has been replaced meanwhile
	}
	s.healthy = r.ok
	if r.ok {
		s.certificates = r.certificates
		s.proxies = r.proxies
	}
	s.killIfUnhealthy(r)
	if s.awaitsRevision() || !s.run.streak.record(r.ok, time.Now(), s.a.opts.ServedAfter) {
		return
	}
	if good := s.ledger.lastGood(); good != nil && good.RevisionRef == s.run.ref {
		if s.ledger.Unproven != nil || s.ledger.Pending.Number != 0 {
			s.ledger.recordGood(s.run.ref, time.Now().UTC())
			s.saveLedger()
		}
		return
	}
	if s.run.ref.Number != 0 {
		// Store the bytes before the ledger refers to them.
		if err := s.a.state.saveConfig(s.run.ref.SHA256, s.run.raw); err != nil {
			s.log.Error("could not save the last good configuration", "err", err)
			s.run.goodUnsaved = cmp.Or(s.run.goodUnsaved, &api.LedgerEntry{RevisionRef: s.run.ref, Time: time.Now().UTC()})
			s.run.streak = probeStreak{} // and try again
			return
		}
	}
	s.run.goodUnsaved = nil
	s.ledger.recordGood(s.run.ref, time.Now().UTC())
	s.saveLedger()
	s.a.state.pruneConfigs(s.configsInUse())
	s.log.Info("marked this configuration as the last good one", "revision", s.run.ref.Number)
}

// killIfUnhealthy kills a process that has failed too many health checks in a row. That
// counts as a crash.
func (s *supervisor) killIfUnhealthy(r probeResult) {
	failureThreshold := s.runner.failureThreshold()
	if r.ok || failureThreshold == 0 {
		s.unhealthy = 0
		return
	}
	s.unhealthy++
	switch s.unhealthy {
	case 1:
		s.log.Warn("the program is failing its health check", "revision", s.run.ref.Number, "err", r.err)
	case failureThreshold:
		s.log.Error("stopping the program because it is failing its health check", "times", s.unhealthy, "revision", s.run.ref.Number, "err", r.err)
		r.worker.Kill()
	}
}
