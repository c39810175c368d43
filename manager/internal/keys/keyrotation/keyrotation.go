// Package keyrotation carries a rotation of the cluster key to the parts of a manager. Package
// peering brings the keys to the managers, and plans bring them to the nodes.
package keyrotation

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/rollout"
)

// Rotator rotates the key of one manager. Plans need it before most parts exist, so KeyPlan and
// SigningKey use only Authority. All fields must be set before another method is called.
type Rotator struct {
	Authority *pki.Authority
	GossipID  pki.Identity // with which this manager gossips
	Parts

	mu sync.Mutex // serializes KeysChanged
}

// Parts are those of a manager that keep something of the cluster key.
type Parts struct {
	Group       *peering.Group
	Store       *state.Store
	Registry    *membership.Registry
	Tokens      *membership.Tokens
	GossipKeys  *membership.GossipKeys
	Rollout     *rollout.Service
	Credentials *credentiallists.Lists
	// Gossip, SSO and Backups are nil if they are off.
	Gossip  *gossip.Gossip
	SSO     *sso.Provider
	Backups *backup.Regular
	// JoinTokenFile holds the join token of the first start. TokenWritten is called after it changes.
	JoinTokenFile string
	TokenWritten  func() error

	Record func(context.Context, api.Event)
	Log    *slog.Logger
}

// KeyPlan implements rollout.ClusterKeys.
func (k *Rotator) KeyPlan() api.KeyPlan {
	signing, newest := k.Authority.Keys()
	if !newest.Rotated() {
		return api.KeyPlan{}
	}
	return api.KeyPlan{Signing: signing.Fingerprint(), Newest: newest.Fingerprint()}
}

// SigningKey implements rollout.ClusterKeys.
func (k *Rotator) SigningKey(fingerprint string) ed25519.PrivateKey {
	signing, newest := k.Authority.Keys()
	if newest.Fingerprint() == fingerprint {
		return newest.Key()
	}
	return signing.Key()
}

// Status implements operatorapi.ClusterKey.
func (k *Rotator) Status() api.ClusterKey {
	s := k.Group.ClusterKey()
	s.Nodes = k.Registry.KeyProgress(time.Now())
	return s
}

// Rotated implements operatorapi.ClusterKey.
func (k *Rotator) Rotated() bool { return k.Authority.Rotated() }

// Rotate implements operatorapi.ClusterKey.
func (k *Rotator) Rotate(ctx context.Context, actor string, force bool) error {
	if err := k.Group.StartRotation(ctx, force); err != nil {
		return err
	}
	s := k.Status()
	k.Record(ctx, api.Event{Kind: events.ClusterKeyAdded, Actor: actor,
		Message: fmt.Sprintf("the cluster key is being rotated from %.12s to %.12s; both are valid until the old one is ended", s.Old, s.Fingerprint)})
	return nil
}

// EndOld implements operatorapi.ClusterKey.
func (k *Rotator) EndOld(ctx context.Context, actor string, force bool) error {
	s := k.awaitPending()
	if s.Old != "" && !s.AllMoved() && !force {
		return httpkit.Fail(http.StatusConflict, "these have not moved to the new key: %s. Start, upgrade or remove them. "+
			"With --force they are left behind, and must join again", namesNotMoved(s))
	}
	if err := k.storeMoves(ctx); err != nil {
		return err
	}
	if err := k.Group.EndRotation(ctx); err != nil {
		return err
	}
	message := fmt.Sprintf("the old cluster key %.12s was ended, and only %.12s is valid", s.Old, s.Fingerprint)
	if !s.AllMoved() {
		message += "; left behind: " + namesNotMoved(s)
	}
	k.Record(ctx, api.Event{Kind: events.ClusterKeyEnded, Actor: actor, Message: message})
	return k.GossipKeys.Rotate(ctx) // old backups hold the gossip key too
}

// storeMoves writes the nodes' moves. After a conflict with Run or with a node's renewal, it lets
// the registry hear of that write, and writes what is left.
func (k *Rotator) storeMoves(ctx context.Context) error {
	for end := time.Now().Add(5 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		if err := k.Registry.StoreMoves(ctx); !errors.Is(err, state.ErrConflict) || time.Now().After(end) {
			return err
		}
	}
}

// awaitPending returns the status, after a short wait for those that are about to move. The leader
// may hear of a move later than the manager that the operator has asked.
func (k *Rotator) awaitPending() api.ClusterKey {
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

// KeysChanged updates the parts that keep something of the cluster key.
func (k *Rotator) KeysChanged() {
	k.mu.Lock()
	defer k.mu.Unlock()
	signing, newest := k.Authority.Keys()
	if !newest.Rotated() {
		return
	}
	k.Tokens.SetFingerprint(newest.Fingerprint())
	k.Rollout.GossipChanged()
	err := k.updateJoinToken(signing.Fingerprint())
	if k.Gossip != nil {
		cert := signing.MembershipCert(k.GossipID.ID, k.GossipID.Key.Public().(ed25519.PublicKey))
		err = errors.Join(err, k.Gossip.SetClusterKeys(cert, signing.PublicKey(), newest.PublicKey()))
	}
	if k.SSO != nil {
		err = errors.Join(err, k.SSO.SetSealKey(signing.Key().Seed()))
	}
	if err != nil {
		k.Log.Error("a change of the cluster key was not applied everywhere; restart this manager", "err", err)
	}
}

// updateJoinToken keeps the join token of the first start usable. It changes only when the old key
// ends, because nodes that cannot rotate may read the file until then.
func (k *Rotator) updateJoinToken(fingerprint string) error {
	b, _ := os.ReadFile(k.JoinTokenFile) // it may have been deleted
	token, err := membership.ParseJoinToken(string(b))
	if err != nil || token.Fingerprint == fingerprint || !k.Authority.Knows(token.Fingerprint) {
		return nil
	}
	token.Fingerprint = fingerprint
	if err := atomicfile.Write(k.JoinTokenFile, []byte(token.String()+"\n"), 0o600); err != nil {
		return err
	}
	return k.TokenWritten()
}

// Run does the slow work of rotations until ctx ends.
func (k *Rotator) Run(ctx context.Context) error {
	backedUp, announced, failing := k.KeyPlan(), api.KeyPlan{}, false
	var backupFailed time.Time
	for sleep.ToTick(ctx, time.Second) == nil {
		var err error
		keys := k.KeyPlan()
		// Nodes that have moved refuse a restore of an earlier backup.
		if keys != backedUp && k.Backups != nil && time.Since(backupFailed) >= time.Minute {
			if _, err := k.Backups.Now(ctx); err == nil {
				backedUp = keys
			} else if ctx.Err() == nil {
				backupFailed = time.Now()
				k.Log.Error("the backup after a change of the cluster key failed; retrying in a minute", "err", err)
			}
		}
		if keys.Newest != "" && k.Store.Leads() {
			err = k.Registry.StoreMoves(ctx)
			if announced != keys && err == nil {
				k.Rollout.GossipChanged() // the previous leader may have stopped halfway
				if err = k.Credentials.SignKeys(ctx); err == nil {
					announced = keys
				}
			}
		}
		if err != nil && !failing && ctx.Err() == nil {
			k.Log.Warn("a step of the rotation of the cluster key failed", "err", err)
		}
		failing = err != nil
	}
	return nil
}
