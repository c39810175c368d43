package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// departure is a short-lived node that is due to be forgotten.
type departure struct {
	id       binnacle.NodeID
	lastPoll time.Time
	lost     bool // it did not announce a stop, so it may still be running
}

// ForgetShortLived forgets the short-lived nodes that left or became unreachable at least
// the given time ago, and calls forgotten for each. It stops at the first error.
//
// A lost node may only be cut off. It can enroll again with the same token, even if that
// has expired or is used up, until ExpireReadmissions ends this or the token is revoked.
func (r *Registry) ForgetShortLived(ctx context.Context, after time.Duration, forgotten func(binnacle.NodeID) error) error {
	for _, d := range r.departures(time.Now(), after, r.o.Periods) {
		n, ok := r.Get(d.id, time.Now())
		if !ok || n.LastPoll.After(d.lastPoll) { // it was forgotten, or has come back
			continue
		}
		why := fmt.Sprintf(": it is short-lived and %s since %s", n.State, n.StateSince.UTC().Format(time.RFC3339))
		if err := r.forget(ctx, d.id, "manager", why, d.lost); err != nil {
			return err
		}
		if err := forgotten(d.id); err != nil {
			return err
		}
	}
	return nil
}

// departures returns the short-lived nodes that have been gone for the given time.
//
// If a whole group falls silent, the fault may be in the manager's own network, and
// discovery must keep listing its nodes. So a lost node is gone only if it refuses
// connections, or if another node of its group has made contact since.
func (t *nodeTable) departures(now time.Time, after time.Duration, p Periods) (gone []departure) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	heard := make(map[binnacle.Group]time.Time)
	for _, n := range t.nodes {
		heard[n.rec.Group] = timerange.Later(heard[n.rec.Group], n.signs.LastPoll)
	}
	for id, n := range t.nodes {
		if !n.rec.ShortLived || !n.rec.Revoked.IsZero() {
			continue
		}
		s := n.signs
		v := lifeOf(s, now, p)
		if isPresent(v.State) || v.ServesOn {
			continue
		}
		since, lost := v.Since, s.LeftAt.IsZero()
		if lost {
			if at, _ := lostAt(s, now, p); v.State == api.Down && !at.IsZero() && at.Before(since) {
				since = at
			}
			since = timerange.Later(since, s.LastPoll)
			if !refuses(s) && !heard[n.rec.Group].After(since) {
				continue
			}
			since = timerange.Later(since, s.Resumed) // time without a manager does not count
		}
		if now.Sub(since) >= after {
			gone = append(gone, departure{id, s.LastPoll, lost})
		}
	}
	return gone
}
