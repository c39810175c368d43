package credentials

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A proof shows that a manager made a revocation, or lifted one, for a group. With it a restored
// manager can take an entry back from a node that it does not trust. It is the base64 of
//
//	<first 4 bytes of the public key> <Changed, 8 bytes, big-endian> <Ed25519 signature>
//
// It holds the date because FromPeer and Corrections change that of the entry.
const (
	proofKeyBytes  = 4
	proofHeadBytes = proofKeyBytes + 8
	proofBytes     = proofHeadBytes + ed25519.SignatureSize
)

// Errors of Verify.
var (
	ErrUnproven = errors.New("no valid cluster key has signed the entry")
	ErrForged   = errors.New("the signature is not that of this entry and group")
)

// NeedsProof reports whether e is a group's revocation, or the lift of one. A valid key is never
// taken back, because the node that has it may have missed its revocation.
func NeedsProof(e api.Credential) bool {
	return e.Kind == api.CredentialToken || e.Kind == api.CredentialKey && e.Revoked
}

// proofText begins with the purpose, so that a signature can serve no other.
func proofText(g binnacle.Group, e api.Credential) []byte {
	text := fmt.Appendf(nil, "binnacle revocation v1\n%q %q %q %q %t %d %d %d\n", g, e.Kind, e.Field, e.Value, e.Revoked, e.Changed, e.Expires, e.Keep)
	if e.Key != nil {
		text = fmt.Appendf(text, "%q %q %x\n", e.Key.Name, e.Key.Roles, e.Key.Signature)
	}
	return text
}

// Prove returns the proof of an entry of group g.
func Prove(clusterKey ed25519.PrivateKey, g binnacle.Group, e api.Credential) string {
	proof := append(make([]byte, 0, proofBytes), clusterKey.Public().(ed25519.PublicKey)[:proofKeyBytes]...)
	proof = binary.BigEndian.AppendUint64(proof, uint64(e.Changed))
	return base64.StdEncoding.EncodeToString(append(proof, ed25519.Sign(clusterKey, proofText(g, e))...))
}

// decodeProof returns nil for a missing or malformed proof.
func decodeProof(text string) []byte {
	if proof, err := base64.StdEncoding.DecodeString(text); err == nil && len(proof) == proofBytes {
		return proof
	}
	return nil
}

// NamesKey reports whether a proof claims to be of this key.
func NamesKey(text string, clusterKey ed25519.PublicKey) bool {
	proof := decodeProof(text)
	return proof != nil && bytes.HasPrefix(clusterKey, proof[:proofKeyBytes])
}

// dated returns e with the date of its proof, if it has one.
func dated(e api.Credential) api.Credential {
	if proof := decodeProof(e.Proof); proof != nil {
		e.Changed = int64(binary.BigEndian.Uint64(proof[proofKeyBytes:]))
	}
	return e
}

// Verify checks that one of the keys has proved e for group g.
func Verify(clusterKeys []ed25519.PublicKey, g binnacle.Group, e api.Credential) error {
	err := ErrUnproven
	for _, key := range clusterKeys {
		if !NamesKey(e.Proof, key) {
			continue
		}
		if ed25519.Verify(key, proofText(g, e), decodeProof(e.Proof)[proofHeadBytes:]) {
			return nil
		}
		err = ErrForged
	}
	return err
}

// Supersedes reports whether e is a later version of an entry than old. Nothing undoes the
// revocation of a key, whatever its date.
func Supersedes(e, old api.Credential) bool {
	if e.Kind == api.CredentialKey && e.Revoked != old.Revoked {
		return e.Revoked
	}
	return e.Changed > old.Changed
}

// Outlived reports whether neither e nor a version that it has replaced is in force.
func Outlived(e api.Credential, now time.Time) bool {
	return Expired(e.Expires, now) && e.Keep <= now.Unix()
}

// Lost returns the revocations and lifts that l has and whole lacks. whole is a manager's
// complete list. What came from a peer counts only if it has a proof.
func (l *List) Lost(whole []api.Credential, now time.Time) (lost []api.Credential) {
	known := byIdentity(whole)
	for _, e := range l.Entries() {
		if e = dated(e); !NeedsProof(e) || e.Changed == 0 || Outlived(e, now) {
			continue
		}
		if theirs, ok := known[identityOf(e)]; !ok || Supersedes(e, theirs) {
			lost = append(lost, e)
		}
	}
	return lost
}

// Unproven counts the entries that need a proof of this key and have none.
func (l *List) Unproven(clusterKey ed25519.PublicKey) (n int) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for name, kind := range l.kinds {
		for _, values := range kind {
			for _, s := range values {
				if NeedsProof(api.Credential{Kind: name, Revoked: s.revoked}) && !NamesKey(s.proof, clusterKey) {
					n++
				}
			}
		}
	}
	return n
}

func identityOf(e api.Credential) [3]string { return [3]string{e.Kind, e.Field, e.Value} }

// byIdentity returns the last version of each entry.
func byIdentity(entries []api.Credential) map[[3]string]api.Credential {
	known := make(map[[3]string]api.Credential, len(entries))
	for _, e := range entries {
		known[identityOf(e)] = e
	}
	return known
}
