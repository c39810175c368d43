package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// clusterKey is one cluster key with its certificate.
type clusterKey struct {
	private ed25519.PrivateKey
	cert    *x509.Certificate
	certPEM []byte
	fp      string
}

func clusterKeyOf(private ed25519.PrivateKey, cert *x509.Certificate) (*clusterKey, error) {
	if pub, ok := cert.PublicKey.(ed25519.PublicKey); !ok || !pub.Equal(private.Public()) || !cert.IsCA {
		return nil, errors.New("the certificate does not belong to the key")
	}
	return &clusterKey{private, cert, encodeCert(cert.Raw), fingerprintOf(cert)}, nil
}

// newClusterKey makes the certificate of a cluster's first key, or of the successor of old.
func newClusterKey(private ed25519.PrivateKey, old *clusterKey) (*clusterKey, error) {
	pub := private.Public().(ed25519.PublicKey)
	tmpl := &x509.Certificate{
		SerialNumber:          newSerial(),
		Subject:               pkix.Name{CommonName: "Binnacle cluster " + string(clusterOf(KeyFingerprint(pub)))},
		NotBefore:             time.Now().Add(-clockSlack),
		NotAfter:              noExpiration,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	parent, signer := tmpl, private
	if old != nil {
		cluster := clusterOfCA(old.cert)
		tmpl.Subject.CommonName = fmt.Sprintf("Binnacle cluster %s, key %s", cluster, short(KeyFingerprint(pub)))
		tmpl.URIs = []*url.URL{authorityURI(cluster)}
		parent, signer = old.cert, old.private
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, pub, signer)
	if err != nil {
		return nil, fmt.Errorf("create cluster certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("create cluster certificate: %w", err)
	}
	return clusterKeyOf(private, cert)
}

// issue completes tmpl and signs it for pub.
func (k *clusterKey) issue(tmpl x509.Certificate, pub ed25519.PublicKey) (der []byte, err error) {
	tmpl.SerialNumber = newSerial()
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.BasicConstraintsValid = true
	return x509.CreateCertificate(rand.Reader, &tmpl, k.cert, pub, k.private)
}

// keyring is the state of an Authority. It is never changed.
type keyring struct {
	// lineage has the certificates of all keys that the cluster has had, oldest first. Each is
	// signed by the key before it, so only a holder of the cluster's key can claim its license.
	lineage []*x509.Certificate
	// valid has the newest key. During a rotation the old one comes before it.
	valid []*clusterKey
}

func firstKeyring(k *clusterKey) *keyring {
	return &keyring{[]*x509.Certificate{k.cert}, []*clusterKey{k}}
}

func (r *keyring) signing() *clusterKey { return r.valid[0] }
func (r *keyring) newest() *clusterKey  { return r.valid[len(r.valid)-1] }

func (r *keyring) authorities() (certs []*x509.Certificate) {
	for _, k := range r.valid {
		certs = append(certs, k.cert)
	}
	return certs
}

// issuerOf returns the valid key that cert names as its issuer, or nil. It checks no signature.
func (r *keyring) issuerOf(cert *x509.Certificate) *clusterKey {
	for _, k := range r.valid {
		if bytes.Equal(cert.RawIssuer, k.cert.RawSubject) {
			return k
		}
	}
	return nil
}

// follows reports whether r has had all keys of earlier, and more.
func (r *keyring) follows(earlier *keyring) bool {
	n := len(earlier.lineage)
	return len(r.lineage) > n && slices.EqualFunc(r.lineage[:n], earlier.lineage, (*x509.Certificate).Equal)
}

// encode returns the lineage and then the valid keys, as PEM.
func (r *keyring) encode() (b []byte, err error) {
	for _, cert := range r.lineage {
		b = append(b, encodeCert(cert.Raw)...)
	}
	for _, k := range r.valid {
		keyPEM, err := KeyPEM(k.private)
		if err != nil {
			return nil, err
		}
		b = append(b, keyPEM...)
	}
	return b, nil
}

func decodeKeyring(b []byte) (*keyring, error) {
	r := new(keyring)
	var keys []ed25519.PrivateKey
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			key, err := parseKey(pem.EncodeToMemory(block))
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		parent := cert
		if len(r.lineage) > 0 {
			parent = r.lineage[len(r.lineage)-1]
		}
		r.lineage = append(r.lineage, cert)
		if cert.CheckSignatureFrom(parent) != nil || clusterOfCA(cert) != clusterOf(fingerprintOf(r.lineage[0])) {
			return nil, fmt.Errorf("certificate %d does not follow from the cluster's first key", len(r.lineage))
		}
	}
	if len(keys) == 0 || len(keys) > min(2, len(r.lineage)) {
		return nil, fmt.Errorf("found %d certificates and %d keys; want the keys of the last one or two certificates", len(r.lineage), len(keys))
	}
	for i, cert := range r.lineage[len(r.lineage)-len(keys):] {
		k, err := clusterKeyOf(keys[i], cert)
		if err != nil {
			return nil, err
		}
		r.valid = append(r.valid, k)
	}
	return r, nil
}

func authorityURI(c binnacle.ClusterID) *url.URL {
	return &url.URL{Scheme: "binnacle", Host: string(c), Path: "/authority"}
}

// clusterOfCA returns the cluster of an authority. The first key gives the cluster its ID, and
// the certificates of later keys repeat it.
func clusterOfCA(ca *x509.Certificate) binnacle.ClusterID {
	if len(ca.URIs) == 1 {
		if c := binnacle.ClusterID(ca.URIs[0].Host); *ca.URIs[0] == *authorityURI(c) {
			return c
		}
	}
	return clusterOf(fingerprintOf(ca))
}

func fingerprintOf(cert *x509.Certificate) string { return Fingerprint(cert.RawSubjectPublicKeyInfo) }

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
