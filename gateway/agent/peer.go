package agent

import (
	"context"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
)

const (
	// bundleInterval is the longest time between two renewals of the bundle. A
	// revocation this close before an outage may be missed.
	bundleInterval = 30 * time.Second
	// bundleTimeout is how long a manager may take before it counts as absent.
	bundleTimeout = 5 * time.Second
)

// peer hands the group's configuration to new nodes while no manager answers, and
// keeps the bundle for that fresh. None of its failures stops the node.
type peer struct {
	a      *Agent
	wake   chan struct{} // the plan has changed, or a manager is back
	bundle atomic.Pointer[bootstrap.Signed]
}

// run works until ctx ends. It does nothing unless the node is set up as a peer.
func (p *peer) run(ctx context.Context) {
	if p.a.opts.BootstrapListen == "" {
		return
	}
	var saved bootstrap.Signed
	if err := p.a.state.loadJSON(fileBundle, &saved); err == nil {
		p.bundle.Store(&saved)
	} else if !errors.Is(err, fs.ErrNotExist) {
		p.a.log.Warn("the bootstrap bundle cannot be read; a manager will send another", "err", err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { p.serve(ctx) })
	for ctx.Err() == nil {
		p.renew(ctx)
		select {
		case <-p.wake:
		case <-time.After(bundleInterval - rand.N(bundleInterval/4)):
		case <-ctx.Done():
		}
	}
}

func (p *peer) serve(ctx context.Context) {
	a := p.a
	srv := &bootstrap.Server{
		Credentials: p.credentials, ManagerAnswers: p.managerAnswers, Config: p.config, CredentialList: a.credentials.list.Entries, Log: a.log,
		Count: func(result string) { a.metric(`binnacle_agent_bootstraps_total{result="` + result + `"}`).Inc() },
	}
	for failures := 0; ; failures++ {
		ln, err := net.Listen("tcp", a.opts.BootstrapListen)
		if err == nil {
			err = srv.Serve(ctx, ln)
		}
		if err != nil && failures == 0 {
			a.log.Error("cannot serve bootstrap requests from new nodes; check bootstrap.listen", "err", err)
		}
		if sleep.For(ctx, nodetiming.RetryDelay(failures, 0, 0)) != nil {
			return
		}
	}
}

// renew replaces the bundle, or deletes it if the node was revoked or forgotten.
func (p *peer) renew(ctx context.Context) {
	l := p.a.managers.current()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bundleTimeout)
	defer cancel()
	bundle, err := bootstrap.Renew(ctx, l.transport, l.addr)
	switch {
	case err == nil:
		p.bundle.Store(&bundle)
		if err = p.a.state.saveJSON(fileBundle, bundle); err == nil {
			return
		}
	case !errors.Is(err, bootstrap.ErrDenied):
		return // the poll reports an absent manager
	case p.bundle.Swap(nil) == nil:
		return // deleted before
	}
	// An older bundle must not come back with a restart.
	p.a.log.Warn("could not get or save the data that lets new nodes start from this one; deleted the outdated copy", "err", errors.Join(err, p.a.state.remove(fileBundle)))
}

// managerAnswers reports whether any manager with quorum answers this node now.
func (p *peer) managerAnswers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, bundleTimeout)
	defer cancel()
	rt := p.a.managers.current().transport
	var answered atomic.Bool
	var wg sync.WaitGroup
	for _, addr := range p.a.managers.ranking() {
		wg.Go(func() {
			if _, err := bootstrap.Renew(ctx, rt, addr); err == nil || errors.Is(err, bootstrap.ErrDenied) {
				answered.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return answered.Load()
}

func (p *peer) credentials() *bootstrap.Credentials {
	id, bundle := p.a.identity.Load(), p.bundle.Load()
	if id == nil || bundle == nil {
		return nil
	}
	ca, _ := pem.Decode([]byte(id.CA)) // newIdentity has checked it
	chain := id.cert
	chain.Certificate = append(slices.Clip(chain.Certificate), ca.Bytes)
	return &bootstrap.Credentials{Chain: chain, ClusterKey: id.clusterKey, Bundle: *bundle}
}

func (p *peer) config(ref api.RevisionRef) ([]byte, error) {
	if last := p.a.reporter.get().Attempted; last != nil && last.RevisionRef == ref && last.Error != "" {
		return nil, errors.New("it failed on this node")
	}
	return p.a.state.loadConfig(ref.SHA256)
}
