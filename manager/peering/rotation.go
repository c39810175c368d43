package peering

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// keyRotation holds the last rotation of the cluster key.
	keyRotation = "managers/rotation"
	// prefixExposed has a key for each join secret that a removed manager knew, by fingerprint.
	prefixExposed = "managers/exposed/"
)

// rotation is the record of a rotation. The leader writes it, and each manager changes its own
// keys to match (rotationfollow.go).
type rotation struct {
	Cluster binnacle.ClusterID `json:"cluster"`
	// Epoch is that of the state. A restored record may be behind the keys on disk, or ahead.
	Epoch uint64 `json:"epoch"`
	// New is the fingerprint of the new key. Ended is zero while the old one is valid too.
	New     string    `json:"new"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Keyrings holds the new keyring, encrypted for each member, by member.Recipient.
	Keyrings map[string][]byte `json:"keyrings,omitempty"`

	version int64
}

func (r rotation) open() bool { return r.New != "" && r.Ended.IsZero() }

// StartRotation implements Group.StartRotation.
func (k *rotator) StartRotation(ctx context.Context, force bool) error {
	k.reconfigure.Lock() // a manager that joins now would miss the key
	defer k.reconfigure.Unlock()
	r := k.lastRotation()
	if r.open() || k.o.Authority.Rotating() {
		return httpkit.Fail(http.StatusConflict, "a rotation is already open: `binnacle cluster-key` shows it, and `binnacle cluster-key end-old` completes it")
	}
	if err := k.checkSecret(ctx, force); err != nil {
		return err
	}
	keyring, fingerprint, err := k.o.Authority.NextKeyring()
	if err != nil {
		return err
	}
	r = rotation{New: fingerprint, Started: time.Now().UTC(), version: r.version}
	if r.Keyrings, err = k.sealForMembers(keyring, nil); err != nil {
		return err
	}
	return k.storeRotation(ctx, r)
}

// EndRotation implements Group.EndRotation.
func (k *rotator) EndRotation(ctx context.Context) error {
	k.reconfigure.Lock()
	defer k.reconfigure.Unlock()
	r := k.lastRotation()
	if !r.open() {
		return httpkit.Fail(http.StatusConflict, "no rotation is open: `binnacle cluster-key rotate` starts one")
	}
	all := k.view()
	for i, v := range all {
		all[i].answers = k.hasKey(v.ID, r.New)
	}
	if q := quorumOf(all); k.raft != nil && q.answering < q.needed() || !k.hasKey(k.id.ID, r.New) {
		return httpkit.Fail(http.StatusConflict, "only %d of %d voting managers have the new key, and the group needs its leader and a quorum: start the others first", q.answering, q.voters)
	}
	r.Ended = time.Now().UTC()
	return k.storeRotation(ctx, r)
}

// storeRotation replaces the record that r was read from, and applies it to this manager.
func (k *rotator) storeRotation(ctx context.Context, r rotation) error {
	r.Cluster, r.Epoch = k.o.Authority.Cluster(), k.store.Epoch()
	if _, err := state.UpdateJSON(ctx, k.store, keyRotation, r, r.version); err != nil {
		return fmt.Errorf("store the rotation of the cluster key: %w", err)
	}
	if err := k.loadRotation(ctx); err != nil {
		return err
	}
	return k.applyRotation()
}

// ClusterKey implements Group.ClusterKey.
func (k *rotator) ClusterKey() api.ClusterKey {
	r := k.lastRotation()
	signing, newest := k.o.Authority.Keys()
	key := api.ClusterKey{Fingerprint: newest.Fingerprint(), Started: r.Started, Ended: r.Ended}
	if signing.Fingerprint() != key.Fingerprint {
		key.Old = signing.Fingerprint()
	}
	key.Managers = api.KeyProgress{Moved: 1, NotMoved: []api.NotMoved{}}
	// The leader goes by the members' records, so this manager counts only once its own is written.
	if self, _ := k.member(k.id.ID); key.Old != "" && k.HasPeers() && self.ClusterKey != key.Fingerprint {
		key.Managers = api.KeyProgress{NotMoved: []api.NotMoved{{Name: k.Self().Name, Reason: api.NotMovedPending}}}
	}
	for _, p := range k.Peers() {
		reason := api.NotMovedPending
		switch h := k.heardOf(p.ID); {
		case !newest.Rotated() || k.hasKey(p.ID, key.Fingerprint):
			key.Managers.Moved++
			continue
		case key.Old == "":
			reason = api.NotMovedLeftBehind
		case !h.answers:
			reason = api.NotMovedAway
		}
		key.Managers.NotMoved = append(key.Managers.NotMoved, api.NotMoved{Name: p.Name, Reason: reason})
	}
	return key
}

// hasKey reports whether the manager id has stored the cluster key with this fingerprint.
func (k *rotator) hasKey(id, fingerprint string) bool {
	if id == k.id.ID {
		return k.o.Authority.Knows(fingerprint)
	}
	m, _ := k.member(id)
	return m.ClusterKey == fingerprint
}

// newKeyOnly refuses a caller that shows only the old key of a rotation. A leaked key must not
// become a member, because members are given the new one.
func (k *rotator) newKeyOnly(h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if k.o.Authority.Newest().VerifyPeerChain(r.TLS.PeerCertificates) != nil {
			return httpkit.Fail(http.StatusForbidden, "the cluster key is being rotated, and this manager has only the old one: %s", rejoinAdvice)
		}
		return h(w, r)
	}
}

const rejoinAdvice = "move its folders " + caFolder + " and " + stateFolder + " away, and start it with --join and a new invitation or the join secret"

// exposedKey returns the key of control state that marks this manager's join secret as known to a
// removed manager, or "" without a secret.
func (k *rotator) exposedKey() string {
	if k.secretTLS == nil {
		return ""
	}
	return prefixExposed + pki.KeyFingerprint(k.secretTLS.Certificates[0].PrivateKey.(ed25519.PrivateKey).Public().(ed25519.PublicKey))
}

// noteSecretExposed records that a manager leaves the group with the join secret.
func (k *rotator) noteSecretExposed(ctx context.Context) (err error) {
	if key := k.exposedKey(); key != "" {
		_, err = k.store.Put(ctx, key, []byte("{}"))
	}
	return err
}

// checkSecret refuses a rotation whose new key a removed manager could fetch with the join secret.
func (k *rotator) checkSecret(ctx context.Context, force bool) error {
	key := k.exposedKey()
	if key == "" {
		return nil
	}
	switch _, err := k.store.Get(ctx, key); {
	case errors.Is(err, state.ErrNotFound):
		return nil
	case err != nil:
		return err
	case force:
		return k.store.Delete(ctx, key)
	}
	return httpkit.Fail(http.StatusConflict, "a removed manager knows the secret of --join-secret-file, and could fetch the new key with it: "+
		"first replace that secret on all managers. If its copy is safe or destroyed, add --force")
}
