package gossip

import (
	"bytes"
	"crypto/ed25519"
	"time"
)

// SetMeta changes this member's metadata. It returns at once, and the change spreads
// in about a second. It refuses an address that is too long.
func (g *Gossip) SetMeta(m Metadata) error {
	g.mu.Lock()
	old := g.meta
	g.meta = m
	g.mu.Unlock()
	if m == old {
		return nil
	}
	if err := g.reseal(); err != nil {
		g.mu.Lock()
		g.meta = old
		g.mu.Unlock()
		return err
	}
	g.announceSoon()
	return nil
}

// SetClusterKeys follows a rotation of the cluster key. Other members need a membership
// certificate by one of the valid keys from now on, and this member announces cert.
func (g *Gossip) SetClusterKeys(cert []byte, valid ed25519.PublicKey, more ...ed25519.PublicKey) error {
	g.verify.trust(append([]ed25519.PublicKey{valid}, more...))
	g.sealMu.Lock()
	same := bytes.Equal(g.opts.Identity.Cert, cert)
	g.opts.Identity.Cert = cert // read only under sealMu
	g.sealMu.Unlock()
	if same {
		return nil
	}
	defer g.announceSoon()
	return g.reseal()
}

// reseal signs the current metadata and publishes it to NodeMeta.
func (g *Gossip) reseal() error {
	g.sealMu.Lock()
	defer g.sealMu.Unlock()
	g.mu.Lock()
	m := g.meta
	m.udpBlocked = g.ownUDPBlocked
	g.mu.Unlock()
	return g.seal(m)
}

func (g *Gossip) seal(m Metadata) error {
	b, err := sealMetadata(m, g.self, g.opts.Identity)
	if err != nil {
		return err
	}
	g.sealed.Store(&b)
	return nil
}

func (g *Gossip) announceSoon() {
	select {
	case g.announce <- struct{}{}:
	default:
	}
}

// announceTimeout limits the wait for a change to be sent, and so the duration of
// Close.
const announceTimeout = 500 * time.Millisecond

func (g *Gossip) announceChanges() {
	for {
		select {
		case <-g.announce:
			if err := g.update(announceTimeout); err != nil {
				g.log.Debug("gossip has not announced a change to any peer yet", "err", err)
			}
			if g.UDPBlocked() {
				g.syncWithManagers()
			}
		case <-g.ctx.Done():
			return
		}
	}
}

// update broadcasts the sealed metadata. memberlist allows one update at a time.
func (g *Gossip) update(timeout time.Duration) error {
	g.updateMu.Lock()
	defer g.updateMu.Unlock()
	return g.list.UpdateNode(timeout)
}
