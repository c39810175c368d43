package rollout

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// Strategies of a rollout.
const (
	// StrategyAll tells all nodes of the group at once.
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
	// awayAfter is how long a node that should confirm may be gone before a
	// rollout goes on without it. It gets the revision when it is back.
	awayAfter = time.Minute
)

// rollout is one rollout in memory. The service's mu guards it.
type rollout struct {
	number  uint64
	rec     rolloutRecord
	version int64
	// unstored: rec has answers that the state does not have yet.
	unstored bool
	// gone says since when a pending node is not alive. It is not kept: after a
	// restart the time begins anew.
	gone map[binnacle.NodeID]time.Time
}

type rolloutRecord struct {
	api.Rollout
	SHA256   string `json:"sha256"`
	Rollback bool   `json:"rollback,omitempty"`
	// GathersUntil is set for a rollout of edits (gather.go). It begins no earlier.
	GathersUntil time.Time `json:"gathers_until,omitzero"`
	// Before is the order by which the group ran From.
	Before uint64 `json:"before,omitempty"`
	// Stale has the time of failed attempts with the same revision from before
	// the rollout.
	Stale map[binnacle.NodeID]time.Time `json:"stale,omitempty"`
	// Crashes is how often the worker of a node had crashed when the node got the
	// revision, in steps. Lost says why nodes that got the revision do not run it any
	// more.
	Crashes map[binnacle.NodeID]uint64 `json:"crashes,omitempty"`
	Lost    map[binnacle.NodeID]string `json:"lost,omitempty"`
	// Gate is what the gate of the step remembers, Baseline what served before
	// it. Neither is changed, only replaced.
	Gate     *gate.State       `json:"gate,omitempty"`
	Baseline *measure.Baseline `json:"baseline,omitempty"`
	// Restart is the one under way, of strategy "restart", and Restarted are the
	// nodes that had theirs.
	Restart   *nodeRestart `json:"turn,omitempty"`
	Restarted []restarted  `json:"restarted,omitempty"`
}

func (r rolloutRecord) clone() rolloutRecord {
	r.Confirmed = slices.Clone(r.Confirmed)
	r.Pending = slices.Clone(r.Pending)
	r.Refused = maps.Clone(r.Refused)
	r.Steps = slices.Clone(r.Steps) // what they hold is replaced, never changed
	r.Returned = slices.Clone(r.Returned)
	r.Stale = maps.Clone(r.Stale)
	r.Crashes = maps.Clone(r.Crashes)
	r.Lost = maps.Clone(r.Lost)
	return r
}

// active reports whether the rollout has begun and not ended.
func (r *rollout) active() bool {
	return !r.rec.State.Ended() && r.rec.State != api.RolloutQueued
}

func rolloutID(number uint64) string { return "r" + strconv.FormatUint(number, 10) }

// name is the rollout in errors. It needs no lock.
func (r *rollout) name() string { return "rollout " + rolloutID(r.number) }

// away says which nodes have been gone for awayAfter.
func (r *rollout) away(at time.Time) map[binnacle.NodeID]bool {
	away := make(map[binnacle.NodeID]bool, len(r.gone))
	for id, since := range r.gone {
		away[id] = at.Sub(since) >= awayAfter
	}
	return away
}
