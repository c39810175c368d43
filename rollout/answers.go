package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// answer is what one node's ledger says about a rollout to a revision.
type answer uint8

const (
	pending answer = iota
	confirmed
	refused
)

// answerOf derives a node's answer to a rollout from its ledger. stale is the time of
// the attempt that the ledger showed when the rollout began, if that was a failure with
// the same revision: it is no answer to this rollout.
func answerOf(sha string, attempted, applied *api.LedgerEntry, stale time.Time) answer {
	switch {
	case applied != nil && applied.SHA256 == sha:
		return confirmed
	case attempted != nil && attempted.SHA256 == sha && attempted.Error != "" && (stale.IsZero() || attempted.Time.After(stale)):
		return refused
	}
	return pending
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

// observeLocked applies a node's new ledger to the running rollout of its group. It
// returns the text of an event if the node refused just now.
func (s *Service) observeLocked(id binnacle.NodeID, n *node) string {
	if n.ledger.Attempted.GivenUp() {
		s.wakeRun() // also when the rollout has ended
	}
	r := s.runningLocked(n.group)
	if r == nil {
		return ""
	}
	if r.rec.State == api.RolloutRollingBack || r.rec.Strategy == StrategyRestart {
		s.wakeRun() // Run looks at ledgers itself
		return ""
	}
	was := r.failure(id)
	if !r.observe(id, n) {
		return ""
	}
	s.wakeRun()
	switch is := r.failure(id); {
	case is == "" || was != "":
		return ""
	case r.rec.Lost[id] != "":
		return fmt.Sprintf("%s: %s", r.rec.ID, is)
	default:
		return fmt.Sprintf("%s: revision %d was refused: %s", r.rec.ID, r.rec.To, is)
	}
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
	if r.lost(id, n, is, isConfirmed) {
		return true
	}
	switch {
	case is == confirmed && isConfirmed, is == pending && isPending,
		is == refused && isRefused && message == r.refusal(n.ledger.Attempted),
		// It was confirmed. That it runs something else by now is drift, which
		// its ledger shows.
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
	case confirmed:
		r.rec.Confirmed = slices.Insert(r.rec.Confirmed, j, id)
	case refused:
		if r.rec.Refused == nil {
			r.rec.Refused = make(map[binnacle.NodeID]string)
		}
		r.rec.Refused[id] = r.refusal(n.ledger.Attempted)
	case pending:
		r.rec.Pending = insertSorted(r.rec.Pending, id)
	}
	r.unstored = true
	return true
}

// refusal is the line that says why a node refused the revision. All of what it
// reported is in its ledger.
func (r *rollout) refusal(a *api.LedgerEntry) string {
	if a.GivenUp() {
		return crashed(r.rec.To)
	}
	if cause, ok := strings.CutPrefix(a.Summary(), api.DiedApplying); ok {
		return crashed(r.rec.To) + cause
	}
	return a.Summary()
}

// lost records why an assigned node fails to run the revision: its worker crashed, or
// it left the revision. It reports whether that is news.
func (r *rollout) lost(id binnacle.NodeID, n *node, is answer, isConfirmed bool) bool {
	why := ""
	switch before, counted := r.rec.Crashes[id]; {
	case r.rec.Strategy != StrategySteps || !n.heard || counted && n.ledger.Crashes == before:
	case !counted || n.ledger.Crashes < before || is == pending:
		// The count begins here: this manager knew none, it is another agent, which
		// counts anew, or what ran before crashed.
		if r.rec.Crashes == nil {
			r.rec.Crashes = make(map[binnacle.NodeID]uint64)
		}
		r.rec.Crashes[id], r.unstored = n.ledger.Crashes, true
	default:
		why = crashed(r.rec.To)
	}
	a := n.ledger.Attempted
	left := is == refused || isConfirmed && a != nil && a.Error != "" && a.SHA256 == r.rec.SHA256 &&
		n.ledger.Applied != nil && a.Time.After(n.ledger.Applied.Time)
	if left && (a.GivenUp() || isConfirmed && r.rec.Strategy == StrategySteps) {
		why = r.refusal(a)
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

// observeAllLocked classifies all nodes of a rollout again.
func (s *Service) observeAllLocked(r *rollout) {
	for id := range r.targets() {
		if n := s.nodes[id]; n != nil {
			r.observe(id, n)
		}
	}
}

func firstKey(m map[binnacle.NodeID]string) binnacle.NodeID {
	return slices.Min(slices.Collect(maps.Keys(m)))
}

func setOf(ids []binnacle.NodeID) map[binnacle.NodeID]bool {
	out := make(map[binnacle.NodeID]bool, len(ids))
	for _, id := range ids {
		out[id] = true
	}
	return out
}

func insertSorted(ids []binnacle.NodeID, id binnacle.NodeID) []binnacle.NodeID {
	i, _ := slices.BinarySearch(ids, id)
	return slices.Insert(ids, i, id)
}

// forget takes a node out of those that have to confirm.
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
