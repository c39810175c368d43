package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// stepsStrategy gives the revision to more nodes in each step. A step bakes while a gate
// compares its nodes with the rest. Any failure rolls all of them back.
type stepsStrategy struct {
	db      *store
	fleet   *fleet
	checker *collapseChecker
	trier   *trier
}

func (s *stepsStrategy) begin(c *change, r *rollout, alive []candidate) (string, error) {
	target, err := c.targetLocked(r, idsOf(alive))
	if err != nil {
		return "", err
	}
	desired := c.groupLocked(r.rec.Group).desired
	if desired.Order != r.rec.Before { // See inheritOriginLocked.
		if desired, err = c.originLocked(r); err != nil {
			return "", err
		}
	}
	desired.beginWatching(alive, watchedPerCohort)
	r.rec.Crashes = make(map[binnacle.NodeID]uint64)
	c.setGroup(r.rec.Group, desired, stepsRecord{Rollout: r.rec.ID, desiredRecord: target})
	return describeStart(r.rec, len(alive)) + " in " + words.Count(len(r.rec.Steps), "step"), nil
}

// maxExtension is how many extra bake periods an inconclusive gate gets before an
// operator is asked.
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
	// Assigned are the nodes that got the revision in any step. They are Confirmed,
	// Pending or Failed. Failed holds the reason for a refusal or crash.
	Assigned  map[binnacle.NodeID]bool
	Confirmed map[binnacle.NodeID]bool
	Pending   map[binnacle.NodeID]bool
	Failed    map[binnacle.NodeID]string
	// Away are assigned nodes that have been gone for awayAfter.
	Away map[binnacle.NodeID]bool
	// Left are assigned nodes that have stopped in order.
	Left map[binnacle.NodeID]bool
	// Unproven counts nodes that have not served with the revision for long enough.
	Unproven int
	// Unavailable are live nodes that serve nothing, and Revived those that did when they were assigned.
	Unavailable map[binnacle.NodeID]bool
	Revived     []binnacle.NodeID
}

// moveKind says what to do next.
type moveKind uint8

const (
	moveWait moveKind = iota
	// moveAssign gives the revision to the nodes of the move.
	moveAssign
	// moveRelease takes the nodes of the move out of the rollout, so that others replace them.
	moveRelease
	// moveBake begins the bake of the step.
	moveBake
	// moveAsk has the step wait for an operator.
	moveAsk
	// movePass ends the step: the next one begins.
	movePass
	moveComplete
	moveRollBack
	// moveGiveUp fails a rollback, and gives its revision to all remaining nodes.
	moveGiveUp
)

// move is the next action of a rollout in steps, with its reason.
type move struct {
	Kind   moveKind
	Nodes  []binnacle.NodeID
	Reason string
}

// next decides the next move. A failure takes precedence, even while the rollout is
// paused. A step advances only after its nodes have confirmed.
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
	have, free := partition(v.Alive, v.Assigned)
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
	if len(v.Left) > 0 {
		return move{Kind: moveRelease, Nodes: sortedKeys(v.Left)}
	}
	if nodes := v.toRevive(); len(nodes) > 0 {
		return move{Kind: moveAssign, Nodes: nodes}
	}
	// Other assigned nodes that are gone still count. The revision may have killed them, so they
	// are not replaced.
	missing := stepSize(s.NewStep, last, len(v.Alive)) - len(v.Assigned)
	if last {
		missing = len(free)
	}
	if n := min(missing, maxPending(v.MaxUnavailable, len(v.Alive))-waiting); n > 0 {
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
		return move{Reason: fmt.Sprintf("%s %s to confirm", words.Count(waiting, "node"), words.Agree(waiting, "is", "are"))}
	case missing > 0: // more may be assigned in a moment
		return move{}
	case confirmed == 0:
		// Wait until a live node has shown that the revision works.
		return move{Reason: "no node with the revision is alive; waiting for one to return"}
	case s.Bake == 0 || s.PromotedBy != "":
		return v.passed()
	case len(s.Added) == 0:
		// The step added no nodes, so there is nothing new to measure.
		return v.passed()
	case !v.canCompare(s):
		return v.passed()
	}
	return move{Kind: moveBake}
}

// baking waits for the verdict and the end of the bake.
func (v stepsView) baking(s api.RolloutStep) move {
	bake := seconds(s.Bake)
	verdict := api.Verdict{Result: api.VerdictInconclusive, Reason: "the gate has not been evaluated yet"}
	if s.Verdict != nil {
		verdict = *s.Verdict
	}
	switch {
	case verdict.Result == api.VerdictFail:
		return move{Kind: moveRollBack, Reason: api.GateFailed + verdict.Reason}
	case v.Paused:
		return move{}
	case s.PromotedBy != "":
		return v.passed()
	case v.needsCanary(s):
		return move{Kind: moveRelease, Nodes: sortedKeys(v.Left)}
	case !v.hasControl() && len(v.toRevive()) > 0: // The gate has lost the nodes that it compares with.
		return move{Kind: moveAssign, Nodes: v.toRevive()}
	case v.Now.Sub(s.BakeStarted) < bake:
		return move{}
	case verdict.Result == api.VerdictPass:
		return v.passed()
	case v.Now.Sub(s.BakeStarted) < bake*(1+maxExtension):
		return move{Reason: "still baking: " + verdict.Reason}
	case s.State != api.StepAsking:
		return move{Kind: moveAsk, Reason: "promote or abort? " + verdict.Reason}
	}
	return move{Reason: "promote or abort? " + verdict.Reason}
}

// needsCanary reports whether all nodes that the gate watches have left in order, and another can
// take their place. If only some have left, the bake goes on with the rest.
func (v stepsView) needsCanary(s api.RolloutStep) bool {
	watched := sortedKeys(v.Assigned)
	if v.Step == len(v.Steps)-1 {
		watched = s.Added
	}
	_, free := partition(v.Alive, v.Assigned)
	return len(v.Left) > 0 && len(free) > 0 && !slices.ContainsFunc(watched, func(id binnacle.NodeID) bool { return v.Assigned[id] && !v.Left[id] })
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

// viewLocked collects what the next move depends on.
func (s *stepsStrategy) viewLocked(r *rollout, alive []candidate, left map[binnacle.NodeID]bool, at time.Time) stepsView {
	rec := r.rec.clone()
	v := stepsView{
		Now: at, Paused: rec.State == api.RolloutPaused, Steps: rec.Steps, Step: rec.Step, MaxUnavailable: rec.MaxUnavailable,
		Alive: alive, Assigned: setOf(s.db.groupLocked(rec.Group).steps.Nodes), Confirmed: setOf(rec.Confirmed), Pending: setOf(rec.Pending),
		Failed: make(map[binnacle.NodeID]string), Away: r.away(at), Left: left, Unproven: len(s.db.unprovenLocked(r, at)),
		Unavailable: s.db.unavailableLocked(alive), Revived: rec.Revived,
	}
	if !rec.Rollback { // a rollback continues despite failures
		maps.Copy(v.Failed, rec.Refused)
		maps.Copy(v.Failed, rec.Lost)
	}
	return v
}

// advance makes the next move of a rollout in steps. The caller holds
// db.writeMu.
func (s *stepsStrategy) advance(ctx context.Context, r *rollout, at time.Time) error {
	alive := s.fleet.candidates(r.rec.Group)
	s.db.mu.Lock()
	gone := slices.DeleteFunc(sortedKeys(r.gone), func(id binnacle.NodeID) bool { return !s.db.groupLocked(r.rec.Group).ahead[id] })
	s.db.mu.Unlock()
	left := s.fleet.departed(gone)
	serving := s.fleet.serving(r.rec.Group)
	checked, exam := s.guard(ctx, r, alive, left, at), s.examine(ctx, r, alive, left, at)
	return s.db.commit(ctx, r.name(), func(c *change) error {
		if r.rec.State == api.RolloutRollingBack {
			s.advanceRollback(c, r, at)
			return nil
		}
		if steps := resizedSteps(r.rec, len(c.groupLocked(r.rec.Group).ahead), serving); steps != nil {
			c.editRollout(r, func(rec *rolloutRecord) { rec.Steps = slices.Clone(steps) })
			return nil
		}
		v := s.viewLocked(r, alive, left, at)
		m := exam.examined(c, r, v, v.next())
		if r.rec.Guarded {
			m = v.guarded(m, checked)
		}
		m = s.boundedLocked(r, m, at)
		m.Reason = c.withNamesLocked(m.Reason)
		switch m.Kind {
		case moveAssign:
			s.assign(c, r, m.Nodes, at)
		case moveRelease:
			s.release(c, r, m.Nodes)
		case moveBake:
			s.bake(c, r, alive, at)
		case moveAsk:
			out := c.editRollout(r, func(rec *rolloutRecord) {
				rec.Steps[rec.Step].State, rec.Reason = api.StepAsking, m.Reason
			})
			c.record(events.RolloutAsks, out, "manager", m.Reason)
		case movePass:
			out := c.editRollout(r, func(rec *rolloutRecord) {
				rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepPassed, at
				rec.carryEvidence()
				rec.Step++
				rec.Gate, rec.Baseline, rec.Reason = nil, nil, ""
			})
			s.recordVerdict(c, out, out.Step-1)
		case moveComplete:
			return s.complete(c, r, checked, "", at)
		case moveGiveUp:
			return s.complete(c, r, checked, m.Reason, at)
		case moveRollBack:
			return s.rollBack(c, r, m.Reason, at)
		default:
			reason := m.Reason
			if r.rec.State == api.RolloutPaused {
				reason = r.rec.Reason
			}
			if r.unstored || r.rec.Reason != reason {
				c.editRollout(r, func(rec *rolloutRecord) { rec.Reason, rec.Unreached = reason, r.wait.isForReturn() })
			}
		}
		return nil
	})
}

// assign gives the revision to more nodes of the step.
func (s *stepsStrategy) assign(c *change, r *rollout, ids []binnacle.NodeID, at time.Time) {
	ahead := c.groupLocked(r.rec.Group).steps
	replanned := ids
	if c.groupLocked(r.rec.Group).desired.Sample != nil { // The newest nodes so far may no longer be watched.
		replanned = slices.Concat(ahead.newest(), ids)
	}
	ahead.Nodes = slices.Concat(ahead.Nodes, ids)
	crashes := make(map[binnacle.NodeID]uint64)
	var revived []binnacle.NodeID
	for _, id := range ids {
		n := c.nodeLocked(id)
		if n.reported {
			crashes[id] = n.ledger.Crashes
		}
		if n.ledger.Unavailable {
			revived = append(revived, id)
		}
	}
	begins := r.rec.Steps[r.rec.Step].State != api.StepRolling
	out := c.editRollout(r, func(rec *rolloutRecord) {
		step := &rec.Steps[rec.Step]
		if step.State == api.StepWaiting {
			step.State, step.Started = api.StepRolling, at
		} else if step.State != api.StepRolling {
			rec.interruptBake()
		}
		rec.Revived = slices.Concat(rec.Revived, revived)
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
		for _, id := range replanned {
			c.wakeLocked(c.nodeLocked(id))
		}
		c.observeAllLocked(r)
	})
	if begins {
		c.record(events.RolloutStep, out, "manager", fmt.Sprintf("step %d of %d: revision %d goes to %s", out.Step+1, len(out.Steps), out.To, listOf(ids)))
	}
}

// release takes nodes that have left out of the rollout. The step then assigns others, and bakes
// from the start. Step.Added keeps them, because their past may be the baseline.
func (s *stepsStrategy) release(c *change, r *rollout, ids []binnacle.NodeID) {
	released := setOf(ids)
	isReleased := func(id binnacle.NodeID) bool { return released[id] }
	ahead := c.groupLocked(r.rec.Group).steps
	ahead.Nodes = slices.DeleteFunc(slices.Clone(ahead.Nodes), isReleased)
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.interruptBake()
		rec.Pending, rec.Confirmed = slices.DeleteFunc(rec.Pending, isReleased), slices.DeleteFunc(rec.Confirmed, isReleased)
	})
	c.setAhead(r.rec.Group, ahead)
	c.done = append(c.done, func(int64) { c.wakeGroupLocked(r.rec.Group) })
	c.record(events.RolloutStep, out, "manager", fmt.Sprintf("step %d of %d continues without %s, which left", out.Step+1, len(out.Steps), listOf(ids)))
}

// interruptBake makes the current step bake from the start once its nodes have changed.
func (rec *rolloutRecord) interruptBake() {
	step := &rec.Steps[rec.Step]
	step.Verdict = nil
	if step.State != api.StepWaiting {
		step.State, step.BakeStarted = api.StepRolling, time.Time{}
	}
	rec.carryEvidence()
	rec.Gate, rec.Baseline, rec.Reason = nil, nil, ""
}

// carryEvidence keeps what the current gate has seen for the next one.
func (rec *rolloutRecord) carryEvidence() {
	v := rec.Steps[rec.Step].Verdict
	rec.Carried = cmp.Or(rec.Gate.Carry(v != nil && v.Result == api.VerdictPass), rec.Carried)
}

// bake starts the step's bake with a new gate.
func (s *stepsStrategy) bake(c *change, r *rollout, alive []candidate, at time.Time) {
	ahead := c.groupLocked(r.rec.Group).ahead
	before := !slices.ContainsFunc(alive, func(c candidate) bool { return !ahead[c.ID] })
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].BakeStarted = api.StepBaking, at
		rec.Gate, rec.Baseline, rec.Reason = cmp.Or(rec.Carried, &gate.State{}).Clone(), nil, ""
		rec.Gate.Before = before
	})
	control := "the other nodes"
	if before {
		control = "the same nodes before the step (there are no other nodes)"
	}
	n := len(out.Confirmed)
	c.record(events.RolloutBake, out, "manager", fmt.Sprintf("step %d of %d: %s %s confirmed and %s compared with %s for %v",
		out.Step+1, len(out.Steps), words.Count(n, "node"), words.Agree(n, "has", "have"), words.Agree(n, "is", "are"), control, seconds(out.Steps[out.Step].Bake)))
}

// complete makes the revision that of the whole group. With a failure, the rollout ends as failed.
func (s *stepsStrategy) complete(c *change, r *rollout, checked *trafficCheck, failure string, at time.Time) error {
	rev := c.revisionLocked(r.rec.Group, r.rec.To)
	if rev == nil {
		return fmt.Errorf("complete rollout %s: %w", rolloutID(r.number), c.noRevisionLocked(r.rec.Group, r.rec.To))
	}
	c.setGroup(r.rec.Group, desiredRecord{RevisionRef: rev.RevisionRef, Signature: rev.Signature, Since: at, Order: r.number}, stepsRecord{})
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepPassed, at
		rec.State, rec.Ended, rec.Gate, rec.Baseline, rec.Reason = api.RolloutCompleted, at, nil, nil, ""
		rec.Carried = nil
		for _, step := range rec.Steps {
			if step.Verdict != nil {
				rec.Untested = step.Verdict.Untested
			}
		}
		if checked != nil {
			rec.Untested, rec.Reason = checked.Untested, checked.Note
		}
		if failure != "" {
			rec.State, rec.Reason = api.RolloutFailed, failure
		}
		if len(rec.Refused) > 0 { // only a rollback gets this far with refusals
			id := firstKey(rec.Refused)
			rec.State, rec.Reason = api.RolloutFailed, c.withNamesLocked(fmt.Sprintf("node %s%s: %s; the other nodes have revision %d", id, andMore(len(rec.Refused)-1), rec.Refused[id], rec.To))
		}
	})
	s.recordVerdict(c, out, out.Step)
	if out.State == api.RolloutFailed {
		c.record(events.RolloutFailed, out, "manager", out.Reason)
		return nil
	}
	c.record(events.RolloutCompleted, out, "manager", fmt.Sprintf("revision %d confirmed by %s in %v", out.To, words.Count(len(out.Confirmed), "node"), out.Ended.Sub(out.Started).Round(time.Second)))
	return nil
}

// recordVerdict records how a step ended, if a gate checked it.
func (s *stepsStrategy) recordVerdict(c *change, r api.Rollout, i int) {
	step := r.Steps[i]
	if step.PromotedBy != "" || step.Verdict == nil { // a promotion was recorded when it happened
		return
	}
	short := *step.Verdict
	if len(encode(short)) > events.MaxEventBytes/2 { // the rollout keeps the full verdict
		short.Comparisons = nil
	}
	c.events = append(c.events, api.Event{Kind: events.RolloutVerdict, Group: r.Group, Actor: "manager",
		Message: fmt.Sprintf("%s: step %d of %d: %s: %s", r.ID, i+1, len(r.Steps), short.Result, short.Reason), Data: encode(short)})
}

// rollBack takes the revision of a rollout in steps away from all nodes that
// have it.
func (s *stepsStrategy) rollBack(c *change, r *rollout, reason string, at time.Time) error {
	desired, err := c.originLocked(r)
	if err != nil {
		return err
	}
	desired.Since = at
	if r.exposure.exposes(desired.Number) {
		reason += "; " + r.exposure.describe(desired.Number)
	}
	c.setGroup(r.rec.Group, desired, s.stillAheadLocked(r))
	c.noteRollback(r, desired.Number, reason)
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Steps[rec.Step].State, rec.Steps[rec.Step].Ended = api.StepFailed, at
		rec.State, rec.Gate, rec.Baseline, rec.Reason = api.RolloutRollingBack, nil, nil, reason
		rec.Carried = nil
	})
	s.recordVerdict(c, out, out.Step)
	c.record(events.RolloutRollingBack, out, "manager", fmt.Sprintf("rolling back to revision %d: %s", out.From, reason))
	return nil
}

// stillAheadLocked returns the nodes that keep the revision of a failed rollout for now.
// If nodes restart to change revisions, only a quarter of them roll back at a time.
// Otherwise none keep it.
func (s *stepsStrategy) stillAheadLocked(r *rollout) stepsRecord {
	ahead := s.db.groupLocked(r.rec.Group).steps
	var have []binnacle.NodeID // the others never applied it
	for _, id := range ahead.Nodes {
		if runsRevision(s.db.nodeLocked(id).ledger, ahead.desiredRecord) {
			have = append(have, id)
		}
	}
	n := maxPending(0, len(r.targets()))
	if len(have) <= n || !s.db.anyRestartsLocked(have) {
		return stepsRecord{}
	}
	ahead.Nodes = have[n:]
	return ahead
}

// rollbackWithin is how long nodes may take to go back before a failed rollout
// ends without them. They go back when they can.
const rollbackWithin = 10 * time.Minute

// advanceRollback ends a failed rollout once its nodes have confirmed the rollback.
func (s *stepsStrategy) advanceRollback(c *change, r *rollout, at time.Time) {
	var back, missing []binnacle.NodeID
	grp, away := c.groupLocked(r.rec.Group), r.away(at)
	for _, id := range slices.Sorted(maps.Keys(r.targets())) {
		n := c.nodeLocked(id)
		if grp.ahead[id] {
			continue // it rolls back in a later batch
		}
		if want, _ := grp.desiredFor(id, n); runsRevision(n.ledger, want) {
			back = append(back, id)
		} else if !away[id] {
			missing = append(missing, id)
		}
	}
	late := at.Sub(r.rec.Steps[r.rec.Step].Ended) >= rollbackWithin
	if (len(missing) > 0 || len(grp.ahead) > 0) && !late {
		if len(missing) == 0 {
			c.setAhead(r.rec.Group, s.stillAheadLocked(r))
			c.done = append(c.done, func(int64) { c.wakeGroupLocked(r.rec.Group) })
		}
		if !slices.Equal(back, r.rec.Returned) {
			c.editRollout(r, func(rec *rolloutRecord) { rec.Returned = back })
		}
		return
	}
	if len(grp.ahead) > 0 {
		c.setAhead(r.rec.Group, stepsRecord{})
		c.done = append(c.done, func(int64) { c.wakeGroupLocked(r.rec.Group) })
	}
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.Returned, rec.State, rec.Ended = back, api.RolloutFailed, at
		if len(missing) > 0 {
			rec.Reason += c.withNamesLocked("; not yet rolled back: " + listOf(missing))
		}
	})
	c.record(events.RolloutFailed, out, "manager", fmt.Sprintf("%s; %s %s back on revision %d", out.Reason, words.Count(len(back), "node"), words.Agree(len(back), "is", "are"), out.From))
}

// experimentLocked compares the nodes that are ahead with the rest of the group.
func (s *stepsStrategy) experimentLocked(rec rolloutRecord, alive []binnacle.NodeID, at time.Time) (measure.Experiment, bool) {
	step := rec.Steps[rec.Step]
	if step.State != api.StepBaking && step.State != api.StepAsking {
		return measure.Experiment{}, false
	}
	q := measure.Experiment{
		Canary:  measure.Cohort{Group: rec.Group, Revision: rec.To},
		Control: measure.Cohort{Group: rec.Group, Revision: rec.From},
		From:    step.BakeStarted, At: at, Before: rec.Gate.Before,
		Baseline:   measure.Cohort{Group: rec.Group, Revision: rec.From, Since: rec.FromSince},
		BaselineTo: rec.Started,
	}
	if q.Before {
		// No other nodes are left, so compare the step's nodes with their own past.
		q.Canary.Nodes = withPast(step.Added, rec.Revived)
		q.Baseline.Nodes = q.Canary.Nodes
		q.BaselineTo = step.Started
	} else {
		ahead := s.db.groupLocked(rec.Group).ahead
		q.Canary.Nodes = sortedKeys(ahead)
		for _, id := range alive {
			isUnavailable := s.db.nodes[id] != nil && s.db.nodes[id].ledger.Unavailable
			if !ahead[id] && !isUnavailable {
				q.Control.Nodes = append(q.Control.Nodes, id)
			}
		}
	}
	grp := s.db.groupLocked(rec.Group)
	q.Canary.Watched = grp.watchedOf(q.Canary.Nodes)
	q.Control.Watched = grp.watchedOf(q.Control.Nodes)
	q.Baseline.Watched = grp.watchedOf(q.Baseline.Nodes)
	q.BaselineFrom = q.BaselineTo.Add(-measure.BaselineFor)
	return q, true
}

func (s *stepsStrategy) applyVerdictLocked(r *rollout, _ measure.Experiment, v api.Verdict) bool {
	last := r.rec.Steps[r.rec.Step].Verdict
	r.setVerdict(v)
	return last == nil || last.Result != v.Result
}

// gateUnavailableLocked makes the verdict inconclusive, so that the step cannot pass on
// an old one.
func (s *stepsStrategy) gateUnavailableLocked(r *rollout, cause error) {
	v := api.Verdict{At: now()}
	if last := r.rec.Steps[r.rec.Step].Verdict; last != nil {
		v = *last
	}
	reason := describeUnreadable(cause)
	if v.Result == api.VerdictFail || v.Reason == reason {
		return
	}
	v.Result, v.Reason = api.VerdictInconclusive, reason
	r.setVerdict(v)
	r.unstored = true
}
