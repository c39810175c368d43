package manager

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/state/atomicfile"
)

// keyRotator carries a rotation of the cluster key to the parts of a manager. Package peering
// brings the keys to the managers, and plans bring them to the nodes.
type keyRotator struct {
	m        *Manager
	gossipID pki.Identity
	sso      *sso.Provider // may be nil

	mu sync.Mutex // serializes keysChanged
}

// KeyPlan implements rollout.ClusterKeys.
func (k *keyRotator) KeyPlan() api.KeyPlan {
	signing, newest := k.m.authority.Keys()
	if !newest.Rotated() {
		return api.KeyPlan{}
	}
	return api.KeyPlan{Signing: signing.Fingerprint(), Newest: newest.Fingerprint()}
}

// SigningKey implements rollout.ClusterKeys.
func (k *keyRotator) SigningKey(fingerprint string) ed25519.PrivateKey {
	signing, newest := k.m.authority.Keys()
	if newest.Fingerprint() == fingerprint {
		return newest.Key()
	}
	return signing.Key()
}

// Status implements operatorapi.ClusterKey.
func (k *keyRotator) Status() api.ClusterKey {
	s := k.m.group.ClusterKey()
	s.Nodes = k.m.registry.KeyProgress(time.Now())
	return s
}

// Rotated implements operatorapi.ClusterKey.
func (k *keyRotator) Rotated() bool { return k.m.authority.Rotated() }

// Rotate implements operatorapi.ClusterKey.
func (k *keyRotator) Rotate(ctx context.Context, actor string, force bool) error {
	if err := k.m.group.StartRotation(ctx, force); err != nil {
		return err
	}
	s := k.Status()
	k.m.record(ctx, api.Event{Kind: events.ClusterKeyAdded, Actor: actor,
		Message: fmt.Sprintf("the cluster key is being rotated from %.12s to %.12s; both are valid until the old one is ended", s.Old, s.Fingerprint)})
	return nil
}

// EndOld implements operatorapi.ClusterKey.
func (k *keyRotator) EndOld(ctx context.Context, actor string, force bool) error {
	m, s := k.m, k.awaitPending()
	if s.Old != "" && !s.AllMoved() && !force {
		return httpkit.Fail(http.StatusConflict, "these have not moved to the new key: %s. Start, upgrade or remove them. "+
			"With --force they are left behind, and must join again", namesNotMoved(s))
	}
	if err := m.registry.StoreMoves(ctx); err != nil {
		return err
	}
	if err := m.group.EndRotation(ctx); err != nil {
		return err
	}
	message := fmt.Sprintf("the old cluster key %.12s was ended, and only %.12s is valid", s.Old, s.Fingerprint)
	if !s.AllMoved() {
		message += "; left behind: " + namesNotMoved(s)
	}
	m.record(ctx, api.Event{Kind: events.ClusterKeyEnded, Actor: actor, Message: message})
	return m.keys.Rotate(ctx) // old backups hold the gossip key too
}

// awaitPending returns the status, after a short wait for those that are about to move. The leader
// may hear of a move later than the manager that the operator has asked.
func (k *keyRotator) awaitPending() api.ClusterKey {
	pending := func(n api.NotMoved) bool { return n.Reason == api.NotMovedPending }
	for end := time.Now().Add(2 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		s := k.Status()
		if !slices.ContainsFunc(slices.Concat(s.Managers.NotMoved, s.Nodes.NotMoved), pending) || time.Now().After(end) {
			return s
		}
	}
}

// namesNotMoved names the first managers and nodes that lack the newest key.
func namesNotMoved(s api.ClusterKey) string {
	const most = 20
	var names []string
	for _, m := range s.Managers.NotMoved {
		names = append(names, fmt.Sprintf("manager %s (%s)", m.Name, strings.ReplaceAll(m.Reason, "_", " ")))
	}
	for i, n := range s.Nodes.NotMoved {
		if i == most {
			names = append(names, fmt.Sprintf("%d more nodes", len(s.Nodes.NotMoved)-most))
			break
		}
		names = append(names, fmt.Sprintf("node %s (%s)", n.Name, strings.ReplaceAll(n.Reason, "_", " ")))
	}
	return strings.Join(names, ", ")
}

// keysChanged updates the parts that keep something of the cluster key.
func (k *keyRotator) keysChanged() {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := k.m
	signing, newest := m.authority.Keys()
	if !newest.Rotated() {
		return
	}
	m.tokens.SetFingerprint(newest.Fingerprint())
	m.rollout.GossipChanged()
	err := k.updateJoinToken(signing.Fingerprint())
	if m.gossip != nil {
		cert := signing.MembershipCert(k.gossipID.ID, k.gossipID.Key.Public().(ed25519.PublicKey))
		err = errors.Join(err, m.gossip.SetClusterKeys(cert, signing.PublicKey(), newest.PublicKey()))
	}
	if k.sso != nil {
		err = errors.Join(err, k.sso.SetSealKey(signing.Key().Seed()))
	}
	if err != nil {
		m.log.Error("a change of the cluster key was not applied everywhere; restart this manager", "err", err)
	}
}

// updateJoinToken keeps the join token of the first start usable. It changes only when the old key
// ends, because nodes that cannot rotate may read the file until then.
func (k *keyRotator) updateJoinToken(fingerprint string) error {
	path := filepath.Join(k.m.opts.tokensDir(), "join.token")
	b, _ := os.ReadFile(path) // it may have been deleted
	token, err := membership.ParseJoinToken(string(b))
	if err != nil || token.Fingerprint == fingerprint || !k.m.authority.Knows(token.Fingerprint) {
		return nil
	}
	token.Fingerprint = fingerprint
	if err := atomicfile.Write(path, []byte(token.String()+"\n"), 0o600); err != nil {
		return err
	}
	return k.m.opts.shareTokens()
}

// run does the slow work of rotations until ctx ends.
func (k *keyRotator) run(ctx context.Context) error {
	m := k.m
	backedUp, announced, failing := k.KeyPlan(), api.KeyPlan{}, false
	var backupFailed time.Time
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		var err error
		keys := k.KeyPlan()
		// Nodes that have moved refuse a restore of an earlier backup.
		if keys != backedUp && m.opts.BackupEvery > 0 && time.Since(backupFailed) >= time.Minute {
			if _, err := m.backups.Now(ctx); err == nil {
				backedUp = keys
			} else if ctx.Err() == nil {
				backupFailed = time.Now()
				m.log.Error("the backup after a change of the cluster key failed; retrying in a minute", "err", err)
			}
		}
		if keys.Newest != "" && m.store.Leads() {
			err = m.registry.StoreMoves(ctx)
			if announced != keys && err == nil {
				m.rollout.GossipChanged() // the previous leader may have stopped halfway
				if err = m.credentials.SignKeys(ctx); err == nil {
					announced = keys
				}
			}
		}
		if err != nil && !failing && ctx.Err() == nil {
			m.log.Warn("a step of the rotation of the cluster key failed", "err", err)
		}
		failing = err != nil
	}
}
