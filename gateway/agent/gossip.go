package agent

import (
	"context"
	"encoding/hex"
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// gossiper runs the node's gossip once a plan has brought the keys. A failure is
// logged and retried, and stops nothing else.
type gossiper struct {
	a    *Agent
	log  *slog.Logger
	wake chan struct{}

	mu      sync.Mutex // guards what follows
	session *gossip.Gossip
	status  api.Status // the newest
	ended   bool       // the node stops: no further session
}

func newGossiper(a *Agent) *gossiper {
	return &gossiper{a: a, log: a.log, wake: make(chan struct{}, 1)}
}

// off reports whether this node polls only.
func (g *gossiper) off() bool { return g.a.opts.Gossip == GossipOff }

func (g *gossiper) wakeUp() { signal(g.wake) }

// set stores the newest status, part of which becomes gossip metadata.
func (g *gossiper) set(s api.Status) {
	g.mu.Lock()
	g.status = s
	g.mu.Unlock()
	g.wakeUp()
}

func (g *gossiper) keyID() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.session == nil {
		return ""
	}
	return g.session.KeyID()
}

// members returns the other members, or nil without gossip.
func (g *gossiper) members() []gossip.Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.session == nil {
		return nil
	}
	return g.session.Members()
}

// run keeps the gossip in step with plan and status until ctx ends. The session stays
// open until the end of the shutdown.
func (g *gossiper) run(ctx context.Context) {
	if g.off() {
		return
	}
	for failures := 0; ; {
		var retry <-chan time.Time
		if err := g.reconcile(ctx); err != nil && ctx.Err() == nil {
			if failures == 0 {
				g.log.Warn("gossip failed; continuing with polls only", "err", err)
			}
			retry = time.After(nodetiming.RetryDelay(failures, 0, 0))
			failures++
		} else {
			failures = 0
		}
		select {
		case <-g.wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}

// reconcile starts or stops gossip as plan and lease require, and updates its keys and
// metadata.
func (g *gossiper) reconcile(ctx context.Context) error {
	id, plan := g.a.identity.Load(), g.a.plan.Load()
	if id == nil || plan == nil || len(plan.Gossip.Keys) == 0 || id.membership == nil {
		return nil
	}
	g.mu.Lock()
	session, meta, ended := g.session, g.metaLocked(), g.ended
	g.mu.Unlock()
	if ended {
		return nil
	}
	if !g.a.lease.member() {
		if session != nil {
			g.log.Info("leaving the gossip: there is no valid lease")
			g.end(true, false)
			g.a.supervisor.wakeUp() // the status says so
		}
		return nil // a new lease starts a new session
	}
	keys, cert := id.signers(plan), id.gossipCert(plan)
	if session == nil {
		session, err := gossip.Start(ctx, gossip.Options{
			Identity: pki.Identity{ID: id.NodeID, Key: id.key, Cert: cert},
			Cluster:  id.Cluster, CAPub: keys[len(keys)-1],
			Bind: g.a.opts.Gossip, Advertise: g.a.gossipHost(), Label: id.GossipLabel,
			Keys: plan.Gossip.Keys, Meta: meta, PeersFile: g.a.state.path(filePeers),
			Seeds: g.seeds, Log: g.log, Metrics: g.a.opts.Metrics,
		})
		if err != nil {
			return err
		}
		g.mu.Lock()
		now := g.a.identity.Load()
		stale := g.ended || now == nil || now.NodeID != id.NodeID || !g.a.lease.member()
		if !stale {
			g.session = session
		}
		g.mu.Unlock()
		if stale { // the node stopped, enrolled anew or lost its lease meanwhile
			return session.Close()
		}
		g.a.supervisor.wakeUp() // the status names the key and the address
		return session.SetClusterKeys(cert, keys[0], keys[1:]...)
	}
	if err := session.SetClusterKeys(cert, keys[0], keys[1:]...); err != nil {
		return err
	}
	if err := session.SetKeys(plan.Gossip.Keys); err != nil {
		return err
	}
	if err := session.SetMeta(meta); err != nil {
		return err
	}
	if g.statusKeyID() != session.KeyID() {
		g.a.supervisor.wakeUp()
	}
	return nil
}

func (g *gossiper) statusKeyID() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.status.GossipKeyID
}

func (g *gossiper) seeds() []string {
	if p := g.a.plan.Load(); p != nil {
		return p.Gossip.Seeds
	}
	return nil
}

func (g *gossiper) metaLocked() gossip.Metadata {
	s := g.status
	m := gossip.Metadata{Address: s.Address, Serving: s.Serving, Draining: s.Draining}
	if s.Applied != nil {
		m.Revision = s.Applied.Number
		if b, err := hex.DecodeString(s.Applied.SHA256); err == nil {
			copy(m.Hash[:], b)
		}
	}
	return m
}

// end closes the gossip session. With leave, the other members are told. With final,
// no other session follows.
func (g *gossiper) end(leave, final bool) {
	g.mu.Lock()
	session := g.session
	g.session = nil
	g.ended = g.ended || final
	g.mu.Unlock()
	if session == nil {
		return
	}
	var err error
	if leave {
		err = session.Leave(gossipLeaveTimeout)
	} else {
		err = session.Close()
	}
	if err != nil {
		g.log.Debug("gossip did not shut down cleanly", "err", err)
	}
}

// gossipLeaveTimeout bounds the announcement that the node leaves.
const gossipLeaveTimeout = 3 * time.Second
