package measure

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// BaselineFor is how long before a rollout its baseline begins.
const BaselineFor = 10 * time.Minute

// An endpoint with fewer than thinBaseline requests in that time is also compared with pastFor.
// pastTimeout leaves most of an evaluation's time to the other queries.
const thinBaseline, pastFor, pastTimeout = 20, time.Hour, 5 * time.Second

// Experiment describes the cohorts and windows that a gate reads from telemetry.
type Experiment struct {
	Canary, Control Cohort
	// From is the start of the bake, and At the time of this evaluation.
	From, At time.Time
	// Baseline is the cohort that served before the step, from BaselineFrom to BaselineTo.
	Baseline     Cohort
	BaselineFrom time.Time
	BaselineTo   time.Time
	// Before is set if the baseline serves as the control.
	Before bool
	// ByNode is set if both cohorts run the same revision. Endpoints are not compared
	// then, because their roll-ups have no node label.
	ByNode bool
	// Changes is what the revision changes, and Intent what the operator expects of it.
	Changes gate.Changes
	Intent  Intent
	// Consumers may be nil. RemovedKeys names the API keys that the revision removes, whose consumers
	// are meant to lose access.
	Consumers   tally.Consumers
	RemovedKeys []string

	// excused holds the ejected hosts that the revision is not to blame for. Their calls do not count.
	excused []binnacle.BackendID
}

// Baseline is the group's traffic before the step. It is read once and stored.
type Baseline struct {
	All       gate.Tally            `json:"all"`
	Endpoints map[string]gate.Tally `json:"endpoints,omitempty"`
	// Past has a longer time for the affected endpoints that had few requests.
	Past map[string]gate.Counts `json:"past,omitempty"`
	// Spells holds the peak error rates, shortest window first. It is set only if the
	// baseline is the control.
	Spells []gate.Spell `json:"spells,omitempty"`
	// History covers the hours before the rollout. Own is the error rate that the canary's
	// nodes had throughout them. Both are set only if other nodes are the control.
	History *gate.History `json:"history,omitempty"`
	Own     float64       `json:"own,omitempty"`
}

// annotate adds the nodes, windows and queries to a verdict.
func (q Experiment) annotate(v *api.Verdict) {
	v.From = q.From
	v.Canaries, v.Controls = q.Canary.sample(), q.Control.sample()
	control, from, at := q.Control.watched(), q.From, time.Time{}
	if q.BaselineFrom.Before(q.BaselineTo) {
		v.BaselineFrom = q.BaselineFrom
	}
	if q.Before {
		v.Controls = q.Baseline.sample()
		control, from, at = q.Baseline, q.BaselineFrom, q.BaselineTo
	}
	for i := range v.Comparisons {
		c := &v.Comparisons[i]
		c.CanaryQuery = q.Canary.query(c, q.From, time.Time{}, q.At)
		c.ControlQuery = control.query(c, from, at, q.At)
	}
}
