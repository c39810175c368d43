// Package bootstrap lets a new node start its group's configuration from a peer
// while no manager answers. A manager signs a Bundle for each peer in advance; the
// peer's Server hands the configuration to the join tokens named there, and Fetch
// verifies it on the new node. A peer grants nothing: identity, lease and seat come
// from a manager later. The decision record on peer bootstrap has the threat model.
package bootstrap

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Path is where a manager serves bundles to peers, and a peer its offer to new nodes.
const Path = "/v1/bootstrap"

// Life is how long a bundle is valid. It bounds both the outage that peers can
// bridge and the time for which a revocation can go unnoticed.
const Life = 24 * time.Hour

// Bundle authorizes one peer to hand one revision to the holders of some join
// tokens. It contains no secret.
type Bundle struct {
	Group binnacle.Group `json:"group"`
	// Revision is the group's current revision, never a canary. Its number is 0 if
	// there is none.
	Revision api.RevisionRef `json:"revision"`
	// PrivateProxies is that of api.PlanRevision.
	PrivateProxies bool `json:"private_proxies,omitempty"`

	Peer    binnacle.NodeID   `json:"peer"`
	PeerKey ed25519.PublicKey `json:"peer_key"`
	Tokens  []Token           `json:"tokens"`
	Issued  time.Time         `json:"issued"`
	Expires time.Time         `json:"expires"`
}

// Token is a join token as peers know it.
type Token struct {
	ID      string            `json:"id"`
	Key     ed25519.PublicKey `json:"key"` // of TokenKey
	Expires time.Time         `json:"expires,omitzero"`
	// Voucher binds a declared join secret to the key that signs the bundle.
	Voucher []byte `json:"voucher,omitempty"`
}

// TokenKey derives the key with which a new node proves a join token to peers.
// Neither the key nor a proof reveals the secret, which has 256 random bits.
func TokenKey(secret string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte("binnacle bootstrap key v1\n" + secret))
	return ed25519.NewKeyFromSeed(seed[:])
}

// token returns the unexpired token that has this public key.
func (b Bundle) token(key any, now time.Time) (Token, bool) {
	for _, t := range b.Tokens {
		if t.Key.Equal(key) && (t.Expires.IsZero() || now.Before(t.Expires)) {
			return t, true
		}
	}
	return Token{}, false
}

// Signed is a bundle as it is sent and stored.
type Signed struct {
	Bundle    []byte `json:"bundle"` // JSON
	Signature []byte `json:"signature"`
}

// signedText begins with the purpose, so that the signature can serve no other.
func signedText(bundle []byte) []byte {
	return append([]byte("binnacle bootstrap bundle v1\n"), bundle...)
}

// Sign signs b with the cluster key.
func (b Bundle) Sign(key ed25519.PrivateKey) (Signed, error) {
	raw, err := json.Marshal(b)
	if err != nil {
		return Signed{}, fmt.Errorf("encode a bootstrap bundle: %w", err)
	}
	return Signed{raw, ed25519.Sign(key, signedText(raw))}, nil
}

// open returns the bundle if the cluster key signed it for this peer and it has not
// expired.
func (s Signed) open(clusterKey ed25519.PublicKey, peerKey any, now time.Time) (Bundle, error) {
	if !ed25519.Verify(clusterKey, signedText(s.Bundle), s.Signature) {
		return Bundle{}, errors.New("the cluster key did not sign the bundle")
	}
	var b Bundle
	switch err := json.Unmarshal(s.Bundle, &b); {
	case err != nil:
		return Bundle{}, fmt.Errorf("decode the bundle: %w", err)
	case !b.PeerKey.Equal(peerKey):
		return Bundle{}, errors.New("the bundle was issued to another node")
	case !now.Before(b.Expires):
		return Bundle{}, fmt.Errorf("the bundle expired at %s, and only a manager can renew it", b.Expires.Format(time.RFC3339))
	}
	return b, nil
}

// offer is a peer's answer to a new node.
type offer struct {
	Signed
	Config []byte `json:"config"`
	// Credentials is the peer's copy of the group's credential list.
	Credentials []api.Credential `json:"credentials,omitempty"`
}
