package peering

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/binnacle-project/binnacle/membership/pki"
)

// peerConns makes this manager's connections with the others, and ends those that a rotation of
// the cluster key has made invalid. Raft's streams would otherwise outlast any key.
type peerConns struct {
	authority *pki.Authority
	cert      atomic.Pointer[tls.Certificate]
	pool      atomic.Pointer[http.Transport]
	// required is the fingerprint of a new key that all members have. The old key then proves no
	// manager any more, although it still serves nodes.
	required atomic.Pointer[string]

	mu   sync.Mutex
	open map[net.Conn]func() error // verifies the other end again
}

func newPeerConns(a *pki.Authority, cert tls.Certificate) *peerConns {
	p := &peerConns{authority: a, open: map[net.Conn]func() error{}}
	p.cert.Store(&cert)
	p.renewPool()
	return p
}

func (p *peerConns) privateKey() ed25519.PrivateKey {
	return p.cert.Load().PrivateKey.(ed25519.PrivateKey)
}

// trusted returns the keys by which another manager may prove itself.
func (p *peerConns) trusted() *pki.Authority {
	if newest, fp := p.authority.Newest(), p.required.Load(); fp != nil && *fp == newest.Fingerprint() {
		return newest
	}
	return p.authority
}

// RoundTrip sends a request to another manager.
func (p *peerConns) RoundTrip(r *http.Request) (*http.Response, error) {
	return p.pool.Load().RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.
func (p *peerConns) CloseIdleConnections() { p.pool.Load().CloseIdleConnections() }

// renewPool has further requests use new connections. Those under way finish.
func (p *peerConns) renewPool() {
	pool := newPool()
	pool.DialTLSContext = p.dial
	if old := p.pool.Swap(pool); old != nil {
		old.CloseIdleConnections()
	}
}

func (p *peerConns) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	tcp, err := dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	raw := &dialedConn{tcp, p}
	verify := func(cs tls.ConnectionState) error { return p.trusted().VerifyManager(cs.PeerCertificates) }
	c := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: pki.PeerServerName,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.cert.Load(), nil },
		InsecureSkipVerify:   true, // replaced by VerifyConnection
		VerifyConnection:     verify,
	})
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err = c.HandshakeContext(ctx); err == nil {
		cs := c.ConnectionState()
		err = p.track(raw, func() error { return verify(cs) })
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

// accept tracks an incoming connection if it is a manager's. forget must follow.
func (p *peerConns) accept(c *tls.Conn) error {
	cs := c.ConnectionState()
	if cs.ServerName != pki.PeerServerName || len(cs.PeerCertificates) == 0 {
		return nil
	}
	return p.track(c.NetConn(), func() error { return p.trusted().VerifyPeerChain(cs.PeerCertificates) })
}

// track verifies under the lock, so that no handshake slips past closeUntrusted.
func (p *peerConns) track(c net.Conn, verify func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := verify()
	if err == nil {
		p.open[c] = verify
	}
	return err
}

func (p *peerConns) forget(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

// requireNewest refuses managers without the newest key from now on.
func (p *peerConns) requireNewest() {
	fp := p.authority.Newest().Fingerprint()
	if was := p.required.Swap(&fp); was == nil || *was != fp {
		p.closeUntrusted()
	}
}

func (p *peerConns) closeUntrusted() {
	p.mu.Lock()
	open := maps.Clone(p.open)
	p.mu.Unlock()
	for c, verify := range open {
		if verify() != nil {
			c.Close()
		}
	}
}

type dialedConn struct {
	net.Conn
	owner *peerConns
}

func (c *dialedConn) Close() error {
	c.owner.forget(c)
	return c.Conn.Close()
}
