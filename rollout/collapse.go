package rollout

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// collapseTimeout bounds the queries of one check, which hold up other rollouts.
	collapseTimeout = 5 * time.Second
	// collapseBaseline is how much of the time before a rollout it is compared with.
	collapseBaseline = time.Minute
	// collapsePatience is how long a check may wait for more requests. A stock KrakenD reports
	// every 30 s.
	collapsePatience = 45 * time.Second
)

// waitsForRequests is the reason of a rollout whose check is undecided.
const waitsForRequests = "waiting for more requests to check that the revision works"

// collapseChecker finds out whether success has collapsed during a rollout that has no gate.
type collapseChecker struct {
	db        *store
	differ    *differ
	telemetry Telemetry // may be nil
}

// trafficCheck is the result of one check. The zero value lets the rollout go on.
type trafficCheck struct {
	// Failing describes the collapse, if there is one.
	Failing string
	// Undecided is set if more requests may show a collapse.
	Undecided bool
	// Untested lists the changed endpoints without requests.
	Untested []string
	// Note says why the traffic could not be checked, or what is still in doubt.
	Note string
}

// check compares the nodes that have confirmed with their last minute before the rollout. A
// rollback is not checked: it must not be undone. The caller does not hold db.mu.
func (cc *collapseChecker) check(ctx context.Context, r *rollout, at time.Time) trafficCheck {
	cc.db.mu.Lock()
	rec := r.rec.clone()
	some := cc.db.groupLocked(rec.Group).watchedOf(rec.Confirmed)
	if some == nil {
		some = measure.Sample(rec.Confirmed)
	}
	applied := rec.Started
	if rec.isLate() {
		applied = rec.Reached
	}
	for _, id := range some {
		// The node's clock may be wrong, so its time counts only within the rollout.
		if e := cc.db.nodeLocked(id).ledger.Applied; e != nil && e.Time.After(applied) && e.Time.Before(at) {
			applied = e.Time
		}
	}
	cc.db.mu.Unlock()
	if cc.telemetry == nil || rec.Rollback || len(some) == 0 {
		return trafficCheck{}
	}
	ctx, cancel := context.WithTimeout(ctx, collapseTimeout)
	defer cancel()
	q := measure.Experiment{
		// A node's export at the swap still holds requests of the previous revision.
		Canary: measure.Cohort{Group: rec.Group, Revision: rec.To, Nodes: some, Since: applied.Add(time.Second)},
		From:   rec.Started, At: at,
		Baseline:     measure.Cohort{Group: rec.Group, Revision: rec.From, Nodes: some, Since: rec.FromSince},
		BaselineFrom: rec.Started.Add(-collapseBaseline), BaselineTo: rec.Started,
		Intent: intentOf(rec.Rollout),
	}
	if rec.isLate() {
		rec.moveToArrival(&q)
	}
	q.Changes, _ = cc.differ.changes(ctx, rec.Group, rec.From, rec.To)
	found, err := measure.FindCollapse(ctx, cc.telemetry, q)
	if err != nil {
		return trafficCheck{Note: "the traffic was not checked, because " + describeUnreadable(err)}
	}
	if found.Reason != "" {
		return trafficCheck{Failing: fmt.Sprintf("with revision %d, %s", rec.To, found.Reason)}
	}
	// Programs that restart for a revision report at an interval of their own, and a late node may have no clients yet.
	undecided := found.Suspected || found.Silent && (rec.Guarded || rec.isLate())
	return trafficCheck{Undecided: undecided && at.Sub(applied) < collapsePatience, Untested: found.Untested, Note: found.Doubt}
}

// needsCheck reports whether the traffic must be checked before move m of a guarded rollout.
func (v stepsView) needsCheck(m move) bool {
	return m.Kind == moveComplete || m.Kind == moveAssign && len(v.Confirmed) > 0
}

// guard checks the traffic of a guarded rollout if its next move needs that, and returns nil otherwise.
func (s *stepsStrategy) guard(ctx context.Context, r *rollout, alive []candidate, left map[binnacle.NodeID]bool, at time.Time) *trafficCheck {
	s.db.mu.Lock()
	needed := r.rec.Guarded && r.rec.State != api.RolloutRollingBack
	if needed {
		v := s.viewLocked(r, alive, left, at)
		needed = v.needsCheck(v.next())
	}
	s.db.mu.Unlock()
	if !needed {
		return nil
	}
	return new(s.checker.check(ctx, r, at))
}

// guarded returns the move of a guarded rollout in place of m. The second node waits until the
// first has served. Later ones wait for nothing, so that a large group takes no longer than it must.
func (v stepsView) guarded(m move, checked *trafficCheck) move {
	first := len(v.Confirmed) == 1
	switch {
	case !v.needsCheck(m):
		return m
	case checked == nil: // the move became possible just now
		return move{}
	case checked.Failing != "":
		return move{Kind: moveRollBack, Reason: checked.Failing}
	case first && v.Unproven > 0:
		return move{Reason: "waiting until the first node has run the revision for 10 seconds"}
	case first && checked.Undecided:
		return move{Reason: waitsForRequests}
	}
	return m
}
