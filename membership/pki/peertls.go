package pki

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// TLS server names that managers use for each other on the node port. They are not in
// DNS.
const (
	// PeerServerName is for managers that have the cluster key, or an invitation.
	PeerServerName = "peer.binnacle.invalid"
	// SecretServerName is for a new manager that knows the shared secret.
	SecretServerName = "join.binnacle.invalid"
)

func peerURI(c binnacle.ClusterID) *url.URL {
	return &url.URL{Scheme: "binnacle", Host: string(c), Path: "/peer"}
}

// IssuePeer returns, in one PEM text, a new key and the client certificate by which
// the manager id calls the others. It never expires, because whoever can read it can
// read the cluster key beside it.
func (a *Authority) IssuePeer(id string) ([]byte, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	return a.IssuePeerFor(id, key)
}

// IssuePeerFor is IssuePeer for an existing key. During a rotation, the text has a certificate by
// each cluster key.
func (a *Authority) IssuePeerFor(id string, key ed25519.PrivateKey) (text []byte, err error) {
	for _, k := range a.ring.Load().valid {
		der, err := k.issue(x509.Certificate{
			Subject:   pkix.Name{CommonName: id},
			NotBefore: k.cert.NotBefore, NotAfter: noExpiration,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
			URIs:        []*url.URL{peerURI(a.cluster)},
		}, key.Public().(ed25519.PublicKey))
		if err != nil {
			return nil, fmt.Errorf("issue the certificate of manager %s: %w", id, err)
		}
		text = append(text, encodeCert(der)...)
	}
	keyPEM, err := KeyPEM(key)
	return append(text, keyPEM...), err
}

// VerifyPeer checks that cert comes from IssuePeer of this authority. A node's
// certificate does not pass.
func (a *Authority) VerifyPeer(cert *x509.Certificate) error {
	return a.VerifyPeerChain([]*x509.Certificate{cert})
}

// VerifyPeerChain is VerifyPeer for all that a client has sent. Any valid cluster key will do.
func (a *Authority) VerifyPeerChain(chain []*x509.Certificate) error {
	for _, ca := range a.ring.Load().authorities() {
		if cert := leafBy(chain, ca); cert.CheckSignatureFrom(ca) == nil && len(cert.URIs) == 1 && *cert.URIs[0] == *peerURI(a.cluster) {
			return nil
		}
	}
	return fmt.Errorf("certificate %q does not belong to a manager of cluster %s", chain[0].Subject.CommonName, a.cluster)
}

// VerifyManager checks the chain of a manager's node port. Any valid cluster key will do.
func (a *Authority) VerifyManager(chain []*x509.Certificate) (err error) {
	for _, ca := range a.ring.Load().authorities() {
		if err = verifyManager(chain, ca, time.Now()); err == nil {
			break
		}
	}
	return err
}

// PeerServerTLS returns the configuration for PeerServerName. A client shows the
// certificate of a manager, or none.
func (a *Authority) PeerServerTLS() (*tls.Config, error) {
	config, err := a.ServerTLS([]string{PeerServerName})
	if err != nil {
		return nil, err
	}
	config.SessionTicketsDisabled = true
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return nil
		}
		return a.VerifyPeerChain(cs.PeerCertificates)
	}
	return config, nil
}

// ErrOtherSecret is returned in the handshake when the two ends have different secrets.
var ErrOtherSecret = errors.New("the other manager does not have the same --join-secret-file")

// SecretTLS returns the configuration of both ends of SecretServerName. Each derives
// the same key from the secret and accepts no other, so the secret is never sent.
// It must be random: a stranger can test guesses against the public key.
func SecretTLS(secret string) (*tls.Config, error) {
	seed := sha256.Sum256([]byte("binnacle join secret\n" + secret))
	own, err := NewAuthority(ed25519.NewKeyFromSeed(seed[:]))
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		ServerName:             SecretServerName,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{own.signing().cert.Raw}, PrivateKey: own.Key()}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // replaced by VerifyConnection
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) == 0 || !own.PublicKey().Equal(cs.PeerCertificates[0].PublicKey) {
				return ErrOtherSecret
			}
			return nil
		},
	}, nil
}

// CertFile returns where the authority in dir keeps its certificate.
func CertFile(dir string) string { return filepath.Join(dir, caCertFile) }

// ImportAuthority stores the cluster key of another manager in dir, which must be
// missing or empty.
func ImportAuthority(dir string, keyPEM, certPEM []byte) error {
	if _, err := parseAuthority(keyPEM, certPEM); err != nil {
		return err
	}
	return atomicfile.WriteFolder(dir, map[string][]byte{caKeyFile: keyPEM, caCertFile: certPEM})
}
