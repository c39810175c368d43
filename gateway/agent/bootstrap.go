package agent

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
)

// needsBootstrap reports whether the node is new and should ask its peers. It accepts
// only one configuration from them in each run. Later ones must come from a manager.
func (a *Agent) needsBootstrap() bool {
	applied := a.reporter.get().Applied
	return len(a.opts.BootstrapPeers) > 0 && a.plan.Load() == nil && a.fromPeer.Load() == nil && (applied == nil || applied.Number == 0)
}

// fetchFromPeers gets the group's configuration and passes it to the supervisor.
func (a *Agent) fetchFromPeers(ctx context.Context) error {
	tok, err := a.token()
	if err != nil {
		return nil // the enrollment has reported it
	}
	got, err := bootstrap.Fetch(ctx, bootstrap.Request{Peers: a.opts.BootstrapPeers, Secret: tok.Secret, Fingerprint: tok.Fingerprint, Group: a.opts.Group})
	if err != nil {
		return err
	}
	a.log.Info("no manager is reachable; starting with the group's configuration from a peer",
		"peer", got.Peer, "group", got.Group, "revision", got.Revision.Number, "as_of", got.Issued)
	a.credentials.commit(got.Credentials, nil)
	a.fromPeer.Store(got)
	a.supervisor.wakeUp()
	return nil
}

// reconcileBootstrap tries a peer's configuration once, like any pushed revision.
func (s *supervisor) reconcileBootstrap(ctx context.Context) {
	if got := s.a.fromPeer.Load(); got != nil && !s.triedFromPeer {
		s.triedFromPeer = true
		if got.PrivateProxies {
			s.ledger.notePrivateProxies(got.Revision)
		}
		s.attempt(ctx, config{ref: got.Revision, raw: got.Config}, api.Plan{})
	}
}
