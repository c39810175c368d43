package rollout

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// An unavailable node serves nothing, so a revision cannot harm its clients, and it has no traffic to preview or to
// compare with. A rollout in steps gives it the revision at once.

// servesNothing says why an unavailable node takes no part in a preview.
const servesNothing = "it serves nothing"

// unavailableLocked returns those of some nodes that are unavailable.
func (m *memory) unavailableLocked(nodes []candidate) map[binnacle.NodeID]bool {
	found := map[binnacle.NodeID]bool{}
	for _, c := range nodes {
		if n := m.nodes[c.ID]; n != nil && n.ledger.Unavailable {
			found[c.ID] = true
		}
	}
	return found
}

// toRevive returns the unavailable nodes that lack the revision.
func (v stepsView) toRevive() []binnacle.NodeID {
	return slices.DeleteFunc(sortedKeys(v.Unavailable), func(id binnacle.NodeID) bool { return v.Assigned[id] })
}

// hasControl reports whether a node serves without the revision.
func (v stepsView) hasControl() bool {
	return slices.ContainsFunc(v.Alive, func(c candidate) bool { return !v.Assigned[c.ID] && !v.Unavailable[c.ID] })
}

// canCompare reports whether a gate has other nodes to compare a step's nodes with, or else their own past.
func (v stepsView) canCompare(s api.RolloutStep) bool {
	return v.hasControl() || len(withPast(s.Added, v.Revived)) > 0
}

// withPast returns those of some nodes that served before they got the revision, sorted.
func withPast(nodes, revived []binnacle.NodeID) []binnacle.NodeID {
	wasUnavailable := setOf(revived)
	return slices.DeleteFunc(slices.Sorted(slices.Values(nodes)), func(id binnacle.NodeID) bool { return wasUnavailable[id] })
}

// refusalsLocked returns what some nodes have against the target of a rollback, whose text is config. The refusal
// of a node that has not tried the target has no time.
func (m *memory) refusalsLocked(plan api.RollbackPlan, config []byte, ids []binnacle.NodeID) (found []api.NodeRefusal) {
	rev, left := m.revisionLocked(plan.Group, plan.To), m.revisionLocked(plan.Group, plan.From)
	if rev == nil {
		return nil
	}
	needs := neededValues{config: config, known: map[string]bool{}}
	for _, id := range slices.Sorted(slices.Values(ids)) {
		node := m.nodes[id]
		if node == nil || isRevision(node.ledger.Applied, rev.SHA256) {
			continue
		}
		if e := node.ledger.refusalOf(rev.SHA256); e != nil {
			found = append(found, api.NodeRefusal{Node: id, Name: node.name, Time: e.Time, Error: e.Summary(), Missing: e.Missing})
			continue
		}
		if left == nil {
			continue
		}
		if missing := words.And(needs.among(missingNames(node.ledger.refusalOf(left.SHA256)))); missing != "" {
			why := fmt.Sprintf("it lacks %s, which revision %d needs too", missing, rev.Number)
			found = append(found, api.NodeRefusal{Node: id, Name: node.name, Error: why, Missing: missing})
		}
	}
	return found
}

// refusalOf returns the node's last failure with a configuration that it does not run, or nil.
func (l ledgerRecord) refusalOf(sha string) *api.LedgerEntry {
	if isRevision(l.Applied, sha) {
		return nil
	}
	for _, e := range append([]*api.LedgerEntry{l.Attempted}, l.Refused...) {
		if isRevision(e, sha) && e.Error != "" {
			return e
		}
	}
	return nil
}
