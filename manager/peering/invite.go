package peering

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	prefixInvitations = "managers/invitations/"
	invitationLife    = time.Hour
	maxInvitationLife = 7 * 24 * time.Hour
)

// invitation is stored under its id. Its text has the form of a join token.
type invitation struct {
	Hash    []byte    `json:"hash"`
	Expires time.Time `json:"expires"`
	// Epoch keeps a restored backup from reviving an invitation that was used.
	Epoch uint64 `json:"epoch"`
	// Token is the id of the API token that made it, and with which it ends.
	Token string `json:"token,omitempty"`
	// Key is the fingerprint that it names. A holder of an old key could intercept it.
	Key string `json:"key,omitempty"`
}

type keyRequest struct {
	Invitation string `json:"invitation,omitempty"`
}

// clusterKey is what makes a manager one of the cluster, as PEM.
type clusterKey struct {
	Key  []byte `json:"key"`
	Cert []byte `json:"cert"`
	// Keyring replaces both from the first rotation on.
	Keyring []byte `json:"keyring,omitempty"`
}

// invitations lets new managers fetch the cluster key.
type invitations struct{ *roster }

// Invite implements Group.Invite.
func (i invitations) Invite(ctx context.Context, n api.NewInvitation, token string) (api.Invitation, error) {
	if n.ExpiresIn < 0 || n.ExpiresIn > maxInvitationLife.Seconds() {
		return api.Invitation{}, httpkit.Fail(http.StatusBadRequest, "expires_in is %v: want seconds, up to seven days", n.ExpiresIn)
	}
	if err := i.sweepInvitations(ctx); err != nil {
		return api.Invitation{}, err
	}
	secret := make([]byte, 32)
	rand.Read(secret) // never fails
	t := membership.JoinToken{ID: newID(), Secret: base64.RawURLEncoding.EncodeToString(secret), Fingerprint: i.o.Authority.Newest().Fingerprint()}
	hash := sha256.Sum256([]byte(t.Secret))
	expires := time.Now().UTC().Add(cmp.Or(time.Duration(n.ExpiresIn*float64(time.Second)), invitationLife))
	if token != "" {
		maker, err := access.HolderOf(ctx, i.store, token)
		if err != nil {
			return api.Invitation{}, err
		}
		if !maker.Expires.IsZero() && maker.Expires.Before(expires) {
			expires = maker.Expires
		}
	}
	err := state.CreateJSON(ctx, i.store, prefixInvitations+t.ID, invitation{hash[:], expires, i.store.Epoch(), token, t.Fingerprint})
	return api.Invitation{Token: t.String(), Expires: expires, Join: i.o.Addr}, err
}

// sweepInvitations deletes those that expired long ago.
func (i invitations) sweepInvitations(ctx context.Context) error {
	kvs, err := i.store.List(ctx, prefixInvitations)
	for _, kv := range kvs {
		var inv invitation
		if json.Unmarshal(kv.Value, &inv) != nil || time.Since(inv.Expires) > maxInvitationLife {
			err = errors.Join(err, i.store.Delete(ctx, kv.Key))
		}
	}
	return err
}

// handleKey gives the cluster key to a manager that has an invitation, or that has
// proved the shared secret in the handshake.
func (i invitations) handleKey(w http.ResponseWriter, r *http.Request) error {
	q, err := readRequest[keyRequest](w, r)
	if err == nil && r.TLS.ServerName != pki.SecretServerName {
		err = i.redeem(r.Context(), q.Invitation)
	} else if exposed := i.local.Load().SecretExposed; exposed != nil && exposed() {
		err = httpkit.Fail(http.StatusForbidden, "the secret of --join-secret-file is also in a file of --credentials-dir: replace both with different secrets")
	}
	i.local.Load().AuditKey(r, err)
	if err != nil {
		return err
	}
	if i.o.Authority.Rotated() {
		keyring, err := i.o.Authority.Keyring()
		if err != nil {
			return err
		}
		return httpkit.WriteJSON(w, clusterKey{Keyring: keyring})
	}
	key, err := pki.KeyPEM(i.o.Authority.Key())
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, clusterKey{Key: key, Cert: i.o.Authority.CAPEM()})
}

// redeem uses an invitation up.
func (i invitations) redeem(ctx context.Context, text string) error {
	refuse := func(why string) error {
		return httpkit.Fail(http.StatusForbidden, "the invitation %s: create another with `binnacle managers invite`", why)
	}
	t, err := membership.ParseJoinToken(text)
	if err != nil {
		return refuse("is incomplete")
	}
	key, hash := prefixInvitations+t.ID, sha256.Sum256([]byte(t.Secret))
	inv, version, err := state.GetJSON[invitation](ctx, i.store, key)
	switch {
	case err != nil && !errors.Is(err, state.ErrNotFound):
		return err
	case subtle.ConstantTimeCompare(hash[:], inv.Hash) != 1 || inv.Epoch != i.store.Epoch():
		return refuse("is unknown or was already used")
	case i.o.Authority.Rotated() && inv.Key != i.o.Authority.Newest().Fingerprint():
		return refuse("is from before a rotation of the cluster key")
	case time.Now().After(inv.Expires):
		return refuse("expired at " + inv.Expires.Format(time.RFC3339))
	}
	if isDeclared := i.local.Load().IsDeclared; inv.Token != "" && (isDeclared == nil || !isDeclared(inv.Token)) {
		if maker, err := access.HolderOf(ctx, i.store, inv.Token); err != nil {
			return err
		} else if maker.Role != access.Admin {
			return refuse("expired with the token that created it")
		}
	}
	err = i.store.Unfenced().Txn(ctx, []state.Cond{state.IfVersion(key, version)}, []state.Op{state.OpDelete(key)})
	if errors.Is(err, state.ErrConflict) {
		return refuse("was already used")
	}
	return err
}
