package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ErrNotManager is returned in the handshake when the server at a manager's
// address does not prove to be a manager of the expected cluster.
var ErrNotManager = errors.New("the server is not a manager of this cluster")

// ErrOtherKey is an ErrNotManager for a server that claims to be of the expected cluster, but
// has another cluster key. Anyone can claim that, so it only selects the advice to give.
var ErrOtherKey = fmt.Errorf("%w, or has another cluster key", ErrNotManager)

// EnrollTLS returns the client configuration for POST /v1/enroll. It accepts only a
// manager's certificate from the authority with this fingerprint, which is the last
// part of a join token. It ignores host names.
func EnrollTLS(fingerprint string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// Replaced by VerifyConnection below, which is stricter.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			ca := findCA(cs.PeerCertificates, fingerprint)
			if ca == nil {
				return fmt.Errorf("%w: its chain does not contain the authority %s… that the join token names; check the manager's address, or use a token of that manager's cluster, created since the last rotation of its key", ErrNotManager, short(fingerprint))
			}
			return verifyManager(cs.PeerCertificates, ca, time.Now())
		},
	}
}

// NodeTLS returns the client configuration of an enrolled node. It presents cert
// even if it has expired, and accepts only managers of the authority caPEM. It
// ignores host names, because the certificate names the role.
func NodeTLS(cert tls.Certificate, caPEM []byte) (*tls.Config, error) {
	ca, err := parseCert(caPEM)
	if err != nil {
		return nil, fmt.Errorf("cluster certificate: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// Always the one certificate, whatever authorities the server names.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		ClientSessionCache:   tls.NewLRUClientSessionCache(8),
		InsecureSkipVerify:   true, // replaced by VerifyConnection
		VerifyConnection: func(cs tls.ConnectionState) error {
			return verifyManager(cs.PeerCertificates, ca, time.Now())
		},
	}, nil
}

// NodeCertificate joins a node's certificate and key for NodeTLS.
func NodeCertificate(certPEM []byte, key ed25519.PrivateKey) (tls.Certificate, error) {
	cert, err := parseCert(certPEM)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("node certificate: %w", err)
	}
	if pub, ok := cert.PublicKey.(ed25519.PublicKey); !ok || !pub.Equal(key.Public()) {
		return tls.Certificate{}, errors.New("node certificate: it is not for this node's key")
	}
	return tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key, Leaf: cert}, nil
}

// RenewAt returns when a node should renew its certificate: after a third of
// its life. It accepts what NodeCertificate returned.
func RenewAt(cert tls.Certificate) time.Time {
	if cert.Leaf == nil {
		return time.Time{}
	}
	return cert.Leaf.NotAfter.Add(-NodeCertLife * 2 / 3)
}

// maxChain is the length of a manager's chain during a rotation.
const maxChain = 4

// leafBy returns the certificate in chain that names ca as its issuer and is for the subject and
// key of the first one, which the handshake has proved. Without one it returns the first.
func leafBy(chain []*x509.Certificate, ca *x509.Certificate) *x509.Certificate {
	for _, c := range chain[:min(len(chain), maxChain)] {
		if bytes.Equal(c.RawIssuer, ca.RawSubject) && bytes.Equal(c.RawSubject, chain[0].RawSubject) &&
			bytes.Equal(c.RawSubjectPublicKeyInfo, chain[0].RawSubjectPublicKeyInfo) {
			return c
		}
	}
	return chain[0]
}

func verifyManager(chain []*x509.Certificate, ca *x509.Certificate, now time.Time) error {
	if len(chain) == 0 {
		return fmt.Errorf("%w: it sent no certificate", ErrNotManager)
	}
	cluster, leaf := clusterOfCA(ca), leafBy(chain, ca)
	if isManager(leaf, cluster) && !bytes.Equal(leaf.RawIssuer, ca.RawSubject) {
		return fmt.Errorf("%w than %s…", ErrOtherKey, short(fingerprintOf(ca)))
	}
	if _, err := leaf.Verify(x509.VerifyOptions{
		Roots:       poolOf(ca),
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}); err != nil {
		return fmt.Errorf("%w %s: %w", ErrNotManager, cluster, err)
	}
	if !isManager(leaf, cluster) {
		return fmt.Errorf("%w %s: its certificate is for %q", ErrNotManager, cluster, leaf.Subject.CommonName)
	}
	return nil
}

// findCA returns the authority with that fingerprint among certs, or nil.
func findCA(certs []*x509.Certificate, fp string) *x509.Certificate {
	for _, c := range certs {
		if c.IsCA && Fingerprint(c.RawSubjectPublicKeyInfo) == fp {
			return c
		}
	}
	return nil
}

func short(s string) string { return s[:min(12, len(s))] }

// ClusterOf returns the ID of the cluster whose first key has this fingerprint.
func ClusterOf(fingerprint string) (binnacle.ClusterID, error) {
	if !IsFingerprint(fingerprint) {
		return "", fmt.Errorf("fingerprint %q is not 64 hex digits", fingerprint)
	}
	return clusterOf(fingerprint), nil
}
