package rollout

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// node is what the service knows of one node.
type node struct {
	group        binnacle.Group // empty until its first poll or report
	name         string         // empty until its first report to this manager
	order        orderRecord
	orderVersion int64 // version of the order record; 0: none
	watches      []*PlanWatch
	gone         bool // forgotten
	ledger       ledgerRecord
	reported     bool // to this manager; otherwise the ledger may be a second old
	unstored     bool // the ledger is newer than the state
	drift        drift
	plan         builtPlan
}

// drift tracks a node that does not run its desired revision. It is not stored, because
// a restarted manager detects it again.
type drift struct {
	sha      string // of the desired revision
	since    time.Time
	reported bool
	tries    int
	retryAt  time.Time
}

// builtPlan is a plan with its ETag, and what it was made from.
type builtPlan struct {
	from planInputs
	plan api.Plan
	etag string
}

type planInputs struct {
	group                          binnacle.Group
	common, desired, steps, orders int64
	credentials                    api.CredentialPosition
}
