package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// allStrategy gives the revision to all nodes at once.
type allStrategy struct {
	db      *store
	fleet   *fleet
	checker *collapseChecker
	// steps takes over if nodes restart to apply a revision. Otherwise none would serve.
	steps strategy
}

func (s *allStrategy) begin(c *change, r *rollout, candidates []candidate) (string, error) {
	alive := idsOf(candidates)
	message := describeStart(r.rec, len(alive))
	if c.anyRestartsLocked(alive) {
		pace := "one at a time"
		r.rec.Strategy, r.rec.MaxUnavailable, r.rec.Guarded = StrategySteps, 1, s.checker.telemetry != nil && !r.rec.Rollback
		if r.rec.Rollback { // faster, because the running revision is bad
			pace, r.rec.MaxUnavailable = "a quarter at a time", 0
		}
		r.rec.Steps = []api.RolloutStep{{NewStep: api.NewStep{Percent: 100}, State: api.StepWaiting}}
		_, err := s.steps.begin(c, r, candidates)
		return message + ", " + pace + ", because they must restart to apply it", err
	}
	target, err := c.targetLocked(r, alive)
	if err != nil {
		return "", err
	}
	if s.checker.telemetry != nil {
		target.beginWatching(candidates, measure.SampleSize)
	}
	r.rec.Pending = alive
	c.setGroup(r.rec.Group, target, stepsRecord{})
	return message, nil
}

// allView is the input for deciding the next state of an all-at-once rollout.
type allView struct {
	Confirmed int
	Refused   map[binnacle.NodeID]string
	Pending   []binnacle.NodeID
	// Lost are nodes that gave the revision up, with the reason.
	Lost map[binnacle.NodeID]string
	// Unproven counts confirmed nodes that have not served with the revision for long
	// enough yet, except those in Away.
	Unproven int
	// The traffic is checked only when the rollout would otherwise complete.
	trafficCheck
	// Unchecked is set if that check has not run. The last report may have arrived just
	// after it was skipped; that report then causes another decision.
	Unchecked bool
	// Away are nodes that have been gone for awayAfter.
	Away map[binnacle.NodeID]bool
	// Awaited are the absent nodes that lack the revision, if no node is alive.
	Awaited []binnacle.NodeID
}

// decision is a rollout's next state and its reason. If Back is set, the group returns
// to its previous revision.
type decision struct {
	State  api.RolloutState
	Reason string
	Back   bool
}

// waitsForNodes is the reason of a rollout that began while all nodes were away.
const waitsForNodes = "the nodes are away; each gets the revision when it returns, and is watched then"

// next decides the rollout's next state from the nodes' answers. The rollout ends when
// every node has refused the revision or served with it for a while.
func (v allView) next() decision {
	if len(v.Lost) > 0 {
		id := firstKey(v.Lost)
		return decision{State: api.RolloutFailed, Reason: fmt.Sprintf("node %s%s: %s", id, andMore(len(v.Lost)-1), v.Lost[id]), Back: true}
	}
	away := 0
	for _, id := range v.Pending {
		if !v.Away[id] {
			return decision{State: api.RolloutRunning}
		}
		away++
	}
	left := ""
	if away > 0 {
		left = fmt.Sprintf("%d of the nodes %s unreachable and will get the revision after reconnecting", away, words.Agree(away, "is", "are"))
	}
	switch {
	case len(v.Refused) > 0:
		reason := fmt.Sprintf("%d of %s refused; the first was %s: %s", len(v.Refused), words.Count(v.Confirmed+len(v.Refused)+away, "node"), firstKey(v.Refused), v.Refused[firstKey(v.Refused)])
		if left != "" {
			reason += "; " + left
		}
		return decision{State: api.RolloutFailed, Reason: reason}
	case away > 0 && v.Confirmed == 0:
		// Wait until a live node has shown that the revision works.
		return decision{State: api.RolloutRunning, Reason: left}
	case len(v.Awaited) > 0 && v.Confirmed == 0:
		return decision{State: api.RolloutRunning, Reason: waitsForNodes}
	case v.Unproven > 0, v.Unchecked:
		return decision{State: api.RolloutRunning, Reason: waitsForProof}
	case v.Failing != "":
		return decision{State: api.RolloutFailed, Reason: v.Failing, Back: true}
	case v.Undecided:
		return decision{State: api.RolloutRunning, Reason: waitsForRequests}
	}
	return decision{State: api.RolloutCompleted, Reason: cmp.Or(left, v.Note)}
}

func (s *allStrategy) viewLocked(r *rollout, absent []binnacle.NodeID, at time.Time) allView {
	return allView{Confirmed: len(r.rec.Confirmed), Refused: r.rec.Refused, Pending: r.rec.Pending, Lost: r.rec.Lost,
		Unproven: len(s.db.unprovenLocked(r, at)), Away: r.away(at), Awaited: s.db.awaitedLocked(r, absent)}
}

// adoptLocked lets nodes that came later prove the revision, if the rollout began without nodes or all of them are gone.
func (s *allStrategy) adoptLocked(r *rollout, alive []binnacle.NodeID) {
	targets := r.targets()
	isTarget := func(id binnacle.NodeID) bool { _, ok := targets[id]; return ok }
	hasServed := !r.rec.Reached.IsZero() && time.Since(r.rec.Reached) > awayAfter // A stream of new nodes must not hold it up.
	isGathering := r.rec.HadNoNodes && !hasServed
	if !isGathering && slices.ContainsFunc(alive, isTarget) {
		return
	}
	for _, id := range slices.DeleteFunc(slices.Clone(alive), isTarget) {
		r.rec.Pending, r.unstored = insertSorted(r.rec.Pending, id), true
	}
	s.db.observeAllLocked(r)
}

// advance advances an all-at-once rollout. The caller holds db.writeMu.
func (s *allStrategy) advance(ctx context.Context, r *rollout, at time.Time) error {
	alive := s.fleet.alive(r.rec.Group)
	var absent []binnacle.NodeID
	if len(alive) == 0 {
		absent = s.fleet.absent(r.rec.Group)
	}
	s.db.mu.Lock()
	s.adoptLocked(r, alive)
	completes := s.viewLocked(r, absent, at).next().State == api.RolloutCompleted
	s.db.mu.Unlock()
	var checked trafficCheck
	if completes {
		checked = s.checker.check(ctx, r, at)
	}
	return s.db.commit(ctx, r.name(), func(c *change) error {
		v := s.viewLocked(r, absent, at)
		v.trafficCheck, v.Unchecked = checked, !completes
		d := s.boundedLocked(r, v.next(), v.Awaited, at)
		d.Reason = c.withNamesLocked(d.Reason)
		if !r.unstored && d.State == r.rec.State && d.Reason == r.rec.Reason {
			return nil
		}
		desired := c.groupLocked(r.rec.Group).desired
		switch {
		case d.State.Ended() && !d.Back && desired.Fine:
			desired.endWatching()
			c.setGroup(r.rec.Group, desired, stepsRecord{})
		case d.Back:
			back, err := c.previousLocked(r)
			if err != nil {
				d.Reason += "; " + err.Error()
			} else {
				c.setGroup(r.rec.Group, back, stepsRecord{})
				d.Reason += "; " + r.exposure.describe(back.Number)
				c.noteRollback(r, back.Number, d.Reason)
			}
		}
		out := c.editRollout(r, func(rec *rolloutRecord) {
			rec.State, rec.Reason, rec.Unreached = d.State, d.Reason, r.wait.isForReturn()
			if d.State.Ended() {
				rec.Ended, rec.Untested = at, checked.Untested
			}
		})
		summary := fmt.Sprintf("revision %d confirmed by %s", out.To, words.Count(len(out.Confirmed), "node"))
		if d.Reason != "" {
			summary += "; " + d.Reason
		}
		switch d.State {
		case api.RolloutCompleted:
			c.record(events.RolloutCompleted, out, "manager", summary)
		case api.RolloutFailed:
			c.record(events.RolloutFailed, out, "manager", summary)
		}
		return nil
	})
}
