package pki

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/url"
	"sync"
	"time"
)

// ownCert is the manager's own certificate on :9899, issued at first use and
// again after a third of its life or a change of the cluster key.
type ownCert struct {
	authority *Authority
	hosts     []string

	mu     sync.Mutex
	cert   *tls.Certificate
	ring   *keyring  // that issued cert
	issued time.Time // by the wall clock, by which clients judge it
}

func (o *ownCert) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now, ring := time.Now(), o.authority.ring.Load()
	age := now.Round(0).Sub(o.issued)
	if o.ring == ring && age > -clockSlack/2 && age < managerCertLife/3 {
		return o.cert, nil
	}
	cert, err := o.authority.issueManager(o.hosts, now)
	if err != nil {
		return nil, err
	}
	o.cert, o.ring, o.issued = cert, ring, now.Round(0)
	return cert, nil
}

// issueManager returns a chain with a certificate and an authority for each valid cluster key. All
// the certificates are for one key, so each client finds one that it can verify.
func (a *Authority) issueManager(hosts []string, now time.Time) (*tls.Certificate, error) {
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, fmt.Errorf("create the manager's key: %w", err)
	}
	tmpl := x509.Certificate{
		Subject:     pkix.Name{CommonName: "Binnacle manager of " + string(a.cluster)},
		NotBefore:   now.Add(-clockSlack),
		NotAfter:    now.Add(managerCertLife),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		URIs:        []*url.URL{managerURI(a.cluster)},
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			tmpl.IPAddresses = append(tmpl.IPAddresses, ip)
		} else if h != "" {
			tmpl.DNSNames = append(tmpl.DNSNames, h)
		}
	}
	chain := &tls.Certificate{PrivateKey: key}
	for _, k := range a.ring.Load().valid {
		der, err := k.issue(tmpl, pub)
		if err != nil {
			return nil, fmt.Errorf("issue the manager's certificate for %q: %w", hosts, err)
		}
		chain.Certificate = append(chain.Certificate, der, k.cert.Raw)
	}
	return chain, nil
}
