package rollout

import (
	"crypto/ed25519"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// planSigner signs plans once the cluster key has been rotated. The stored signatures of revisions
// and previews may then be by a key that has ended. store.mu guards it.
type planSigner struct {
	keys    ClusterKeys // may be nil
	cluster binnacle.ClusterID

	key        ed25519.PrivateKey
	signatures map[signedRevision]string // by key; spares a signature for each node of a group
}

type signedRevision struct {
	group binnacle.Group
	ref   api.RevisionRef
}

// maxSignatures bounds the cache, which is emptied when it is full.
const maxSignatures = 1024

// signLocked replaces the signatures in p by those of the key that p names.
func (s *planSigner) signLocked(p *api.Plan, g binnacle.Group) {
	if s.keys == nil || p.ClusterKey.Signing == "" {
		return
	}
	if key := s.keys.SigningKey(p.ClusterKey.Signing); !key.Equal(s.key) || len(s.signatures) >= maxSignatures {
		s.key, s.signatures = key, map[signedRevision]string{}
	}
	if r := p.Revision; r != nil {
		what := signedRevision{g, r.RevisionRef}
		if s.signatures[what] == "" {
			s.signatures[what] = api.SignRevision(s.key, s.cluster, g, r.RevisionRef)
		}
		r.Signature = s.signatures[what]
	}
	if p.Preview != nil {
		p.Preview = new(*p.Preview)
		p.Preview.Sign(s.key, s.cluster, g)
	}
}
