package manager

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership"
)

// listenDNS opens the sockets of discovery by DNS, if it is on.
func (m *Manager) listenDNS() error {
	if m.opts.DNSAddr == "" {
		return nil
	}
	d, err := membership.ListenDNS(m.opts.DNSAddr, membership.DNSOptions{
		Zone: m.opts.DNSZone, TTL: m.opts.DNSTTL, Stale: m.abandoned, Log: m.opts.Log, Metrics: m.set,
		Nodes: func() []api.Node { return m.registry.InTraffic(time.Now(), m.rollout.Ledger) },
	})
	if err != nil {
		return listenError("--dns-addr", m.opts.DNSAddr, err)
	}
	m.dns = d
	m.onStop("DNS", func(context.Context) error { return d.Close() })
	return nil
}
