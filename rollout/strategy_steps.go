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
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// maxExtension is by how many times its length a bake is extended, at most,
// before an operator is asked.
const maxExtension = 3

// stepsView is all that the next move of a rollout in steps depends on.
type stepsView struct {
	Now    time.Time
	Paused bool
	// Steps and Step are the rollout's; the current one's verdict is the newest.
	Steps          []api.RolloutStep
	Step           int
	MaxUnavailable int
	// Alive are the group's nodes that are alive.
	Alive []candidate
	// Assigned have been given the revision, in whichever step: Confirmed and
	// Pending ones and those who refused or crashed, with the reason.
	Assigned  map[binnacle.NodeID]bool
	Confirmed map[binnacle.NodeID]bool
	Pending   map[binnacle.NodeID]bool
	Failed    map[binnacle.NodeID]string
	// Away are assigned nodes that have been gone for awayAfter.
	Away map[binnacle.NodeID]bool
	// Unproven counts nodes that have not served with the revision for long enough.
	Unproven int
}

// moveKind says what to do next.
type moveKind uint8

const (
	moveWait moveKind = iota
	// moveAssign gives the revision to the nodes of the move.
	moveAssign
	// moveBake begins the bake of the step.
	moveBake
	// moveAsk has the step wait for an operator.
	moveAsk
	// movePass ends the step: the next one begins.
	movePass
	moveComplete
	moveRollBack
)

// move is what follows, and why.
type move struct {
	Kind   moveKind
	Nodes  []binnacle.NodeID
	Reason string
}

// next decides the next move. A failure comes first, also while the rollout is
// paused; a step advances only over nodes that have confirmed.
func (v stepsView) next() move {
	if len(v.Failed) > 0 {
		id := firstKey(v.Failed)
		return move{Kind: moveRollBack, Reason: fmt.Sprintf("node %s%s: %s", id, andMore(len(v.Failed)-1), v.Failed[id])}
	}
	s := v.Steps[v.Step]
	if s.State == api.StepRolling || s.State == api.StepWaiting {
		return v.rolling(s)
	}
	return v.baking(s)
}

// rolling assigns nodes until the step has enough of them and all have answered.
func (v stepsView) rolling(s api.RolloutStep) move {
	var have, free []candidate
	for _, c := range v.Alive {
		if v.Assigned[c.ID] {
			have = append(have, c)
		} else {
			free = append(free, c)
		}
	}
	waiting := 0
	for id := range v.Pending {
		if !v.Away[id] {
			waiting++
		}
	}
	last := v.Step == len(v.Steps)-1
	if v.Paused {
		return move{}
	}
	// Nodes that have the revision and are gone count, too: what may have killed
	// one does not go on to the next.
	missing := wanted(s.NewStep, last, len(v.Alive)) - len(v.Assigned)
	if last {
		missing = len(free)
	}
	if n := min(missing, atOnce(v.MaxUnavailable, len(v.Alive))-waiting); n > 0 {
		return move{Kind: moveAssign, Nodes: choose(have, free, n)}
	}
	confirmed := 0
	for id := range v.Confirmed {
		if !v.Away[id] {
			confirmed++
		}
	}
	switch {
	case waiting > 0:
		return move{Reason: fmt.Sprintf("%s %s to confirm", count(waiting, "node"), are(waiting))}
	case missing > 0: // more may be assigned in a moment
		return move{}
	case confirmed == 0:
		// Nobody has shown that the revision works: wait for somebody.
		return move{Reason: "no node that has the revision is alive: waiting for one"}
	case s.Bake == 0 || s.PromotedBy != "":
		return v.passed()
	case len(s.Added) == 0:
		// It wanted no more nodes than the step before had: there is nothing new
		// to watch.
		return v.passed()
	}
	return move{Kind: moveBake}
}

// baking waits for the verdict and the end of the bake.
func (v stepsView) baking(s api.RolloutStep) move {
	bake := seconds(s.Bake)
	verdict := api.Verdict{Result: api.VerdictInconclusive, Reason: "nobody has looked yet"}
	if s.Verdict != nil {
		verdict = *s.Verdict
	}
	switch {
	case verdict.Result == api.VerdictFail:
		return move{Kind: moveRollBack, Reason: "the gate failed: " + verdict.Reason}
	case v.Paused:
		return move{}
	case s.PromotedBy != "":
		return v.passed()
	case v.Now.Sub(s.BakeStarted) < bake:
		return move{}
	case verdict.Result == api.VerdictPass:
		return v.passed()
	case v.Now.Sub(s.BakeStarted) < bake*(1+maxExtension):
		return move{Reason: "the bake goes on: " + verdict.Reason}
	case s.State != api.StepAsking:
		return move{Kind: moveAsk, Reason: "promote or abort? " + verdict.Reason}
	}
	return move{Reason: "promote or abort? " + verdict.Reason}
}

func (v stepsView) passed() move {
	if v.Step == len(v.Steps)-1 {
		if v.Unproven > 0 {
			return move{Reason: waitsForProof}
		}
		return move{Kind: moveComplete}
	}
	return move{Kind: movePass}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// stepsViewLocked collects what the next move depends on.
func (s *Service) stepsViewLocked(r *rollout, alive []candidate, at time.Time) stepsView {
	rec := r.rec.clone()
	v := stepsView{
		Now: at, Paused: rec.State == api.RolloutPaused, Steps: rec.Steps, Step: rec.Step, MaxUnavailable: rec.MaxUnavailable,
		Alive: alive, Assigned: setOf(s.lineLocked(rec.Group).steps.Nodes), Confirmed: setOf(rec.Confirmed), Pending: setOf(rec.Pending),
		Failed: make(map[binnacle.NodeID]string), Away: r.away(at), Unproven: len(s.unprovenLocked(r, at)),
	}
	if !rec.Rollback { // which goes on: what it came from is worse
		maps.Copy(v.Failed, rec.Refused)
		maps.Copy(v.Failed, rec.Lost)
	}
	return v
}

// advanceSteps makes the next move of a rollout in steps. The caller holds
// s.changes.
func (s *Service) advanceSteps(ctx context.Context, r *rollout, at time.Time) error {
	alive := s.candidates(r.rec.Group)
	return s.commit(ctx, r.name(), func(c *change) error {
		m := s.stepsViewLocked(r, alive, at).next()
		m.Reason = s.namedLocked(m.Reason)
		switch m.Kind {
		case moveAssign:
			c.assign(r, m.Nodes, at)
		case moveBake:
			c.bake(r, alive, at)
		case moveAsk:
			out := c.editRollout(r, func(rec *rolloutRecord) {
				rec.Steps[rec.Step].State, rec.Reason = api.StepAsking, m.Reason
			})
			c.record(events.RolloutAsks, out, "manager", m.Reason)
		case movePass:
			out := c.editRollout(r, func(rec *rolloutRecord) {
				rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepPassed, at
				rec.Step++
				rec.Gate, rec.Baseline, rec.Reason = nil, nil, ""
			})
			c.recordVerdict(out, out.Step-1)
		case moveComplete:
			return c.complete(r, at)
		case moveRollBack:
			return c.rollBack(r, m.Reason, at)
		default:
			reason := m.Reason
			if r.rec.State == api.RolloutPaused {
				reason = r.rec.Reason
			}
			if r.unstored || r.rec.Reason != reason {
				c.editRollout(r, func(rec *rolloutRecord) { rec.Reason = reason })
			}
		}
		return nil
	})
}

// assign gives the revision to more nodes of the step.
func (c *change) assign(r *rollout, ids []binnacle.NodeID, at time.Time) {
	s := c.s
	ahead := s.lineLocked(r.rec.Group).steps
	ahead.Nodes = slices.Concat(ahead.Nodes, ids)
	crashes := make(map[binnacle.NodeID]uint64)
	for _, id := range ids {
		if n := s.nodeLocked(id); n.heard {
			crashes[id] = n.ledger.Crashes
		}
	}
	begins := r.rec.Steps[r.rec.Step].State != api.StepRolling
	out := c.editRollout(r, func(rec *rolloutRecord) {
		step := &rec.Steps[rec.Step]
		if step.State != api.StepRolling {
			step.State, step.Started = api.StepRolling, at
		}
		step.Added = slices.Concat(step.Added, ids)
		for _, id := range ids {
			rec.Pending = insertSorted(rec.Pending, id)
		}
		if rec.Crashes == nil {
			rec.Crashes = make(map[binnacle.NodeID]uint64)
		}
		maps.Copy(rec.Crashes, crashes)
		rec.Reason = ""
	})
	c.setAhead(r.rec.Group, ahead)
	c.done = append(c.done, func(int64) {
		for _, id := range ids {
			s.wakeLocked(s.nodeLocked(id))
		}
		s.observeAllLocked(r)
	})
	if begins {
		c.record(events.RolloutStep, out, "manager", fmt.Sprintf("step %d of %d: revision %d goes to %s", out.Step+1, len(out.Steps), out.To, listOf(ids)))
	}
}

// bake begins to watch the nodes of the step.
func (c *change) bake(r *rollout, alive []candidate, at time.Time) {
	ahead := c.s.lineLocked(r.rec.Group).ahead
	before := !slices.ContainsFunc(alive, func(c candidate) bool { return !ahead[c.ID] })
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].BakeStarted = api.StepBaking, at
		rec.Gate, rec.Baseline, rec.Reason = &gate.State{Before: before}, nil, ""
	})
	control := "the other nodes"
	if before {
		control = "the same nodes before the step, for there are no others"
	}
	n := len(out.Confirmed)
	c.record(events.RolloutBake, out, "manager", fmt.Sprintf("step %d of %d: %s %s confirmed and %s compared with %s for %v",
		out.Step+1, len(out.Steps), count(n, "node"), have(n), are(n), control, seconds(out.Steps[out.Step].Bake)))
}

// complete makes the revision that of the whole group.
func (c *change) complete(r *rollout, at time.Time) error {
	rev := c.s.revisionLocked(r.rec.Group, r.rec.To)
	if rev == nil {
		return fmt.Errorf("complete rollout %s: %w", rolloutID(r.number), c.s.noRevisionLocked(r.rec.Group, r.rec.To))
	}
	c.setGroup(r.rec.Group, desiredRecord{RevisionRef: rev.RevisionRef, Signature: rev.Signature, Since: at, Order: r.number}, stepsRecord{})
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepPassed, at
		rec.State, rec.Ended, rec.Gate, rec.Baseline, rec.Reason = api.RolloutCompleted, at, nil, nil, ""
		if len(rec.Refused) > 0 { // of a rollback
			id := firstKey(rec.Refused)
			rec.State, rec.Reason = api.RolloutFailed, c.s.namedLocked(fmt.Sprintf("node %s%s: %s; the other nodes have revision %d", id, andMore(len(rec.Refused)-1), rec.Refused[id], rec.To))
		}
	})
	c.recordVerdict(out, out.Step)
	if out.State == api.RolloutFailed {
		c.record(events.RolloutFailed, out, "manager", out.Reason)
		return nil
	}
	c.record(events.RolloutCompleted, out, "manager", fmt.Sprintf("revision %d confirmed by %s in %v", out.To, count(len(out.Confirmed), "node"), out.Ended.Sub(out.Started).Round(time.Second)))
	return nil
}

// recordVerdict records how a step ended, if a gate checked it.
func (c *change) recordVerdict(r api.Rollout, i int) {
	step := r.Steps[i]
	if step.PromotedBy != "" || step.Verdict == nil { // a promotion was recorded when it happened
		return
	}
	short := *step.Verdict
	if len(encode(short)) > events.MaxEventBytes/2 { // all of it stands in the rollout
		short.Comparisons = nil
	}
	c.events = append(c.events, api.Event{Kind: events.RolloutVerdict, Group: r.Group, Actor: "manager",
		Message: fmt.Sprintf("%s: step %d of %d: %s: %s", r.ID, i+1, len(r.Steps), short.Result, short.Reason), Data: encode(short)})
}
