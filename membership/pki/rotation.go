package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// keyringFile takes precedence over caKeyFile and caCertFile from the first rotation on. Being one file, it
// changes atomically.
const keyringFile = "keyring.pem"

// Rotating reports whether two keys are valid.
func (a *Authority) Rotating() bool { return len(a.ring.Load().valid) > 1 }

// Rotated reports whether the cluster has had more than one key.
func (a *Authority) Rotated() bool { return len(a.ring.Load().lineage) > 1 }

// FirstFingerprint returns the fingerprint of the cluster's first key, which licenses name.
func (a *Authority) FirstFingerprint() string { return fingerprintOf(a.ring.Load().lineage[0]) }

// Knows reports whether fingerprint names a key that the cluster has or had.
func (a *Authority) Knows(fingerprint string) bool {
	return slices.ContainsFunc(a.ring.Load().lineage, func(c *x509.Certificate) bool { return fingerprintOf(c) == fingerprint })
}

// Keys returns a fixed Authority for each valid key, which issues and signs with that key alone.
// Outside a rotation both are the same key.
func (a *Authority) Keys() (signing, newest *Authority) {
	r := a.ring.Load()
	return a.only(r, r.signing()), a.only(r, r.newest())
}

// Newest returns the second result of Keys.
func (a *Authority) Newest() *Authority {
	r := a.ring.Load()
	return a.only(r, r.newest())
}

// IssuerOf returns a fixed Authority for the key that issued a node's certificate, or nil if that
// key has been ended. ServerTLS must have verified the certificate.
func (a *Authority) IssuerOf(cert *x509.Certificate) *Authority {
	r := a.ring.Load()
	if k := r.issuerOf(cert); k != nil {
		return a.only(r, k)
	}
	return nil
}

func (a *Authority) only(r *keyring, k *clusterKey) *Authority {
	if len(r.valid) > 1 {
		r = &keyring{r.lineage[:slices.Index(r.lineage, k.cert)+1], []*clusterKey{k}}
	}
	return authorityOf(r, a.cluster, "")
}

// Keyring returns the valid keys and the cluster's lineage, for ImportKeyring and Adopt. It is as
// secret as the cluster key.
func (a *Authority) Keyring() ([]byte, error) { return a.ring.Load().encode() }

// NextKeyring returns a Keyring with a new key, and the fingerprint of that key. Nothing changes
// until it is adopted.
func (a *Authority) NextKeyring() (encoded []byte, fingerprint string, err error) {
	r := a.ring.Load()
	if len(r.valid) > 1 {
		return nil, "", errors.New("a rotation of the cluster key is already open")
	}
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, "", fmt.Errorf("create cluster key: %w", err)
	}
	next, err := newClusterKey(private, r.signing())
	if err != nil {
		return nil, "", err
	}
	encoded, err = (&keyring{append(slices.Clip(r.lineage), next.cert), []*clusterKey{r.signing(), next}}).encode()
	return encoded, next.fp, err
}

// Adopt durably replaces the keys by a later Keyring of the same cluster, whose newest key must
// have this fingerprint.
func (a *Authority) Adopt(encoded []byte, fingerprint string) error {
	next, err := decodeKeyring(encoded)
	if err != nil {
		return fmt.Errorf("read the new cluster key: %w", err)
	}
	a.changing.Lock()
	defer a.changing.Unlock()
	if next.newest().fp != fingerprint || !next.follows(a.ring.Load()) {
		return fmt.Errorf("key %s is not a successor of this manager's cluster key", short(fingerprint))
	}
	return a.replace(next)
}

// EndOld durably deletes the old key of a rotation. What it has issued is then refused.
func (a *Authority) EndOld() error {
	a.changing.Lock()
	defer a.changing.Unlock()
	r := a.ring.Load()
	return a.replace(&keyring{r.lineage, []*clusterKey{r.newest()}})
}

func (a *Authority) replace(r *keyring) error {
	if a.dir != "" {
		if err := r.store(a.dir); err != nil {
			return fmt.Errorf("store the cluster key: %w", err)
		}
	}
	a.ring.Store(r)
	return nil
}

// store writes r to dir. The signing key is also kept in the files of the first key. That erases an
// ended key, and older versions would take a folder without them for damage and restore that key.
func (r *keyring) store(dir string) error {
	files, err := r.files()
	for _, name := range []string{keyringFile, caKeyFile, caCertFile} {
		if err == nil {
			err = atomicfile.Write(filepath.Join(dir, name), files[name], 0o600)
		}
	}
	return err
}

func (r *keyring) files() (map[string][]byte, error) {
	encoded, err := r.encode()
	if err != nil {
		return nil, err
	}
	keyPEM, err := KeyPEM(r.signing().private)
	return map[string][]byte{keyringFile: encoded, caKeyFile: keyPEM, caCertFile: r.signing().certPEM}, err
}

// ImportKeyring is ImportAuthority for the result of Keyring.
func ImportKeyring(dir string, encoded []byte) error {
	r, err := decodeKeyring(encoded)
	if err != nil {
		return err
	}
	files, err := r.files()
	if err != nil {
		return err
	}
	return atomicfile.WriteFolder(dir, files)
}
