package agent

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// A node moves to a new cluster key by one renewal. From then on it accepts only managers that have
// that key. Until the old key is ended, managers still sign with it and gossip still uses it.

const (
	// moveRetry is the time between attempts to move.
	moveRetry = 5 * time.Second
	// maxFormerKeys bounds the ended cluster keys that a node remembers.
	maxFormerKeys = 16
)

const leftBehindAdvice = "the managers have another cluster key, so this node has probably missed a rotation. " +
	"It keeps serving, and enrolls again by itself once its token file holds a new join token or a join secret. " +
	"If the managers were restored with an ended key, restore them with the newest one instead"

// knowsKey reports whether fingerprint names a present or former key of the node's cluster.
func (id *identity) knowsKey(fingerprint string) bool {
	first, _ := pki.ClusterOf(fingerprint)
	return first == id.Cluster || slices.ContainsFunc(id.allKeys(), func(k ed25519.PublicKey) bool { return pki.KeyFingerprint(k) == fingerprint })
}

// allKeys returns the node's cluster key, and then the former ones.
func (id *identity) allKeys() []ed25519.PublicKey {
	return append([]ed25519.PublicKey{id.clusterKey}, id.FormerKeys...)
}

// signers returns the cluster keys whose signatures count under a plan, which may be nil.
func (id *identity) signers(p *api.Plan) []ed25519.PublicKey {
	if id.inRotation(p) {
		return id.allKeys()[:2]
	}
	return id.allKeys()[:1]
}

// inRotation reports whether the node has moved, and has not yet heard that the old key has ended.
func (id *identity) inRotation(p *api.Plan) bool {
	return id.oldMembership != nil && (p == nil || p.ClusterKey.Signing != id.fingerprint)
}

// gossipCert returns the membership certificate that all other nodes can verify.
func (id *identity) gossipCert(p *api.Plan) []byte {
	if id.inRotation(p) {
		return id.oldMembership
	}
	return id.membership
}

// verifyWithAny returns nil if verify accepts one of the keys, and otherwise its error for the first.
func verifyWithAny(keys []ed25519.PublicKey, verify func(ed25519.PublicKey) error) (first error) {
	for i, key := range keys {
		if err := verify(key); err == nil {
			return nil
		} else if i == 0 {
			first = err
		}
	}
	return first
}

// withOldKeys completes s, whose CA is new, by the old key of a rotation and the keys that the
// node had before. before may be nil.
func withOldKeys(s savedIdentity, old api.OldKey, before *identity) (savedIdentity, error) {
	current, _, err := pki.CAPublicKey([]byte(s.CA))
	if err != nil {
		return s, err
	}
	var keys []ed25519.PublicKey
	if old.CA != "" {
		key, _, err := pki.CAPublicKey([]byte(old.CA))
		if err != nil {
			return s, fmt.Errorf("old key: %w", err)
		}
		keys = append(keys, key)
	}
	if before != nil && before.Cluster == s.Cluster {
		if containsKey(before.FormerKeys, current) {
			return s, errors.New("it is signed by a former cluster key; upgrade all managers")
		}
		keys = append(keys, before.allKeys()...)
	}
	s.FormerKeys, s.OldMembershipCert = nil, old.MembershipCert
	for _, key := range keys {
		if !key.Equal(current) && len(s.FormerKeys) < maxFormerKeys && !containsKey(s.FormerKeys, key) {
			s.FormerKeys = append(s.FormerKeys, key)
		}
	}
	return s, nil
}

func containsKey(keys []ed25519.PublicKey, key ed25519.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k ed25519.PublicKey) bool { return k.Equal(key) })
}

// parseOldKeys checks what withOldKeys has stored.
func (id *identity) parseOldKeys() (err error) {
	if slices.ContainsFunc(id.FormerKeys, func(k ed25519.PublicKey) bool { return len(k) != ed25519.PublicKeySize }) {
		return errors.New("a former cluster key has the wrong length")
	}
	if id.OldMembershipCert != "" && len(id.FormerKeys) > 0 {
		if id.oldMembership, err = base64.StdEncoding.DecodeString(id.OldMembershipCert); err != nil {
			return fmt.Errorf("old membership certificate: %w", err)
		}
	}
	return nil
}

// keyToTrust returns the fingerprint by which to verify a manager for an enrollment. A token that
// names a former key must not lead the node back to it.
func (a *Agent) keyToTrust(ofToken string) string {
	if id := a.lastIdentity.Load(); id != nil && id.knowsKey(ofToken) {
		return id.fingerprint
	}
	return ofToken
}

// mustMove reports whether the plan names a cluster key that is new to the node.
func (p *poller) mustMove() bool {
	plan := p.a.plan.Load()
	return plan != nil && plan.ClusterKey.Newest != "" && !p.id.knowsKey(plan.ClusterKey.Newest)
}

func (p *poller) moveDue() bool { return p.mustMove() && time.Since(p.triedRenewal) >= moveRetry }

// missedRotation reports whether a poll failed because the node's cluster key was ended.
func missedRotation(err error) bool {
	return errors.Is(err, pki.ErrOtherKey) || api.RefusedWith(err) == http.StatusGone
}

// enrollAgain tries the node's token or secret. The node keeps its identity and lease meanwhile,
// because anyone can claim to have another key.
func (p *poller) enrollAgain(ctx context.Context) error {
	id, resp, err := p.a.enrollOnce(ctx, p.id.key)
	if err != nil {
		return err
	}
	p.a.log.Info("enrolled again after a rotation of the cluster key", "node", id.NodeID, "key", id.fingerprint)
	if id.NodeID != p.id.NodeID {
		p.a.gossip.end(false, false)
	}
	p.id = id
	p.a.becomeMember(id, &resp)
	return nil
}
