package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

const (
	// namedAfter is when a wait begins to name its nodes. Each change of a reason is a write, and most
	// waits are shorter.
	namedAfter = 20 * time.Second
	// answerWithin bounds a wait for live nodes. It ends before a push stops following by default.
	answerWithin = 4 * time.Minute
	// returnWithin bounds a wait for nodes that are gone.
	returnWithin = time.Hour
)

// wait is what a rollout needs from its nodes. The zero value needs nothing.
type wait struct {
	nodes  string // for people
	action string
	within time.Duration
	// endless is the whole reason of a wait that has no deadline, such as one for variables or files.
	endless string
}

// isForReturn reports whether no node is there that could take the revision.
func (w wait) isForReturn() bool { return w.within == returnWithin }

// waitLocked returns what r needs from its nodes. needsProof says that they must have served for a while.
func (m *memory) waitLocked(r *rollout, needsProof bool, at time.Time) wait {
	away := r.away(at)
	isAway := func(id binnacle.NodeID) bool { return away[id] }
	pending := slices.DeleteFunc(slices.Clone(r.rec.Pending), isAway)
	confirmed := slices.DeleteFunc(slices.Clone(r.rec.Confirmed), isAway)
	unproven := m.unprovenLocked(r, at)
	switch {
	case len(pending) > 0:
		return m.waitForLocked(r, pending, "apply the revision")
	case needsProof && len(unproven) > 0:
		return m.waitForLocked(r, unproven, "run the revision for 10 seconds and save it")
	case len(confirmed) > 0:
		return wait{}
	case len(away) > 0:
		return wait{nodes: listOf(sortedKeys(away)), action: "return", within: returnWithin}
	}
	return wait{nodes: "a node", action: "poll", within: returnWithin}
}

// await notes what r waits for. It returns a reason once that takes long, and reports whether the
// deadline has passed. The time starts over with each node that answers, and with each leader.
func (r *rollout) await(w wait, at time.Time) (reason string, late bool) {
	if w != r.wait {
		r.wait, r.waitSince = w, at
	}
	switch waited := at.Sub(r.waitSince); {
	case w.endless != "":
		return w.endless, false
	case w == wait{}, waited < namedAfter:
		return "", false
	case waited < w.within:
		deadline := r.waitSince.Add(w.within).Format(time.TimeOnly + " MST")
		return fmt.Sprintf("waiting until %s for %s to %s", deadline, w.nodes, w.action), false
	}
	return fmt.Sprintf("gave up after waiting %.0f minutes for %s to %s", w.within.Minutes(), w.nodes, w.action), true
}

// boundedLocked adds the deadline to the decision of an all-at-once rollout. As after a refusal, the other
// nodes keep the revision. So a rollout that no node has confirmed waits without a deadline, to watch those that return.
func (s *allStrategy) boundedLocked(r *rollout, d decision, awaited []binnacle.NodeID, at time.Time) decision {
	if d.State != api.RolloutRunning {
		return d
	}
	w := s.db.waitLocked(r, true, at)
	if w.isForReturn() && len(r.rec.Confirmed) == 0 {
		if len(awaited) > 0 {
			w.nodes = listOf(awaited)
		}
		w.endless = fmt.Sprintf("waiting for %s to return; the revision is watched then", w.nodes)
	}
	reason, late := r.await(w, at)
	if late {
		d.State = api.RolloutFailed
	}
	d.Reason = cmp.Or(reason, d.Reason)
	return d
}

// boundedLocked adds the deadline to a move. A bake has its own, and a pause has none.
func (s *stepsStrategy) boundedLocked(r *rollout, m move, at time.Time) move {
	var w wait
	step := r.rec.Steps[r.rec.Step].State
	isRolling := step == api.StepWaiting || step == api.StepRolling
	needsProof := m.Reason == waitsForProof || r.rec.Guarded
	if m.Kind == moveWait && r.rec.State == api.RolloutRunning && (isRolling || needsProof) {
		w = s.db.waitLocked(r, needsProof, at)
	}
	reason, late := r.await(w, at)
	switch {
	case late && r.rec.Rollback: // undoing it would bring the bad revision back
		m.Kind = moveGiveUp
	case late:
		m.Kind = moveRollBack
	}
	m.Reason = cmp.Or(reason, m.Reason)
	return m
}
