package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// BootstrapBundle authorizes a node to hand its group's revision to new nodes while no manager answers. It names
// the tokens of exactly that group that have no limit of uses, because peers cannot count uses. During a rotation,
// signer must be the key that issued the peer's certificate.
func (r *Registry) BootstrapBundle(ctx context.Context, signer *pki.Authority, peer Record, revision api.PlanRevision) (bootstrap.Signed, error) {
	tokens, err := state.ListJSON[storedToken](ctx, r.o.Store, PrefixTokens)
	if err != nil {
		return bootstrap.Signed{}, fmt.Errorf("list join tokens: %w", err)
	}
	now := time.Now().UTC()
	b := bootstrap.Bundle{Group: peer.Group, Peer: peer.ID, PeerKey: peer.PublicKey, Issued: now, Expires: now.Add(bootstrap.Life)}
	b.Revision, b.PrivateProxies = revision.RevisionRef, revision.PrivateProxies
	for _, t := range append(tokens, r.o.Tokens.allDeclared()...) {
		if t.BootstrapKey != nil && t.Group == peer.Group && t.UsesMax == 0 && (use{token: t}).expired(now) == nil {
			known := bootstrap.Token{ID: t.ID, Key: t.BootstrapKey, Expires: t.Expires}
			if t.Declared {
				known.Voucher = declared.Claim{Fingerprint: signer.Fingerprint(), Expires: b.Expires}.Voucher(t.proof)
			}
			b.Tokens = append(b.Tokens, known)
		}
	}
	return b.Sign(signer.Key())
}
