package peering

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
)

// settleFor is how long managers still accept each other by the old key after all have the new
// one. Requests on connections from before can finish meanwhile.
const settleFor = 5 * time.Second

// rotator is this manager's part in rotations.
type rotator struct {
	*roster

	mu         sync.Mutex // guards what follows, and serializes changes of the keys
	last       rotation
	applied    [2]string // the fingerprints of the signing and the newest key, as last announced
	marked     bool      // etcd.MarkKeyEnded has succeeded
	allMovedAt time.Time // since when all members have the newest key
}

func (k *rotator) lastRotation() rotation {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last
}

func (k *rotator) loadRotation(ctx context.Context) error {
	r, version, err := state.GetJSON[rotation](ctx, k.store, keyRotation)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the rotation of the cluster key: %w", err)
	}
	if r.Cluster != k.o.Authority.Cluster() { // the state was restored into a new cluster
		r = rotation{}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	r.version = version
	if version > k.last.version {
		k.last = r
	}
	return nil
}

// openRotation catches up with what happened to the cluster key while this manager was stopped.
func (k *rotator) openRotation(ctx context.Context) error {
	if err := k.followRotation(ctx, nil); err != nil {
		return err
	}
	if r := k.lastRotation(); !r.Ended.IsZero() && r.Epoch == k.store.Epoch() && !k.o.Authority.Knows(r.New) {
		return fmt.Errorf("%s holds a cluster key that a key rotation retired at %s: copy that folder from a later backup or from another manager",
			filepath.Join(k.o.DataDir, caFolder), r.Ended.Format(time.RFC3339))
	}
	if k.o.Authority.Rotating() && k.allMoved() {
		k.peers.requireNewest()
	}
	return nil
}

func (k *rotator) followRotation(ctx context.Context, _ []state.Change) error {
	err := k.loadRotation(ctx)
	if err == nil {
		_ = k.applyRotation() // tendRotation repeats it and reports the error
	}
	return err
}

// applyRotation changes this manager's keys to match the record. Keys never change backward.
func (k *rotator) applyRotation() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	a, r := k.o.Authority, k.last
	if r.New != "" && !a.Knows(r.New) {
		keyring, err := k.unseal(r)
		if keyring != nil {
			err = a.Adopt(keyring, r.New)
		}
		if err != nil {
			return fmt.Errorf("install the new cluster key: %w", err)
		}
	}
	if !r.Ended.IsZero() && a.Rotating() && a.Newest().Fingerprint() == r.New {
		if err := a.EndOld(); err != nil {
			return fmt.Errorf("end the old cluster key: %w", err)
		}
	}
	err := k.announceKeysLocked()
	if signing, _ := a.Keys(); err == nil && signing.Rotated() && !k.marked {
		err = etcd.MarkKeyEnded(filepath.Join(k.o.DataDir, stateFolder))
		k.marked = err == nil
	}
	return err
}

// announceKeysLocked passes a change of the keys on to the connections and the rest of the manager.
func (k *rotator) announceKeysLocked() error {
	now := k.fingerprints()
	if now == k.applied {
		return nil
	}
	k.peers.closeUntrusted()
	cert, err := openCertificate(k.o.DataDir, k.o.Authority, k.id.ID)
	if err != nil {
		return err
	}
	k.peers.cert.Store(&cert)
	k.peers.renewPool()
	k.applied, k.allMovedAt = now, time.Time{}
	k.log.Info("the cluster keys changed", "signing", now[0], "newest", now[1])
	if local := k.local.Load(); local != nil && local.KeysChanged != nil {
		local.KeysChanged()
	}
	return nil
}

func (k *rotator) fingerprints() [2]string {
	signing, newest := k.o.Authority.Keys()
	return [2]string{signing.Fingerprint(), newest.Fingerprint()}
}

func (k *rotator) allMoved() bool {
	newest := k.o.Authority.Newest().Fingerprint()
	return !slices.ContainsFunc(k.Peers(), func(p Peer) bool { return !k.hasKey(p.ID, newest) })
}

// tendRotation runs every second. Outside a rotation it reads only memory.
func (k *rotator) tendRotation(ctx context.Context) error {
	if err := k.applyRotation(); err != nil {
		return err
	}
	if k.o.Authority.Rotating() && k.settled() {
		k.peers.requireNewest()
	}
	if !k.store.Leads() {
		return nil
	}
	k.reconfigure.Lock()
	defer k.reconfigure.Unlock()
	r, changed, err := k.mendRotation(k.lastRotation())
	if err != nil || !changed {
		return err
	}
	return k.storeRotation(ctx, r)
}

// settled reports whether all members have had the newest key for settleFor.
func (k *rotator) settled() bool {
	all := k.allMoved()
	k.mu.Lock()
	defer k.mu.Unlock()
	if !all || k.allMovedAt.IsZero() {
		k.allMovedAt = time.Now()
	}
	return time.Since(k.allMovedAt) >= settleFor
}

// mendRotation returns the record as the leader wants it. After a restore it must describe the keys
// on disk, and an open rotation needs a keyring for members that were upgraded since its start.
func (k *rotator) mendRotation(r rotation) (_ rotation, changed bool, err error) {
	a := k.o.Authority
	restored := r.Epoch != k.store.Epoch()
	if r.New == "" && !a.Rotated() || !restored && !a.Knows(r.New) {
		return r, false, nil
	}
	if newest := a.Newest().Fingerprint(); r.New != newest {
		r, changed = rotation{New: newest, version: r.version}, true
	}
	if !a.Rotating() {
		if r.open() {
			r.Ended, changed = time.Now().UTC(), true
		}
		return r, changed || restored, nil
	}
	keyring, err := a.Keyring()
	if err != nil {
		return r, false, err
	}
	had := len(r.Keyrings)
	r.Keyrings, err = k.sealForMembers(keyring, r.Keyrings)
	return r, changed || restored || len(r.Keyrings) != had, err
}
