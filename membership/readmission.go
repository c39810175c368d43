package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// readmission marks the key of a node that was forgotten while it may have been running, or
// by a person. It outlasts the next enrollment, whose response may get lost.
type readmission struct {
	KeyFP string `json:"key_fp"`
	// Token is set for a short-lived node that was lost. It may enroll with that token again.
	Token     string         `json:"token"`
	Group     binnacle.Group `json:"group"`
	Forgotten time.Time      `json:"forgotten"`
	// Dismissed is the node's ID if a person forgot it, and Left says that it had left by then.
	Dismissed binnacle.NodeID `json:"dismissed,omitempty"`
	Left      bool            `json:"left,omitempty"`
}

// allows reports whether the node may enroll with a token that has expired or is used up.
// r may be nil.
func (r *readmission) allows(q api.EnrollRequest, u use) bool {
	return r != nil && u.token.ShortLived && r.Token == u.token.ID && (q.Group == "" || q.Group == r.Group)
}

// checkToken is Tokens.check, except that a readmission may allow an expired token. It also
// returns the key's readmission, or nil.
func (e *enroller) checkToken(ctx context.Context, q api.EnrollRequest, keyFP string, now time.Time) (use, *readmission, error) {
	u, refusal := e.tokens.check(ctx, q.TokenID, q.Secret, now)
	if refusal != nil && !u.token.ShortLived { // also if the secret is wrong
		return u, nil, refusal
	}
	back, _, err := state.GetJSON[readmission](ctx, e.store, prefixReadmissions+keyFP)
	switch {
	case errors.Is(err, state.ErrNotFound):
		return u, nil, refusal
	case err != nil:
		return use{}, nil, fmt.Errorf("read readmission: %w", err)
	case back.allows(q, u):
		return u, &back, nil
	}
	return u, &back, refusal
}

// ReadmittedAt returns when a node that was forgotten while it ran got its present ID. For
// other nodes it returns the zero time.
func (r *Registry) ReadmittedAt(id binnacle.NodeID) time.Time {
	if rec, _ := r.Record(id); rec.Readmitted {
		return rec.Enrolled
	}
	return time.Time{}
}

// ExpireReadmissions drops the readmissions of the nodes that were forgotten before the
// given time. They then count as new nodes, and need a valid token.
func (r *Registry) ExpireReadmissions(ctx context.Context, before time.Time) error {
	all, err := state.ListJSON[readmission](ctx, r.o.Store, prefixReadmissions)
	if err != nil {
		return fmt.Errorf("list readmissions: %w", err)
	}
	for _, back := range all {
		if back.Forgotten.Before(before) {
			if err := r.o.Store.Delete(ctx, prefixReadmissions+back.KeyFP); err != nil {
				return fmt.Errorf("delete readmission: %w", err)
			}
		}
	}
	return nil
}
