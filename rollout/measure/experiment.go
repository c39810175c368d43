package measure

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// BaselineFor is how long before a rollout its baseline begins.
const BaselineFor = 10 * time.Minute

// Experiment describes the cohorts and windows that a gate reads from telemetry.
type Experiment struct {
	Canary, Control Cohort
	// From is the begin of the bake, At the time of the look.
	From, At time.Time
	// Baseline is who served before the step, and from when on, up to
	// BaselineTo.
	Baseline     Cohort
	BaselineFrom time.Time
	BaselineTo   time.Time
	// Before says that the baseline is the control.
	Before bool
	// ByNode says that both sides run the same revision: roll-ups by endpoint,
	// which know no nodes, do not tell them apart.
	ByNode bool
}

// Baseline is the group's traffic before the step. It is read once and stored.
type Baseline struct {
	All       gate.Tally            `json:"all"`
	Endpoints map[string]gate.Tally `json:"endpoints,omitempty"`
	// Spells are the worst ones, the shortest first; only where the baseline is
	// the control.
	Spells []gate.Spell `json:"spells,omitempty"`
	// History is of the hours before, and Own the share of errors that the canary's
	// own nodes had all the time; only where other nodes are the control.
	History *gate.History `json:"history,omitempty"`
	Own     float64       `json:"own,omitempty"`
}

// annotate adds the nodes, windows and queries to a verdict.
func (q Experiment) annotate(v *api.Verdict) {
	v.From = q.From
	v.Canaries, v.Controls = Sample(q.Canary.Nodes), Sample(q.Control.Nodes)
	control, from, at := q.Control, q.From, time.Time{}
	if q.BaselineFrom.Before(q.BaselineTo) {
		v.BaselineFrom = q.BaselineFrom
	}
	if q.Before {
		v.Controls = Sample(q.Baseline.Nodes)
		control, from, at = q.Baseline, q.BaselineFrom, q.BaselineTo
	}
	for i := range v.Comparisons {
		c := &v.Comparisons[i]
		c.CanaryQuery = q.Canary.query(c, q.From, time.Time{})
		c.ControlQuery = control.query(c, from, at)
	}
}
