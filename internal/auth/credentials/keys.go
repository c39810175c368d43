package credentials

import (
	"crypto/ed25519"
	"crypto/sha1" //nolint:gosec // KrakenD's files may use it
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/fnv"
	"io"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Scheme says how a key is hashed: the name of an algorithm, a colon and a salt. It is the
// Field of a key's entry. The empty Scheme is SHA-256 without a salt.
type Scheme string

var algorithms = map[string]func() hash.Hash{"sha256": sha256.New, "sha1": sha1.New, "fnv128": fnv.New128}

// Digest returns the hash of key under the empty Scheme.
func Digest(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// Digest returns, in hex, the hash of the salt followed by key.
func (s Scheme) Digest(key string) string {
	name, salt, _ := strings.Cut(string(s), ":")
	newHash := algorithms[name]
	if newHash == nil {
		return Digest(key)
	}
	h := newHash()
	_, _ = io.WriteString(h, salt+key) // never fails
	return hex.EncodeToString(h.Sum(nil))
}

// FindKey returns what the list knows of a key that a client has sent. If the key is neither
// revoked nor issued, or has expired, the details are nil. digest is the Value of an issued key.
func (l *List) FindKey(key string, now time.Time) (_ *api.KeyDetails, digest string, revoked bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var issued *api.KeyDetails
	for scheme, values := range l.kinds[api.CredentialKey] {
		value := Scheme(scheme).Digest(key)
		switch s, ok := values[value]; {
		case !ok || Expired(s.expires, now):
		case s.revoked:
			return s.key, "", true
		default:
			issued, digest = s.key, value
		}
	}
	return issued, digest, false
}

// keyText begins with the purpose, so that a signature can serve no other.
func keyText(g binnacle.Group, e api.Credential) []byte {
	return fmt.Appendf(nil, "binnacle api key v1\n%q %q %q %d %q %q\n", g, e.Field, e.Value, e.Expires, e.Key.Name, e.Key.Roles)
}

// Sign returns the signature of an issued key of group g.
func Sign(clusterKey ed25519.PrivateKey, g binnacle.Group, e api.Credential) []byte {
	return ed25519.Sign(clusterKey, keyText(g, e))
}

// FromPeer returns the entries that a new node accepts from another node: revocations, and keys
// that the cluster key has signed. They are dated 0, so that the manager's list replaces them.
func FromPeer(entries []api.Credential, clusterKey ed25519.PublicKey, g binnacle.Group) (accepted []api.Credential) {
	for _, e := range entries {
		if e.Kind == api.CredentialLocal {
			continue
		}
		if e.Revoked || e.Kind == api.CredentialKey && e.Key != nil && ed25519.Verify(clusterKey, keyText(g, e), e.Key.Signature) {
			e.Changed = 0
			accepted = append(accepted, e)
		}
	}
	return accepted
}

// Corrections returns the updates that must follow whole, a complete list from a manager that
// may have been restored from a backup. Afterwards l admits nothing that the manager would not,
// and has nothing left from a peer. It keeps revocations that the manager has lost.
func (l *List) Corrections(whole []api.Credential) (updates []api.Credential) {
	known := byIdentity(whole)
	for _, e := range l.Entries() {
		if e.Revoked && e.Changed != 0 {
			continue
		}
		switch theirs, ok := known[identityOf(e)]; {
		case !ok:
			e.Expires, e.Keep = 1, 0
			updates = append(updates, e)
		case theirs.Changed < e.Changed:
			theirs.Changed = e.Changed
			updates = append(updates, theirs)
		}
	}
	return updates
}
