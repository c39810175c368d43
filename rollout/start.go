package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// StartRollout moves group g to a revision, and returns the rollout that begins
// with it. It is durable when StartRollout returns, and the nodes' polls are
// awake. A rollout of the group that is under way to the same revision in the
// same way is returned; another one is superseded, or waited for, as r says.
func (s *Service) StartRollout(ctx context.Context, g binnacle.Group, r api.NewRollout, author string) (api.Rollout, error) {
	if err := s.CheckGroup(g); err != nil {
		return api.Rollout{}, err
	}
	rec, err := s.checkRollout(g, r, author)
	if err != nil {
		return api.Rollout{}, err
	}
	s.changes.Lock()
	defer s.changes.Unlock()
	return s.submit(ctx, rec, r.WhenBusy == WhenBusyQueue)
}

// checkRollout returns the record of what r asks for, with its defaults.
func (s *Service) checkRollout(g binnacle.Group, r api.NewRollout, author string) (rolloutRecord, error) {
	var steps []api.NewStep
	switch r.Strategy {
	case "":
		r.Strategy = StrategyAll
	case StrategyAll:
	case StrategySteps:
		var err error
		if steps, err = checkSteps(r.Steps); err != nil {
			return rolloutRecord{}, err
		}
		if len(r.Steps) == 0 {
			steps = reaching(steps, len(s.o.Nodes.InGroup(g)))
		}
	default:
		return rolloutRecord{}, invalid(`strategy %.40q is none: use "all" or "steps"`, r.Strategy)
	}
	if r.Strategy != StrategySteps && len(r.Steps) > 0 {
		return rolloutRecord{}, invalid(`steps go with the strategy "steps", not with %q`, r.Strategy)
	}
	if r.MaxUnavailable < 0 {
		return rolloutRecord{}, invalid("max_unavailable is a number of nodes, not %d", r.MaxUnavailable)
	}
	if r.WhenBusy != "" && r.WhenBusy != WhenBusySupersede && r.WhenBusy != WhenBusyQueue {
		return rolloutRecord{}, invalid(`when_busy %.40q is none: use "supersede" or "queue"`, r.WhenBusy)
	}
	rec := rolloutRecord{Rollout: api.Rollout{
		Group: g, To: r.Revision, Strategy: r.Strategy, Author: author, MaxUnavailable: r.MaxUnavailable,
	}}
	for _, step := range steps {
		rec.Steps = append(rec.Steps, api.RolloutStep{NewStep: step, State: api.StepWaiting})
	}
	return rec, nil
}

// submit starts a new rollout or, if queue is set, queues it behind the active one. rec
// has what was asked for. The caller holds s.changes.
func (s *Service) submit(ctx context.Context, rec rolloutRecord, queue bool) (out api.Rollout, err error) {
	g := rec.Group
	alive := s.o.Nodes.InGroup(g)
	err = s.commit(ctx, "group "+string(g), func(c *change) error {
		if s.revisionLocked(g, rec.To) == nil && rec.Strategy != StrategyRestart {
			return s.noRevisionLocked(g, rec.To)
		}
		running := s.runningLocked(g)
		if running != nil && running.rec.State != api.RolloutRollingBack && running.rec.Strategy == rec.Strategy &&
			(running.rec.To == rec.To || rec.Strategy == StrategyRestart) {
			out = running.rec.clone().Rollout
			return nil
		}
		r := s.newRolloutLocked(rec)
		behind := running
		if q := s.queuedLocked(g); len(q) > 0 { // they begin any moment, if nobody is under way
			behind = q[len(q)-1]
		}
		if queue && behind != nil {
			out = c.editRollout(r, func(rec *rolloutRecord) {
				rec.State, rec.Reason = api.RolloutQueued, "waits for the end of "+rolloutID(behind.number)
			})
			c.record(events.RolloutQueued, out, out.Author, out.Reason)
			return nil
		}
		out, err = c.begin(r, alive)
		return err
	})
	return out, err
}

// newRolloutLocked gives rec the next number. editRollout stores it.
func (s *Service) newRolloutLocked(rec rolloutRecord) *rollout {
	r := &rollout{number: 1}
	if n := len(s.rollouts); n > 0 {
		r.number = s.rollouts[n-1].number + 1
	}
	rec.ID, rec.Started = rolloutID(r.number), now()
	rec.Confirmed, rec.Pending = []binnacle.NodeID{}, []binnacle.NodeID{}
	r.rec = rec
	return r
}

// begin activates a new or queued rollout, superseding the group's active one. alive
// are the nodes of the group.
func (c *change) begin(r *rollout, alive []binnacle.NodeID) (api.Rollout, error) {
	s, g := c.s, r.rec.Group
	slices.Sort(alive)
	rec := r.rec.clone()
	oneByOne := rec.Strategy == StrategyAll && s.restartsLocked(alive)
	if oneByOne {
		rec.Strategy, rec.MaxUnavailable = StrategySteps, 1
		if rec.Rollback {
			rec.MaxUnavailable = 0 // a quarter at a time: what runs is bad
		}
		rec.Steps = []api.RolloutStep{{NewStep: api.NewStep{Percent: 100}, State: api.StepWaiting}}
	}
	desired, ahead := s.lineLocked(g).desired, stepsRecord{}
	rec.From, rec.Before, rec.State, rec.Reason, rec.Started = desired.Number, desired.Order, api.RolloutRunning, "", now()
	if rec.Strategy == StrategyRestart {
		rec.To, rec.SHA256, desired.Fine = rec.From, desired.SHA256, true
	} else {
		rev := s.revisionLocked(g, rec.To)
		if rev == nil {
			return api.Rollout{}, s.noRevisionLocked(g, rec.To)
		}
		rec.SHA256, rec.Stale = rev.SHA256, s.staleLocked(alive, rev.SHA256)
		next := desiredRecord{RevisionRef: rev.RevisionRef, Signature: rev.Signature, Since: rec.Started, Order: r.number}
		if rec.Strategy == StrategySteps {
			desired.Fine = true
			ahead = stepsRecord{Rollout: rec.ID, desiredRecord: next}
			rec.Crashes = make(map[binnacle.NodeID]uint64)
		} else {
			desired = next
			desired.Fine = s.o.Telemetry != nil
			rec.Pending = slices.Clone(alive) // observe changes it
		}
	}
	begun := &rollout{number: r.number, rec: rec}
	s.observeAllLocked(begun)

	if running := s.runningLocked(g); running != nil {
		c.endNodeRestart(running.rec.Restart)
		ended := c.editRollout(running, func(old *rolloutRecord) {
			old.State, old.Ended, old.Reason, old.Gate = api.RolloutSuperseded, rec.Started, "superseded by "+rec.ID, nil
		})
		c.record(events.RolloutSuperseded, ended, rec.Author, ended.Reason)
	}
	c.dropRollouts()
	c.setGroup(g, desired, ahead)
	out := c.editRollout(r, func(r *rolloutRecord) { *r = begun.rec.clone() })
	c.done = append(c.done, func(int64) { s.observeAllLocked(r) }) // reports that came during the write

	message := fmt.Sprintf("rollout from revision %d to %d on %s", out.From, out.To, count(len(alive), "node"))
	switch {
	case oneByOne && rec.Rollback:
		message = "rollback" + message[len("rollout"):] + ", a quarter at a time: they restart for it"
	case oneByOne:
		message += ", one after the other: they restart for it"
	case rec.Strategy == StrategySteps:
		message += " in " + count(len(rec.Steps), "step")
	case rec.Strategy == StrategyRestart:
		message = "rolling restart of " + count(len(alive), "node")
	case rec.Rollback:
		message = "rollback" + message[len("rollout"):]
	}
	c.record(events.RolloutStarted, out, rec.Author, message)
	return out, nil
}

// restartsLocked reports whether any of the nodes must restart its gateway to apply a
// revision. All at once would leave nobody to serve.
func (s *Service) restartsLocked(ids []binnacle.NodeID) bool {
	return slices.ContainsFunc(ids, func(id binnacle.NodeID) bool {
		n := s.nodes[id]
		return n != nil && n.ledger.Restarts
	})
}

// staleLocked returns the times of earlier failed attempts at a configuration. They do
// not count as answers to a new rollout.
func (s *Service) staleLocked(ids []binnacle.NodeID, sha string) map[binnacle.NodeID]time.Time {
	var stale map[binnacle.NodeID]time.Time
	for _, id := range ids {
		if n := s.nodes[id]; n != nil {
			if e := n.ledger.Attempted; e != nil && e.SHA256 == sha && e.Error != "" {
				if stale == nil {
					stale = make(map[binnacle.NodeID]time.Time)
				}
				stale[id] = e.Time
			}
		}
	}
	return stale
}
