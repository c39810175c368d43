package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// returnWithin is how long nodes may take to go back before a failed rollout
// ends without them. They go back when they can.
const returnWithin = 10 * time.Minute

// past summarizes an earlier rollout for choosing a rollback target.
type past struct {
	From, To  binnacle.Revision
	Completed bool
	Failed    bool
	Rollback  bool
}

// rollbackTarget returns the revision that a group goes back to: the newest that
// completed a rollout, is not the desired one, and neither failed nor was rolled
// back since. history is oldest first. 0 means that there is none.
func rollbackTarget(history []past, desired binnacle.Revision) binnacle.Revision {
	bad := map[binnacle.Revision]bool{desired: true, 0: true}
	for _, p := range slices.Backward(history) {
		if p.Completed && !bad[p.To] {
			return p.To
		}
		if p.Rollback {
			bad[p.From] = true
		}
		if p.Failed {
			bad[p.To] = true
		}
	}
	return 0
}

// Rollback moves group g back to the newest revision that completed a rollout
// and neither failed nor was rolled back since. A rollout in steps that is under way is aborted
// instead: the group has not left its revision yet.
func (s *Service) Rollback(ctx context.Context, g binnacle.Group, author string) (api.Rollout, error) {
	if err := s.CheckGroup(g); err != nil {
		return api.Rollout{}, err
	}
	s.mu.Lock()
	running := s.runningLocked(g)
	inSteps := running != nil && running.rec.Strategy != StrategyAll
	s.mu.Unlock()
	if inSteps {
		return s.Abort(ctx, rolloutID(running.number), author)
	}
	s.changes.Lock()
	defer s.changes.Unlock()
	s.mu.Lock()
	to := s.rollbackToLocked(g)
	s.mu.Unlock()
	if to == 0 {
		return api.Rollout{}, conflict("group %s has no earlier revision that completed a rollout: start a rollout to the revision you want", g)
	}
	return s.submit(ctx, rolloutRecord{Rollout: api.Rollout{Group: g, To: to, Strategy: StrategyAll, Author: author}, Rollback: true}, false)
}

// rollbackToLocked is the rollbackTarget of a group.
func (s *Service) rollbackToLocked(g binnacle.Group) binnacle.Revision {
	var history []past
	for _, r := range s.rollouts {
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart {
			history = append(history, past{r.rec.From, r.rec.To, r.rec.State == api.RolloutCompleted, r.rec.State == api.RolloutFailed, r.rec.Rollback})
		}
	}
	return rollbackTarget(history, s.lineLocked(g).desired.Number)
}

// Abort ends a rollout that is under way and sets the group back to what it came
// from. A queued one just ends.
func (s *Service) Abort(ctx context.Context, id, actor string) (out api.Rollout, err error) {
	s.changes.Lock()
	defer s.changes.Unlock()
	err = s.commit(ctx, "rollout "+id, func(c *change) error {
		r := s.rolloutLocked(id)
		switch {
		case r == nil:
			return s.noRolloutLocked(id)
		case r.rec.State.Ended() || r.rec.State == api.RolloutRollingBack:
			return conflict("rollout %s is %s and cannot be aborted: use a rollback", id, r.rec.State)
		case r.rec.State == api.RolloutQueued:
			out = c.editRollout(r, func(rec *rolloutRecord) {
				rec.State, rec.Ended, rec.Reason = api.RolloutAborted, now(), "aborted by "+actor+" before it began"
			})
			return nil
		}
		desired, err := s.cameFromLocked(r)
		if err != nil {
			return err
		}
		c.setGroup(r.rec.Group, desired, stepsRecord{})
		c.endNodeRestart(r.rec.Restart)
		out = c.editRollout(r, func(rec *rolloutRecord) {
			rec.State, rec.Ended, rec.Gate = api.RolloutAborted, desired.Since, nil
			rec.Reason = fmt.Sprintf("aborted by %s; the group goes back to revision %d", actor, rec.From)
			if rec.Strategy == StrategyRestart {
				rec.Reason = "aborted by " + actor
			}
		})
		c.record(events.RolloutAborted, out, actor, out.Reason)
		return nil
	})
	return out, err
}

// cameFromLocked returns the group's desired state if the rollout is rolled back.
func (s *Service) cameFromLocked(r *rollout) (desiredRecord, error) {
	desired := desiredRecord{Since: now(), Order: r.rec.Before} // their own file
	if r.rec.From > 0 {
		rev := s.revisionLocked(r.rec.Group, r.rec.From)
		if rev == nil {
			return desired, conflict("rollout %s came from revision %d, which is not kept any more: start a rollout to another one", rolloutID(r.number), r.rec.From)
		}
		desired.RevisionRef, desired.Signature = rev.RevisionRef, rev.Signature
	}
	return desired, nil
}

// rollBack takes the revision of a rollout in steps away from all nodes that
// have it.
func (c *change) rollBack(r *rollout, reason string, at time.Time) error {
	desired, err := c.s.cameFromLocked(r)
	if err != nil {
		return err
	}
	desired.Since = at
	c.setGroup(r.rec.Group, desired, c.s.nextToReturnLocked(r))
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepFailed, at
		rec.State, rec.Gate, rec.Baseline, rec.Reason = api.RolloutRollingBack, nil, nil, reason
	})
	c.recordVerdict(out, out.Step)
	c.record(events.RolloutRollingBack, out, "manager", fmt.Sprintf("back to revision %d: %s", out.From, reason))
	return nil
}

// nextToReturnLocked returns the nodes that keep the revision of a failed rollout for
// now. There are some where nodes stop what serves for each change: a quarter goes
// back at a time.
func (s *Service) nextToReturnLocked(r *rollout) stepsRecord {
	ahead := s.lineLocked(r.rec.Group).steps
	var have []binnacle.NodeID // the others run what they ran before
	for _, id := range ahead.Nodes {
		if runs(s.nodeLocked(id).ledger, ahead.desiredRecord) {
			have = append(have, id)
		}
	}
	n := atOnce(0, len(r.targets()))
	if len(have) <= n || !s.restartsLocked(have) {
		return stepsRecord{}
	}
	ahead.Nodes = have[n:]
	return ahead
}

// advanceReturn ends a failed rollout once its nodes have confirmed the rollback.
func (s *Service) advanceReturn(ctx context.Context, r *rollout, at time.Time) error {
	return s.commit(ctx, r.name(), func(c *change) error {
		var back, missing []binnacle.NodeID
		l, away := s.lineLocked(r.rec.Group), r.away(at)
		for _, id := range slices.Sorted(maps.Keys(r.targets())) {
			n := s.nodeLocked(id)
			if l.ahead[id] {
				continue // its turn comes
			}
			if want, _ := l.wanted(id, n); runs(n.ledger, want) {
				back = append(back, id)
			} else if !away[id] {
				missing = append(missing, id)
			}
		}
		late := at.Sub(r.rec.Steps[r.rec.Step].Ended) >= returnWithin
		if (len(missing) > 0 || len(l.ahead) > 0) && !late {
			if len(missing) == 0 {
				c.setAhead(r.rec.Group, s.nextToReturnLocked(r))
				c.done = append(c.done, func(int64) { s.wakeGroupLocked(r.rec.Group) })
			}
			if !slices.Equal(back, r.rec.Returned) {
				c.editRollout(r, func(rec *rolloutRecord) { rec.Returned = back })
			}
			return nil
		}
		if len(l.ahead) > 0 {
			c.setAhead(r.rec.Group, stepsRecord{})
			c.done = append(c.done, func(int64) { s.wakeGroupLocked(r.rec.Group) })
		}
		out := c.editRollout(r, func(rec *rolloutRecord) {
			rec.Returned, rec.State, rec.Ended = back, api.RolloutFailed, at
			if len(missing) > 0 {
				rec.Reason += s.namedLocked("; not back yet: " + listOf(missing))
			}
		})
		c.record(events.RolloutFailed, out, "manager", fmt.Sprintf("%s; %s %s back on revision %d", out.Reason, count(len(back), "node"), are(len(back)), out.From))
		return nil
	})
}

// runs reports whether a ledger says that its node runs what it should. A node
// that never applied anything runs its own file.
func runs(l ledgerRecord, want desiredRecord) bool {
	if want.Number == 0 {
		return l.Applied == nil || l.Applied.Number == 0
	}
	return l.Applied != nil && l.Applied.SHA256 == want.SHA256
}
