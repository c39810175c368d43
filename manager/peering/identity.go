package peering

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Files below the data directory. The identity lies with the control state, so a
// manager whose state was emptied or restored is a new one, as raft demands.
const (
	stateFolder  = "state"
	caFolder     = "ca"
	identityFile = "state/manager.json"
	certFile     = "state/manager.pem"
	raftCAFile   = "state/raft-ca.pem"
	// joinedFile holds the id with which this data directory first joined a group.
	joinedFile = "joined"
	// memberFile keeps a member whose state is gone from founding a second cluster. It lists
	// the addresses of the other members.
	memberFile = "member"
)

// identity is the content of identityFile.
type identity struct {
	ID string `json:"id"`
	// Addr is where this manager last was a member; it is empty if it never was one.
	Addr     string `json:"addr,omitempty"`
	External bool   `json:"external,omitempty"`
}

// readIdentity returns the zero identity for a file that is missing or damaged.
// OpenState finds out whether a group misses it.
func readIdentity(dataDir string) (id identity, err error) {
	b, err := os.ReadFile(filepath.Join(dataDir, identityFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	if json.Unmarshal(b, &id) != nil || binnacle.CheckName("manager", id.ID) != nil {
		return identity{}, nil
	}
	return id, nil
}

func openIdentity(dataDir string) (identity, error) {
	id, err := readIdentity(dataDir)
	if err != nil || id.ID != "" {
		return id, err
	}
	id.ID = newID()
	return id, id.write(dataDir)
}

func (id identity) write(dataDir string) error {
	b, err := json.Marshal(id)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dataDir, identityFile), append(b, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("store the identity of this manager: %w", err)
	}
	return nil
}

func newID() string { return "m-" + strings.ToLower(rand.Text()[:12]) }

// IsMember reports whether the manager of dataDir has been part of a group.
func IsMember(dataDir string) bool {
	id, _ := readIdentity(dataDir)
	return id.Addr != ""
}

// Joined reports whether this data directory came into the cluster by joining.
func (ro *roster) Joined() bool { return ro.JoinedAs() != "" }

// JoinedAs returns a name of this data directory that outlasts its control state. It
// is empty for the one that founded the cluster.
func (ro *roster) JoinedAs() string {
	b, _ := os.ReadFile(filepath.Join(ro.o.DataDir, joinedFile))
	if id := strings.TrimSpace(string(b)); binnacle.CheckName("manager", id) == nil {
		return id
	}
	return ""
}

// openCertificate returns the client certificate of manager id. etcd wants it in a
// file. After a change of the cluster key it is issued again, for the same private key.
func openCertificate(dataDir string, a *pki.Authority, id string) (tls.Certificate, error) {
	path := filepath.Join(dataDir, certFile)
	cert, err := tls.LoadX509KeyPair(path, path)
	key, ok := cert.PrivateKey.(ed25519.PrivateKey)
	if err != nil || !ok || cert.Leaf.Subject.CommonName != id {
		_, key, _ = ed25519.GenerateKey(nil) // never fails
	} else if isCurrent(cert, a) {
		return cert, nil
	}
	b, err := a.IssuePeerFor(id, key)
	if err == nil {
		err = atomicfile.Write(path, b, 0o600)
	}
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("store the certificate of this manager: %w", err)
	}
	return tls.X509KeyPair(b, b)
}

// isCurrent reports whether cert begins with the signing cluster key's certificate, and ends with
// that of the newest.
func isCurrent(cert tls.Certificate, a *pki.Authority) bool {
	signing, newest := a.Keys()
	last, err := x509.ParseCertificate(cert.Certificate[len(cert.Certificate)-1])
	return err == nil && signing.VerifyPeer(cert.Leaf) == nil && newest.VerifyPeer(last) == nil
}

// raftCA returns the file of the authority that etcd trusts while it starts. Afterwards its requests
// go through peerConns. During a rotation peers show the old key first, and only a new member cannot
// wait until then.
func (ro *roster) raftCA(joining bool) (string, error) {
	signing, newest := ro.o.Authority.Keys()
	if !newest.Rotated() {
		return pki.CertFile(filepath.Join(ro.o.DataDir, caFolder)), nil
	}
	path, text := filepath.Join(ro.o.DataDir, raftCAFile), newest.CAPEM()
	if joining {
		text = slices.Concat(signing.CAPEM(), text)
	}
	if have, _ := os.ReadFile(path); bytes.Equal(have, text) {
		return path, nil // a manager with a full disk still starts
	}
	return path, atomicfile.Write(path, text, 0o600)
}
