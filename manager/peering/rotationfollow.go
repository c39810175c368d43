package peering

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/state"
	"github.com/binnacle-project/binnacle/state/etcd"
)

// settleFor is how long managers still accept each other by the old key after all have the new
// one. Requests on connections from before can finish meanwhile.
const settleFor = 5 * time.Second

// keyState is this manager's part in rotations.
type keyState struct {
	mu       sync.Mutex // guards what follows, and serializes changes of the keys
	last     rotation
	applied  [2]string // the fingerprints of the signing and the newest key, as last announced
	marked   bool      // etcd.MarkKeyEnded has succeeded
	allMoved time.Time // since when all members have the newest key
}

func (g *Group) lastRotation() rotation {
	g.keys.mu.Lock()
	defer g.keys.mu.Unlock()
	return g.keys.last
}

func (g *Group) loadRotation(ctx context.Context) error {
	r, version, err := state.GetJSON[rotation](ctx, g.store, keyRotation)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the rotation of the cluster key: %w", err)
	}
	if r.Cluster != g.o.Authority.Cluster() { // the state was restored into a new cluster
		r = rotation{}
	}
	g.keys.mu.Lock()
	defer g.keys.mu.Unlock()
	if r.version = version; version > g.keys.last.version {
		g.keys.last = r
	}
	return nil
}

// openRotation catches up with what happened to the cluster key while this manager was stopped.
func (g *Group) openRotation(ctx context.Context) error {
	if err := g.followRotation(ctx, nil); err != nil {
		return err
	}
	if r := g.lastRotation(); !r.Ended.IsZero() && r.Epoch == g.store.Epoch() && !g.o.Authority.Knows(r.New) {
		return fmt.Errorf("%s holds a cluster key that a key rotation retired at %s: copy that folder from a later backup or from another manager",
			filepath.Join(g.o.DataDir, caFolder), r.Ended.Format(time.RFC3339))
	}
	if g.o.Authority.Rotating() && g.allMoved() {
		g.peers.requireNewest()
	}
	return nil
}

func (g *Group) followRotation(ctx context.Context, _ []state.Change) error {
	err := g.loadRotation(ctx)
	if err == nil {
		_ = g.applyRotation() // tendRotation repeats it and reports the error
	}
	return err
}

// applyRotation changes this manager's keys to match the record. Keys never change backward.
func (g *Group) applyRotation() error {
	g.keys.mu.Lock()
	defer g.keys.mu.Unlock()
	a, r := g.o.Authority, g.keys.last
	if r.New != "" && !a.Knows(r.New) {
		keyring, err := g.unseal(r)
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
	err := g.announceKeysLocked()
	if signing, _ := a.Keys(); err == nil && signing.Rotated() && !g.keys.marked {
		err = etcd.MarkKeyEnded(filepath.Join(g.o.DataDir, stateFolder))
		g.keys.marked = err == nil
	}
	return err
}

// announceKeysLocked passes a change of the keys on to the connections and the rest of the manager.
func (g *Group) announceKeysLocked() error {
	now := g.fingerprints()
	if now == g.keys.applied {
		return nil
	}
	g.peers.closeUntrusted()
	cert, err := openCertificate(g.o.DataDir, g.o.Authority, g.id.ID)
	if err != nil {
		return err
	}
	g.peers.cert.Store(&cert)
	g.peers.renewPool()
	g.keys.applied, g.keys.allMoved = now, time.Time{}
	g.log.Info("the cluster keys changed", "signing", now[0], "newest", now[1])
	if local := g.local.Load(); local != nil && local.KeysChanged != nil {
		local.KeysChanged()
	}
	return nil
}

func (g *Group) fingerprints() [2]string {
	signing, newest := g.o.Authority.Keys()
	return [2]string{signing.Fingerprint(), newest.Fingerprint()}
}

func (g *Group) allMoved() bool {
	newest := g.o.Authority.Newest().Fingerprint()
	return !slices.ContainsFunc(g.Peers(), func(p Peer) bool { return !g.hasKey(p.ID, newest) })
}

// tendRotation runs every second. Outside a rotation it reads only memory.
func (g *Group) tendRotation(ctx context.Context) error {
	if err := g.applyRotation(); err != nil {
		return err
	}
	if g.o.Authority.Rotating() && g.settled() {
		g.peers.requireNewest()
	}
	if !g.store.Leads() {
		return nil
	}
	g.reconfigure.Lock()
	defer g.reconfigure.Unlock()
	r, changed, err := g.mendRotation(g.lastRotation())
	if err != nil || !changed {
		return err
	}
	return g.storeRotation(ctx, r)
}

// settled reports whether all members have had the newest key for settleFor.
func (g *Group) settled() bool {
	all := g.allMoved()
	g.keys.mu.Lock()
	defer g.keys.mu.Unlock()
	if !all || g.keys.allMoved.IsZero() {
		g.keys.allMoved = time.Now()
	}
	return time.Since(g.keys.allMoved) >= settleFor
}

// mendRotation returns the record as the leader wants it. After a restore it must describe the keys
// on disk, and an open rotation needs a keyring for members that were upgraded since its start.
func (g *Group) mendRotation(r rotation) (_ rotation, changed bool, err error) {
	a := g.o.Authority
	restored := r.Epoch != g.store.Epoch()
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
	r.Keyrings, err = g.sealForMembers(keyring, r.Keyrings)
	return r, changed || restored || len(r.Keyrings) != had, err
}
