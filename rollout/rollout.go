package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Strategies of a rollout.
const (
	// StrategyAll updates all nodes of the group at once.
	StrategyAll = "all"
	// StrategySteps goes in steps with gates between them.
	StrategySteps = "steps"
	// StrategyRestart restarts the nodes of the group one after the other.
	StrategyRestart = "restart"
)

// What happens to a rollout under way when another one is started.
const (
	// WhenBusySupersede ends it.
	WhenBusySupersede = "supersede"
	// WhenBusyQueue waits for its end.
	WhenBusyQueue = "queue"
)

const (
	// keepRollouts bounds the rollouts kept, over all groups.
	keepRollouts = 500
	// keepOfGroup is how many of its newest rollouts a group keeps beyond that bound.
	keepOfGroup = 20
	// maxAbsent bounds the absent nodes that a rollout lists.
	maxAbsent = 50
	// awayAfter is how long a node that should confirm may be gone before a
	// rollout goes on without it. It gets the revision when it is back.
	awayAfter = time.Minute
)

// rollout is one rollout in memory. memory.mu guards it.
type rollout struct {
	number  uint64
	rec     rolloutRecord
	version int64
	// unstored is set if rec has changes that are not stored yet.
	unstored bool
	// gone holds the time at which each missing target disappeared. It is not stored, so
	// the times start over after a restart.
	gone map[binnacle.NodeID]time.Time
	// exam is nil until the rollout has come to its examples. db.writeMu guards it.
	exam *exam
	// exposure is what its undoing loses. It is not stored, and db.writeMu guards it.
	exposure exposure
	// wait is what it has needed from its nodes since waitSince. Neither is stored.
	wait      wait
	waitSince time.Time
}

func rolloutID(number uint64) string { return "r" + strconv.FormatUint(number, 10) }

// name identifies the rollout in errors. It needs no lock.
func (r *rollout) name() string { return "rollout " + rolloutID(r.number) }

// active reports whether the rollout has begun and not ended.
func (r *rollout) active() bool {
	return !r.rec.State.Ended() && r.rec.State != api.RolloutQueued
}

// away reports which nodes have been gone for awayAfter.
func (r *rollout) away(at time.Time) map[binnacle.NodeID]bool {
	away := make(map[binnacle.NodeID]bool, len(r.gone))
	for id, since := range r.gone {
		away[id] = at.Sub(since) >= awayAfter
	}
	return away
}

// setVerdict replaces the verdict of the current step.
func (r *rollout) setVerdict(v api.Verdict) {
	r.rec.Steps = slices.Clone(r.rec.Steps) // a clone that is being encoded may share it
	r.rec.Steps[r.rec.Step].Verdict = &v
}

// answer is what one node's ledger says about a rollout to a revision.
type answer uint8

const (
	answerPending answer = iota
	answerConfirmed
	answerRefused
)

// answerOf derives a node's answer to a rollout from its ledger. stale is the time of a
// failed attempt at the same revision before the rollout began, which does not count.
func answerOf(sha string, attempted, applied *api.LedgerEntry, stale time.Time) answer {
	switch {
	case isRevision(applied, sha):
		return answerConfirmed
	case attempted != nil && attempted.SHA256 == sha && attempted.Error != "" && (stale.IsZero() || attempted.Time.After(stale)):
		return answerRefused
	}
	return answerPending
}

// targets are the nodes that have to confirm.
func (r *rollout) targets() map[binnacle.NodeID]struct{} {
	out := make(map[binnacle.NodeID]struct{}, len(r.rec.Pending))
	for _, ids := range [][]binnacle.NodeID{r.rec.Pending, r.rec.Confirmed, slices.Collect(maps.Keys(r.rec.Refused))} {
		for _, id := range ids {
			out[id] = struct{}{}
		}
	}
	return out
}

// failure says why a node does not run the revision, or is empty.
func (r *rollout) failure(id binnacle.NodeID) string {
	return cmp.Or(r.rec.Lost[id], r.rec.Refused[id])
}

// observe classifies a node as pending, confirmed or refused by its ledger, and reports
// whether that changed. A node that need not confirm changes nothing.
func (r *rollout) observe(id binnacle.NodeID, n *node) bool {
	i, isPending := slices.BinarySearch(r.rec.Pending, id)
	j, isConfirmed := slices.BinarySearch(r.rec.Confirmed, id)
	message, isRefused := r.rec.Refused[id]
	if !isPending && !isConfirmed && !isRefused {
		return false
	}
	is := answerOf(r.rec.SHA256, n.ledger.Attempted, n.ledger.Applied, r.rec.Stale[id])
	isExcused := is == answerRefused && isPending && r.lacksAsBefore(n.ledger)
	if isExcused {
		r.excuse(id, n.ledger.Attempted)
		is = answerPending
	}
	if r.markLost(id, n, is, isConfirmed) || isExcused {
		return true
	}
	switch {
	case is == answerConfirmed && isConfirmed, is == answerPending && isPending,
		is == answerRefused && isRefused && message == r.refusalReason(n.ledger.Attempted),
		// A confirmation is final. If the node runs something else now, that is drift.
		isConfirmed:
		return false
	}
	switch {
	case isPending:
		r.rec.Pending = slices.Delete(r.rec.Pending, i, i+1)
	case isRefused:
		delete(r.rec.Refused, id)
	}
	switch is {
	case answerConfirmed:
		r.rec.Confirmed = slices.Insert(r.rec.Confirmed, j, id)
		r.rec.Reached = cmp.Or(r.rec.Reached, now())
	case answerRefused:
		if r.rec.Refused == nil {
			r.rec.Refused = make(map[binnacle.NodeID]string)
		}
		r.rec.Refused[id] = r.refusalReason(n.ledger.Attempted)
	case answerPending:
		r.rec.Pending = insertSorted(r.rec.Pending, id)
	}
	r.unstored = true
	return true
}

// refusalReason returns a one-line reason why a node refused the revision. Its ledger has the
// full text.
func (r *rollout) refusalReason(a *api.LedgerEntry) string {
	if a.GivenUp() {
		return describeCrash(r.rec.To)
	}
	if cause, ok := strings.CutPrefix(a.Summary(), api.DiedApplying); ok {
		return describeCrash(r.rec.To) + cause
	}
	return a.Summary()
}

// markLost records why an assigned node fails to run the revision: its worker crashed,
// or it left the revision. It reports whether the record changed.
func (r *rollout) markLost(id binnacle.NodeID, n *node, is answer, isConfirmed bool) bool {
	why := ""
	switch before, counted := r.rec.Crashes[id]; {
	case r.rec.Strategy != StrategySteps || !n.reported || counted && n.ledger.Crashes == before:
	case !counted || n.ledger.Crashes < before || is == answerPending:
		// Start counting anew: there is no earlier count, the agent has restarted, or the
		// crash happened on the previous revision.
		if r.rec.Crashes == nil {
			r.rec.Crashes = make(map[binnacle.NodeID]uint64)
		}
		r.rec.Crashes[id], r.unstored = n.ledger.Crashes, true
	default:
		why = describeCrash(r.rec.To)
	}
	a := n.ledger.Attempted
	left := is == answerRefused || isConfirmed && a != nil && a.Error != "" && a.SHA256 == r.rec.SHA256 &&
		n.ledger.Applied != nil && a.Time.After(n.ledger.Applied.Time)
	// A node that ran the revision, and now lacks a variable or a file, says nothing about the revision.
	if left && (a.GivenUp() || isConfirmed && r.rec.Strategy == StrategySteps && a.Missing == "") {
		why = r.refusalReason(a)
	}
	if why == "" || r.rec.Lost[id] != "" {
		return false
	}
	if r.rec.Lost == nil {
		r.rec.Lost = make(map[binnacle.NodeID]string)
	}
	r.rec.Lost[id] = why
	r.unstored = true
	return true
}

// forget removes a node from the rollout's targets.
func (r *rollout) forget(id binnacle.NodeID) {
	is := func(have binnacle.NodeID) bool { return have == id }
	before := len(r.rec.Pending) + len(r.rec.Confirmed) + len(r.rec.Refused)
	r.rec.Pending = slices.DeleteFunc(r.rec.Pending, is)
	r.rec.Confirmed = slices.DeleteFunc(r.rec.Confirmed, is)
	delete(r.rec.Refused, id)
	delete(r.rec.Lost, id)
	delete(r.gone, id)
	r.unstored = r.unstored || before != len(r.rec.Pending)+len(r.rec.Confirmed)+len(r.rec.Refused)
}
