package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// Ghosts returns, in order, the nodes that have been in the state left or down for at
// least the given time. The caller owns the slice. An after of zero or less means that
// there are none.
func (r *Registry) Ghosts(now time.Time, after time.Duration) []binnacle.NodeID {
	if after <= 0 {
		return nil
	}
	var out []binnacle.NodeID
	for _, n := range r.list(now, func(n api.Node, _ Verdict) bool { return isGhost(n, now, after) }) {
		out = append(out, n.ID)
	}
	return out
}

// isGhost reports whether a node has been gone for the given time. A node that still
// polls is no ghost: it may have left because its lease ended.
func isGhost(n api.Node, now time.Time, after time.Duration) bool {
	return (n.State == api.Left || n.State == api.Down) && now.Sub(timerange.Later(n.StateSince, n.LastPoll)) >= after
}

// ForgetGhost forgets a node that Ghosts returned, unless it has come back, and
// reports whether it did. The node may enroll again with a valid token.
func (r *Registry) ForgetGhost(ctx context.Context, id binnacle.NodeID, after time.Duration) (bool, error) {
	now := time.Now()
	n, ok := r.Get(id, now)
	if !ok || after <= 0 || !isGhost(n, now, after) {
		return false, nil
	}
	why := fmt.Sprintf(": %s since %s, longer than %v", n.State, n.StateSince.UTC().Format(time.RFC3339), after)
	if err := r.forget(ctx, id, "manager", why, false); err != nil {
		return false, err
	}
	return true, nil
}
