package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state"
)

// readmission lets a short-lived node that was forgotten while it was lost enroll again
// with its old token. It outlasts that enrollment, whose response may get lost.
type readmission struct {
	KeyFP     string         `json:"key_fp"`
	Token     string         `json:"token"`
	Group     binnacle.Group `json:"group"`
	Forgotten time.Time      `json:"forgotten"`
}

// checkToken is Tokens.check, except that an expired token is good for a key with a
// readmission. It also returns that readmission, or nil.
func (e *enroller) checkToken(ctx context.Context, q api.EnrollRequest, keyFP string, now time.Time) (use, *readmission, error) {
	u, refusal := e.tokens.check(ctx, q.TokenID, q.Secret, now)
	if !u.token.ShortLived { // also if the secret is wrong
		return u, nil, refusal
	}
	back, _, err := state.GetJSON[readmission](ctx, e.store, prefixReadmissions+keyFP)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return use{}, nil, fmt.Errorf("read readmission: %w", err)
	}
	if back.Token != u.token.ID || q.Group != "" && q.Group != back.Group {
		return u, nil, refusal
	}
	return u, &back, nil
}

// ReadmittedAt returns when a node that was cut off and forgotten got its present ID. For
// other nodes it returns the zero time.
func (r *Registry) ReadmittedAt(id binnacle.NodeID) time.Time {
	if rec, _ := r.Record(id); rec.Readmitted {
		return rec.Enrolled
	}
	return time.Time{}
}

// ExpireReadmissions ends the right to return of the short-lived nodes that were
// forgotten before the given time. They then need a valid token, like a new node.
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
