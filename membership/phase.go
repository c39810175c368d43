package membership

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// A node reports that it drains whenever it takes no traffic, whatever the cause. This file names the cause.

// setPhase names the phase of a node by its own reports. ApplyLedger adds its orders.
func (n *node) setPhase(view *api.Node) {
	view.Phase = api.NodePhase(view.State)
	view.PhaseSince = view.StateSince
	view.PhaseCause = view.StateCause

	report := n.contact.report
	unavailable := slices.IndexFunc(view.Conditions, func(c api.Condition) bool { return c.Kind == api.CondUnavailable })
	stopped := n.signs.DrainingSince
	switch {
	case unavailable >= 0:
		c := view.Conditions[unavailable]
		enterPhase(view, api.NodePhaseUnavailable, c.Since, c.Cause)
	case view.State != api.Alive || stopped.IsZero():
	case report == nil:
		enterPhase(view, api.NodePhaseUnknown, stopped, "it took no traffic, and has not yet reported to this manager")
	case report.Status.NotReady:
		enterPhase(view, api.NodePhaseNotReady, stopped, "it fails its health check until it runs a revision of its group")
	default:
		enterPhase(view, api.NodePhaseDraining, stopped, "it receives no new traffic")
	}
}

func enterPhase(n *api.Node, phase api.NodePhase, since time.Time, cause string) {
	n.Phase = phase
	n.PhaseSince = since
	n.PhaseCause = cause
}

// impliedConditions has the kinds of conditions that add nothing to a phase.
var impliedConditions = map[api.NodePhase][]string{
	api.NodePhaseUnavailable: {api.CondUnavailable, api.CondNotReady, api.CondDraining, api.CondDrifted},
	api.NodePhaseNotReady:    {api.CondNotReady, api.CondDraining},
	api.NodePhaseDraining:    {api.CondDraining},
	api.NodePhaseResuming:    {api.CondDraining},
	api.NodePhaseUnknown:     {api.CondDraining},
}

// ApplyLedger completes the phase of a node from the registry, once the caller has added its ledger.
// It also sets what the node runs, and marks the conditions that the phase implies.
func ApplyLedger(n *api.Node) {
	isOrdered := n.Ledger != nil && n.Ledger.Drain
	switch {
	case isOrdered && n.Phase == api.NodePhaseAlive:
		enterPhase(n, api.NodePhaseDrainPending, time.Time{}, "it has not yet confirmed the order to drain")
	case !isOrdered && n.Phase == api.NodePhaseDraining:
		enterPhase(n, api.NodePhaseResuming, time.Time{}, "it has not yet confirmed that it takes traffic again")
	}
	n.Runs = whatRuns(n)
	for i, c := range n.Conditions {
		n.Conditions[i].Implied = slices.Contains(impliedConditions[n.Phase], c.Kind)
	}
}

func whatRuns(n *api.Node) api.NodeRuns {
	switch {
	case n.Phase == api.NodePhaseUnavailable:
		return api.RunsNothing
	case n.Ledger == nil || n.Phase == api.NodePhaseUnknown:
		return api.RunsUnknown
	case n.Ledger.Applied != nil && n.Ledger.Applied.Number > 0:
		return api.RunsRevision
	}
	return api.RunsOwnFile
}
