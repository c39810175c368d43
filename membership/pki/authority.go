package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// Lifetimes of certificates.
const (
	// NodeCertLife is how long a node's certificate is valid. A node can be away for
	// weeks and still use it. Even an expired one is accepted for renewal.
	NodeCertLife = 90 * 24 * time.Hour
	// managerCertLife is short, because a running manager renews its own certificate
	// after a third of it.
	managerCertLife = 30 * 24 * time.Hour
	// clockSlack backdates certificates for nodes whose clock is behind.
	clockSlack = 24 * time.Hour
)

// noExpiration is the notAfter of a certificate that is not meant to expire.
//
// Source: RFC 5280, section 4.1.2.5.
var noExpiration = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// File names within the authority's folder.
const (
	caKeyFile  = "key.pem"
	caCertFile = "cert.pem"
)

// Authority is the cluster's certificate authority. Its Ed25519 key, the cluster
// key, signs node certificates, membership certificates, revisions and leases.
// Anyone who has that key controls the cluster. It is safe for concurrent use.
//
// During a rotation two keys are valid. The old one still signs, because all nodes know
// it, and Newest issues the certificates of nodes that move.
type Authority struct {
	cluster  binnacle.ClusterID
	dir      string     // empty if it is not stored
	changing sync.Mutex // serializes changes of ring
	ring     atomic.Pointer[keyring]
}

// OpenAuthority reads the authority kept in the folder dir and makes one when
// dir does not exist or is empty. Making it is atomic: after a crash there is
// either none or a whole one. Files are mode 0600, the folder 0700.
//
// A folder with only one of the two files is refused: a new key would be a new
// cluster and lock every node out, which is for a person to decide.
func OpenAuthority(dir string) (*Authority, error) {
	if b, err := os.ReadFile(filepath.Join(dir, keyringFile)); !errors.Is(err, fs.ErrNotExist) {
		var r *keyring
		if err == nil {
			r, err = decodeKeyring(b)
		}
		if err != nil {
			return nil, fmt.Errorf("open cluster key in %s: %s: %w", dir, keyringFile, err)
		}
		return authorityOf(r, clusterOfCA(r.lineage[0]), dir), nil
	}
	keyPEM, keyErr := os.ReadFile(filepath.Join(dir, caKeyFile))
	certPEM, certErr := os.ReadFile(filepath.Join(dir, caCertFile))
	switch {
	case errors.Is(keyErr, fs.ErrNotExist) && errors.Is(certErr, fs.ErrNotExist):
		return createAuthority(dir)
	case keyErr != nil || certErr != nil:
		return nil, fmt.Errorf("open cluster key in %s: %w; restore both %s and %s from a backup, or move the folder away to create a new cluster",
			dir, errors.Join(keyErr, certErr), caKeyFile, caCertFile)
	}
	a, err := parseAuthority(keyPEM, certPEM)
	if err == nil && clusterOfCA(a.signing().cert) != a.cluster {
		err = fmt.Errorf("the key has been rotated, and %s is missing: copy the whole folder", keyringFile)
	}
	if err != nil {
		return nil, fmt.Errorf("open cluster key in %s: %w", dir, err)
	}
	a.dir = dir
	return a, nil
}

func createAuthority(dir string) (*Authority, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, fmt.Errorf("create cluster key: %w", err)
	}
	a, err := NewAuthority(key)
	if err != nil {
		return nil, err
	}
	keyPEM, err := KeyPEM(key)
	if err != nil {
		return nil, fmt.Errorf("create cluster key: %w", err)
	}
	if err := atomicfile.WriteFolder(dir, map[string][]byte{caKeyFile: keyPEM, caCertFile: a.CAPEM()}); err != nil {
		return nil, fmt.Errorf("save cluster key: %w", err)
	}
	a.dir = dir
	return a, nil
}

// NewAuthority returns the authority of a cluster key, with a certificate of its own.
// Nothing is written to disk.
func NewAuthority(key ed25519.PrivateKey) (*Authority, error) {
	k, err := newClusterKey(key, nil)
	if err != nil {
		return nil, err
	}
	return authorityOf(firstKeyring(k), clusterOf(k.fp), ""), nil
}

func parseAuthority(keyPEM, certPEM []byte) (*Authority, error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", caKeyFile, err)
	}
	cert, err := parseCert(certPEM)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", caCertFile, err)
	}
	k, err := clusterKeyOf(key, cert)
	if err != nil {
		return nil, fmt.Errorf("%s is not the certificate of %s: restore both from the same backup", caCertFile, caKeyFile)
	}
	return authorityOf(firstKeyring(k), clusterOf(k.fp), ""), nil
}

func authorityOf(r *keyring, cluster binnacle.ClusterID, dir string) *Authority {
	a := &Authority{cluster: cluster, dir: dir}
	a.ring.Store(r)
	return a
}

func (a *Authority) signing() *clusterKey { return a.ring.Load().signing() }

// Cluster returns the id that follows from the cluster's first key.
func (a *Authority) Cluster() binnacle.ClusterID { return a.cluster }

// Key returns the cluster key that signs. The caller must not change it.
func (a *Authority) Key() ed25519.PrivateKey { return a.signing().private }

// PublicKey returns the public half of Key.
func (a *Authority) PublicKey() ed25519.PublicKey { return a.Key().Public().(ed25519.PublicKey) }

// Fingerprint returns the SHA-256 of PublicKey (its SubjectPublicKeyInfo), 64 hex
// digits. Join tokens carry it.
func (a *Authority) Fingerprint() string { return a.signing().fp }

// CAPEM returns the certificate of Key. The caller must not change it.
func (a *Authority) CAPEM() []byte { return a.signing().certPEM }

// ServerTLS returns the TLS 1.3 configuration of the node API. It issues and renews
// a certificate for hosts, which are names or addresses. The chain includes the
// authority, so that a node can check its fingerprint.
//
// A client certificate is optional, because an enrolling node has none. If present,
// it must come from this authority. It may have expired, for POST /v1/renew;
// Registry.Authenticate refuses it elsewhere.
func (a *Authority) ServerTLS(hosts []string) (*tls.Config, error) {
	own := &ownCert{authority: a, hosts: hosts}
	if _, err := own.get(nil); err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS13,
		GetCertificate: own.get,
		// Neither VerifyClientCertIfGiven nor VerifyPeerCertificate: the first
		// refuses expired certificates, the second is not called on resumption.
		ClientAuth: tls.RequestClientCert,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) == 0 {
				return nil
			}
			return a.verifyNode(cs.PeerCertificates[0], time.Now())
		},
	}, nil
}

// verifyNode checks that cert was issued by this authority to a node. An
// expired certificate is judged by the last moment of its life.
func (a *Authority) verifyNode(cert *x509.Certificate, now time.Time) error {
	if now.After(cert.NotAfter) {
		now = cert.NotAfter
	}
	issuer := a.ring.Load().issuerOf(cert)
	if issuer == nil {
		return fmt.Errorf("client certificate %q does not belong to cluster %s, or is signed by a key that a rotation has retired", cert.Subject.CommonName, a.cluster)
	}
	if _, err := cert.Verify(x509.VerifyOptions{
		Roots:       poolOf(issuer.cert),
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}); err != nil {
		return fmt.Errorf("client certificate %q does not belong to cluster %s: %w", cert.Subject.CommonName, a.cluster, err)
	}
	if _, err := NodeOf(cert, a.cluster); err != nil {
		return err
	}
	return nil
}

// IssueNode issues a 90-day client certificate for the key in csrPEM, with the
// node's ID as its only name. It ignores the rest of the request. keyFP is the key's
// fingerprint, as 64 hex digits.
func (a *Authority) IssueNode(csrPEM []byte, id binnacle.NodeID) (certPEM []byte, keyFP string, err error) {
	pub, keyFP, err := ParseCSR(csrPEM)
	if err != nil {
		return nil, "", err
	}
	certPEM, err = a.IssueNodeFor(pub, id)
	return certPEM, keyFP, err
}

// IssueNodeFor is IssueNode for a key that the node has already proved.
func (a *Authority) IssueNodeFor(pub ed25519.PublicKey, id binnacle.NodeID) (certPEM []byte, err error) {
	now := time.Now()
	return a.Issue(pub, id, now.Add(-clockSlack), now.Add(NodeCertLife))
}

func (a *Authority) Issue(pub ed25519.PublicKey, id binnacle.NodeID, notBefore, notAfter time.Time) (certPEM []byte, err error) {
	der, err := a.signing().issue(x509.Certificate{
		Subject:     pkix.Name{CommonName: string(id)},
		NotBefore:   notBefore,
		NotAfter:    notAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{nodeURI(a.cluster, id)},
	}, pub)
	if err != nil {
		return nil, fmt.Errorf("issue certificate of node %s: %w", id, err)
	}
	return encodeCert(der), nil
}

// newSerial returns a random certificate serial number of 127 bits, so that
// it is positive and none repeats.
func newSerial() *big.Int {
	b := make([]byte, 16)
	rand.Read(b) // never fails
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}

// Fingerprint returns the hex SHA-256 of a SubjectPublicKeyInfo.
func Fingerprint(spki []byte) string {
	sum := sha256.Sum256(spki)
	return hex.EncodeToString(sum[:])
}

// IsFingerprint reports whether s has the form of a fingerprint.
func IsFingerprint(s string) bool {
	_, err := hex.DecodeString(s)
	return err == nil && len(s) == 2*sha256.Size && strings.ToLower(s) == s
}

// clusterOf names the cluster of a key by its fingerprint.
func clusterOf(fp string) binnacle.ClusterID { return binnacle.ClusterID("c-" + fp[:12]) }

func poolOf(cert *x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return pool
}
