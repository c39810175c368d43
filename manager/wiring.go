package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/pagetls"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// members shows the registry to rollout, which waits for living nodes only.
type members struct {
	registry *membership.Registry
	tokens   *membership.Tokens
}

func (m members) InGroup(g binnacle.Group) []binnacle.NodeID { return m.registry.AliveInGroup(g) }

func (m members) Unpolled(g binnacle.Group) int { return m.registry.Unpolled(g) }

func (m members) HasLeft(id binnacle.NodeID) bool {
	n, ok := m.registry.Get(id, time.Now())
	lacksLease := func(c api.Condition) bool { return c.Kind == api.CondLeaseEnded } // Such a node still serves.
	return ok && n.State == api.Left && !slices.ContainsFunc(n.Conditions, lacksLease)
}

func (m members) NodeName(id binnacle.NodeID) string {
	rec, _ := m.registry.Record(id)
	return rec.Name
}

// GroupNames returns the groups that join tokens name.
func (m members) GroupNames() []binnacle.Group {
	tokens, err := m.tokens.List(context.Background())
	if err != nil {
		return nil
	}
	var names []binnacle.Group
	for _, t := range tokens {
		names = append(names, t.Group)
	}
	return names
}

// nodeLabels shows rollouts what operators say of a node.
type nodeLabels struct{ registry *membership.Registry }

func (l nodeLabels) Labels(id binnacle.NodeID) map[string]string {
	rec, _ := l.registry.Record(id)
	return rec.Labels
}

// startGossip joins the gossip as the cluster's seed.
func (m *Manager) startGossip(ctx context.Context, log *slog.Logger) error {
	signing, _ := m.authority.Keys()
	id, err := signing.ManagerIdentity(m.name)
	if err != nil {
		return fmt.Errorf("create the manager's gossip identity: %w", err)
	}
	m.rotator.GossipID = id
	plan := m.keys.GossipPlan()
	host, _, _ := net.SplitHostPort(m.group.Self().Addr) // it always has a port
	m.gossip, err = gossip.Start(ctx, gossip.Options{
		Bind: m.opts.GossipAddr, Advertise: m.opts.Advertise, Fallback: host, Keys: plan.Keys,
		Identity: id, CAPub: signing.PublicKey(), Cluster: m.authority.Cluster(),
		PeersFile: filepath.Join(m.opts.DataDir, "peers.json"),
		Seeds:     func() []string { _, seeds := m.group.Addresses(); return seeds },
		OnEvent:   m.registry.SetGossip,
		Allow:     m.registry.GossipAllow,
		Manager:   true, Log: log, Metrics: m.set,
	})
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			return listenError("--gossip-addr", m.opts.GossipAddr, err)
		}
		return fmt.Errorf("start gossip: %w", err)
	}
	m.onStop("gossip", func(context.Context) error { return m.gossip.Close() })
	m.setSeeds()
	return nil
}

// gossipKeysChanged gives the keyring to the manager's own gossip and, by their
// plans, to the nodes.
func (m *Manager) gossipKeysChanged() {
	if m.gossip != nil {
		if err := m.gossip.SetKeys(m.keys.Keys()); err != nil {
			m.log.Error("could not change the gossip keys", "err", err)
		}
	}
	m.rollout.GossipChanged()
}

// hosts are the names and addresses in the certificate of the node API. Nodes
// check the cluster's identity and not the name; people with curl do.
func (m *Manager) hosts() []string {
	hosts := []string{"localhost", "127.0.0.1", "::1", m.name}
	for _, a := range []string{m.opts.NodeAddr, m.opts.Advertise, m.opts.AdvertiseAddr} {
		h, _, err := net.SplitHostPort(a)
		if err != nil {
			h = a
		}
		if h != "" {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// openPageTLS makes the TLS configuration of :9897, if it has one.
func (m *Manager) openPageTLS(ctx context.Context) (err error) {
	switch {
	case m.opts.TLSCert != "":
		if m.pageTLS, err = pagetls.Files(m.opts.TLSCert, m.opts.TLSKey, m.log); err != nil {
			return fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
	case m.opts.TLS == TLSAuto:
		host, _, _ := net.SplitHostPort(m.opts.HTTPAddr) // Validate looked at it
		if m.pageCA, err = m.openPageAuthority(ctx, append(m.hosts(), host)); err != nil {
			return fmt.Errorf("--tls=auto: %w", err)
		}
		m.pageTLS = m.pageCA.Config()
	}
	return nil
}

// PageURL returns the address of the page as this machine can open it, and for
// --tls=auto the file of the authority to trust and its SHA-256, else "".
func (m *Manager) PageURL() (page, caFile, fingerprint string) {
	addr := m.HTTPAddr()
	if ap, err := netip.ParseAddrPort(addr); err == nil && ap.Addr().IsUnspecified() {
		addr = net.JoinHostPort("localhost", strconv.Itoa(int(ap.Port())))
	}
	page = "http://" + addr
	if m.pageTLS != nil {
		page = "https://" + addr
	}
	page += string(m.prefix)
	if m.pageCA != nil {
		caFile, fingerprint = m.pageCA.CAFile(), m.pageCA.Fingerprint()
	}
	return page, caFile, fingerprint
}
