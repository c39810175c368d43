package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

const (
	// driftAfter is how long a node may take to run what it should. An apply
	// takes a second, a new worker a few.
	driftAfter = 30 * time.Second
	// The first retry is ordered when the drift is detected. The pause then doubles from
	// retryFirst up to retryMax.
	retryFirst = time.Minute
	retryMax   = time.Hour
)

// repairer handles nodes that do not run their desired revision outside of a rollout.
type repairer struct {
	db    *store
	fleet *fleet
	log   *slog.Logger
}

// withdrawGivenUp withdraws the revisions that nodes have given up after their rollout
// ended.
func (rp *repairer) withdrawGivenUp(ctx context.Context, at time.Time) {
	rp.db.mu.Lock()
	groups := make(map[binnacle.Group]bool)
	for id, n := range rp.db.nodes {
		if grp := rp.db.groups[n.group]; grp != nil && (grp.exempts(n) || rp.db.gaveUpLocked(grp, id, n)) {
			groups[n.group] = true
		}
	}
	rp.db.mu.Unlock()
	for _, g := range sortedKeys(groups) {
		alive := rp.fleet.alive(g)
		rp.db.writeMu.Lock()
		err := rp.db.commit(ctx, "group "+string(g), func(c *change) error { c.dropGivenUp(g, alive, at); return nil })
		rp.db.writeMu.Unlock()
		if err != nil && ctx.Err() == nil {
			rp.log.Warn("a revision that nodes gave up is still that of their group", "group", g, "err", err)
		}
	}
}

// retryPause is the time from try n, counted from 1, to the next.
func retryPause(n int) time.Duration { return min(retryFirst<<min(n-1, 10), retryMax) }

// retryDrifted finds drifted nodes, reports them, and asks them to retry with backoff.
// It skips nodes that are not alive, and the targets of an active rollout, which handles
// their refusals itself.
func (rp *repairer) retryDrifted(ctx context.Context, at time.Time) {
	type found struct {
		id      binnacle.NodeID
		group   binnacle.Group
		message string
		settled bool
		retry   bool
	}
	rp.db.mu.Lock()
	groups := make(map[binnacle.Group]bool)
	for g, grp := range rp.db.groups {
		groups[g] = grp.desired.Number > 0 || grp.desiredVersion != 0
	}
	rp.db.mu.Unlock()
	var all []found
	for g, has := range groups {
		if !has || !rp.anyDrifted(g) {
			continue
		}
		alive := rp.fleet.alive(g)
		rp.db.mu.Lock()
		grp := rp.db.groupLocked(g)
		busy := map[binnacle.NodeID]struct{}{}
		if r := rp.db.activeLocked(g); r != nil {
			busy = r.targets()
		}
		for _, id := range alive {
			n := rp.db.nodes[id]
			if n == nil || n.ledger.Reported.IsZero() {
				continue
			}
			want, _ := grp.desiredFor(id, n)
			_, isBusy := busy[id]
			switch d := n.drift; {
			case runs(n.ledger, want):
				if d.reported {
					all = append(all, found{id: id, group: g, settled: true, message: fmt.Sprintf("runs revision %d again, as it should", want.Number)})
				}
				n.drift = drift{}
			case isBusy, rp.db.gaveUpLocked(grp, id, n):
				n.drift = drift{}
			case d.since.IsZero() || d.sha != want.SHA256:
				n.drift = drift{sha: want.SHA256, since: at}
			case at.Sub(d.since) < driftAfter || at.Before(d.retryAt):
			default:
				n.drift.tries++
				n.drift.retryAt = at.Add(retryPause(n.drift.tries))
				f := found{id: id, group: g, retry: true}
				if !d.reported {
					n.drift.reported = true
					f.message = driftMessage(n.ledger, want)
				}
				all = append(all, f)
			}
		}
		rp.db.mu.Unlock()
	}
	for _, f := range all {
		if f.message != "" {
			kind := events.NodeDrifted
			if f.settled {
				kind = events.NodeSettled
			}
			rp.db.recordEvent(ctx, api.Event{Kind: kind, Group: f.group, Node: f.id, Actor: "manager", Message: f.message})
		}
		if f.retry {
			if err := rp.db.commitOrder(ctx, f.id, func(o *orderRecord) { o.Retries++ }); err != nil && ctx.Err() == nil {
				rp.log.Warn("a node that drifted could not be asked to try again", "node", f.id, "err", err)
			}
		}
	}
}

// anyDrifted reports whether any node of the group, alive or not, has drifted or is
// still marked as drifted. It is cheap, and usually saves asking the membership for the
// live nodes every second.
func (rp *repairer) anyDrifted(g binnacle.Group) bool {
	rp.db.mu.Lock()
	defer rp.db.mu.Unlock()
	grp := rp.db.groupLocked(g)
	for id, n := range rp.db.nodes {
		if n.group != g || n.ledger.Reported.IsZero() {
			continue
		}
		if want, _ := grp.desiredFor(id, n); n.drift != (drift{}) || !runs(n.ledger, want) {
			return true
		}
	}
	return false
}

func driftMessage(l ledgerRecord, want desiredRecord) string {
	m := fmt.Sprintf("should run revision %d, runs ", want.Number)
	switch {
	case l.Applied == nil || l.Applied.Number == 0:
		m += "its own file"
	default:
		m += fmt.Sprintf("revision %d", l.Applied.Number)
	}
	if l.Attempted != nil && l.Attempted.SHA256 == want.SHA256 && l.Attempted.Error != "" {
		m += "; its last attempt failed: " + l.Attempted.Summary()
	}
	return m + "; it is asked to try again"
}
