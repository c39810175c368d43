package rollout

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
)

// Edits that ask for a rollout share one. It is queued, and each further edit
// points it at its own revision. It begins when the edits pause, or after a minute
// if they do not, but never before the rollout under way has ended.
const (
	editsPauseFor  = 10 * time.Second
	editsGatherFor = time.Minute
)

// gather returns the rollout that brings revision to to the group, or nil if the
// group has it and nothing is under way. asked says how.
func (c *change) gather(asked rolloutRecord, to binnacle.Revision) *api.Rollout {
	s, at := c.s, now()
	desired := s.lineLocked(asked.Group).desired.Number
	queue, last := s.queuedLocked(asked.Group), s.runningLocked(asked.Group)
	if len(queue) > 0 {
		last = queue[len(queue)-1]
	}
	switch {
	case last == nil && desired == to:
		return nil
	case last != nil && last.rec.To == to && last.rec.State != api.RolloutRollingBack:
		return new(last.rec.clone().Rollout)
	}
	isNew := len(queue) == 0 || last.rec.GathersUntil.IsZero()
	if isNew {
		last = s.newRolloutLocked(asked)
	}
	out := c.editRollout(last, func(rec *rolloutRecord) {
		rec.State, rec.From, rec.To = api.RolloutQueued, desired, to
		rec.Reason = "waits until edits pause and no other rollout is under way"
		rec.GathersUntil = at.Add(min(editsPauseFor, editsGatherFor-at.Sub(rec.Started)))
		if rec.Strategy == StrategyAll { // an edit that asked for gates gets them
			rec.Strategy, rec.Steps = asked.Strategy, asked.Steps
		}
	})
	if isNew {
		c.record(events.RolloutQueued, out, out.Author, out.Reason)
	}
	return &out
}

// endGathering ends the queued rollouts of edits whose revision is obsolete.
func (c *change) endGathering(g binnacle.Group, state api.RolloutState, reason string, obsolete func(binnacle.Revision) bool) {
	kind := events.RolloutSuperseded
	if state == api.RolloutAborted {
		kind = events.RolloutAborted
	}
	for _, r := range c.s.queuedLocked(g) {
		if !r.rec.GathersUntil.IsZero() && obsolete(r.rec.To) {
			out := c.editRollout(r, func(rec *rolloutRecord) { rec.State, rec.Ended, rec.Reason = state, now(), reason })
			c.record(kind, out, "manager", reason)
		}
	}
}
