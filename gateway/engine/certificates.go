package engine

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"slices"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/certfiles"
)

// maxCertificateNames bounds the names that a node reports for one certificate.
const maxCertificateNames = 5

// certificates are those of one side of a TLS handshake.
type certificates []*certfiles.Pair

// choose returns the first certificate that the peer supports, or nil.
func (cs certificates) choose(supports func(*tls.Certificate) error) *tls.Certificate {
	for _, pair := range cs {
		if cert := pair.Certificate(); supports(cert) == nil {
			return cert
		}
	}
	return nil
}

// forClient chooses as crypto/tls does among the certificates of a server.
func (cs certificates) forClient(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if len(cs) == 1 {
		return cs[0].Certificate(), nil
	}
	return cmp.Or(cs.choose(hello.SupportsCertificate), cs[0].Certificate()), nil
}

// forServer chooses as crypto/tls does among the certificates of a client.
func (cs certificates) forServer(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return cmp.Or(cs.choose(request.SupportsCertificate), new(tls.Certificate)), nil
}

func (cs certificates) describe(use string) (out []api.Certificate) {
	for _, pair := range cs {
		leaf := pair.Certificate().Leaf
		names := slices.Clone(leaf.DNSNames)
		for _, ip := range leaf.IPAddresses {
			names = append(names, ip.String())
		}
		if len(names) == 0 && leaf.Subject.CommonName != "" {
			names = []string{leaf.Subject.CommonName}
		}
		c := api.Certificate{
			Use: use, File: pair.File(), Names: names[:min(len(names), maxCertificateNames)],
			Issuer: cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String()), Serial: leaf.SerialNumber.Text(16), Expires: leaf.NotAfter.UTC(),
		}
		if err := pair.Problem(); err != nil {
			c.Problem = err.Error()
		}
		out = append(out, c)
	}
	return out
}

// Certificates returns the TLS certificates of the current configuration, as they are in use now.
// The one that expires first comes first.
func (e *Engine) Certificates() []api.Certificate {
	g := e.current.Load()
	if g == nil {
		return nil
	}
	all := append(g.serverCerts.describe(api.CertificateServer), g.clientCerts.describe(api.CertificateClient)...)
	slices.SortStableFunc(all, func(a, b api.Certificate) int { return a.Expires.Compare(b.Expires) })
	return all
}

// keyPairs returns the files that a tls block names.
func keyPairs(s *TLSSettings) []config.TLSKeyPair {
	if s.PublicKey == "" && s.PrivateKey == "" {
		return s.Keys
	}
	return append(slices.Clip(s.Keys), config.TLSKeyPair{PublicKey: s.PublicKey, PrivateKey: s.PrivateKey})
}

// certificateStore loads certificates, and follows their files until it is closed. Stores on the
// same states share a certificate, so that files which are being renewed fail no swap.
type certificateStore struct {
	states   *module.Store
	log      *slog.Logger
	releases []func()
}

// load returns a certificate. leave is nil for the node's own files.
func (s *certificateStore) load(certFile, keyFile string, leave *Leave) (*certfiles.Pair, error) {
	type loaded struct {
		pair *certfiles.Pair
		err  error
	}
	var allowed []string
	if leave != nil {
		allowed = leave.Files
	}
	l, release := module.Acquire(s.states, func() (loaded, func()) {
		pair, err := certfiles.Load(certFile, keyFile, leave.access().ReadFile, s.log)
		if err != nil {
			return loaded{err: err}, nil
		}
		ctx, cancel := context.WithCancel(context.Background())
		go pair.Watch(ctx)
		return loaded{pair: pair}, cancel
	}, certFile, keyFile, leave != nil, allowed)
	s.releases = append(s.releases, release)
	return l.pair, l.err
}

func (s *certificateStore) close() {
	for _, release := range s.releases {
		release()
	}
}

// reload reads the files without waiting for them to settle, so that a reload of the
// configuration puts a renewal in use at once.
func (cs certificates) reload() {
	for _, pair := range cs {
		pair.Reload()
	}
}

// loadCertificates prepares the generation's store, and loads the server's certificates into it.
func (b *builder) loadCertificates() {
	g := b.gen
	b.certs = &certificateStore{states: b.Store(), log: b.Log}
	g.OnRelease(b.certs.close)
	g.OnServe(func() { slices.Concat(g.serverCerts, g.clientCerts).reload() })
	if _, ok := b.Node(); !ok { // the files are the node's
		return
	}
	var err error
	if _, g.serverCerts, err = g.settings.tlsConfig(b.certs); err != nil {
		b.Fault("/tls", "the server's certificate cannot be loaded: %v", err)
	}
}
