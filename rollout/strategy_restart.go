package rollout

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// restartStrategy restarts the nodes of a group one at a time. Each node drains,
// restarts and takes traffic again before the next one drains. The rollout fails if a
// worker crashes, an order fails, or the gate finds a restarted node worse than the rest.
type restartStrategy struct {
	db        *store
	fleet     *fleet
	telemetry Telemetry // may be nil
}

func (s *restartStrategy) begin(c *change, r *rollout, alive []candidate) (string, error) {
	desired := c.groupLocked(r.rec.Group).desired
	desired.beginWatching(alive, 0) // A large group has no gate.
	r.rec.To, r.rec.SHA256 = desired.Number, desired.SHA256
	c.setGroup(r.rec.Group, desired, stepsRecord{})
	return "rolling restart of " + words.Count(len(alive), "node"), nil
}

const (
	// idleFor is how long a node must go without requests to count as idle. It covers two
	// exports.
	idleFor = 5 * time.Second
	// drainWithin is how long a node may take to become idle. Its worker
	// finishes what it has in flight in any case.
	drainWithin = 30 * time.Second
	// stageWithin is the timeout of each stage.
	stageWithin = 2 * time.Minute
)

// restartView is all that the next stage of a node's restart depends on.
type restartView struct {
	Now     time.Time
	Restart nodeRestart
	// Alive is set if the node polls. The fields below it come from its ledger.
	Alive       bool
	Draining    bool
	Serving     bool
	Done        string // the last restart order carried out
	RunsDesired bool
	Error       string // of the last attempt
}

// next returns the next stage, whether the restart is done, and the reason if it failed.
func (v restartView) next() (next stage, done bool, failed string) {
	t := v.Restart
	if v.Now.Sub(t.Since) > stageWithin {
		return t.Stage, false, fmt.Sprintf("it has been in the stage %q for more than %v", t.Stage, stageWithin)
	}
	switch t.Stage {
	case stageDrain:
		if v.Draining {
			return stageIdle, false, ""
		}
	case stageIdle:
		idle := !t.Still.IsZero() && v.Now.Sub(t.Still) >= idleFor
		if idle || v.Now.Sub(t.Since) >= drainWithin {
			return stageRestart, false, ""
		}
	case stageRestart:
		if v.Done != t.Order {
			return t.Stage, false, ""
		}
		if strings.HasPrefix(v.Error, "restart order "+t.Order) {
			return t.Stage, false, v.Error
		}
		if v.RunsDesired && v.Serving {
			return stageReady, false, ""
		}
	case stageReady:
		return stageReady, v.Alive && v.Serving && v.RunsDesired && v.Draining == t.Drained, ""
	}
	return t.Stage, false, ""
}

// advance moves a rolling restart on. The caller holds db.writeMu.
func (s *restartStrategy) advance(ctx context.Context, r *rollout, at time.Time) error {
	alive := s.fleet.candidates(r.rec.Group)
	s.db.mu.Lock()
	current := r.rec.Restart
	s.db.mu.Unlock()
	if current != nil {
		observed := *current
		s.trackIdle(ctx, r.rec.Group, &observed, at)
		current = &observed
	}
	return s.db.commit(ctx, r.name(), func(c *change) error {
		switch {
		case len(r.rec.Lost) > 0:
			id := firstKey(r.rec.Lost)
			s.end(c, r, fmt.Sprintf("node %s: %s", id, r.rec.Lost[id]), at)
		case current != nil:
			s.advanceNode(c, r, *current, alive, at)
		case r.rec.State != api.RolloutPaused:
			s.restartNext(c, r, alive, at)
		}
		return nil
	})
}

// restartNext begins with the next node, or ends the rolling restart.
func (s *restartStrategy) restartNext(c *change, r *rollout, alive []candidate, at time.Time) {
	have, free := partition(alive, setOf(r.rec.Confirmed))
	next := choose(have, free, 1)
	if len(next) == 0 {
		s.end(c, r, "", at)
		return
	}
	n := c.nodeLocked(next[0])
	t := &nodeRestart{Node: next[0], Stage: stageDrain, Since: at, Order: newRestartOrder(), Drained: n.order.Drain}
	crashes := n.ledger.Crashes
	c.editRollout(r, func(rec *rolloutRecord) {
		rec.Restart = t
		rec.Pending = []binnacle.NodeID{t.Node}
		if rec.Crashes == nil {
			rec.Crashes = make(map[binnacle.NodeID]uint64)
		}
		rec.Crashes[t.Node] = crashes
		rec.Reason = c.withNamesLocked(string(t.Node) + " drains")
	})
	c.editOrder(t.Node, func(o *orderRecord) { o.Drain = true })
}

func newRestartOrder() string { return "restart-" + strings.ToLower(rand.Text()[:12]) }

// advanceNode checks how far a node is with its restart, and gives the order of
// the next stage.
func (s *restartStrategy) advanceNode(c *change, r *rollout, t nodeRestart, alive []candidate, at time.Time) {
	n := c.nodeLocked(t.Node)
	want, _ := c.groupLocked(r.rec.Group).desiredFor(t.Node, n)
	l := n.ledger
	if l.Crashes > r.rec.Crashes[t.Node] {
		s.end(c, r, fmt.Sprintf("node %s: its worker crashed", t.Node), at)
		return
	}
	v := restartView{Now: at, Restart: t, Draining: l.Draining, Serving: l.Serving, Done: l.RestartDone, RunsDesired: runsRevision(l, want),
		Alive: slices.ContainsFunc(alive, func(c candidate) bool { return c.ID == t.Node })}
	if l.Attempted != nil {
		v.Error = l.Attempted.Error
	}
	next, done, failed := v.next()
	switch {
	case failed != "":
		s.end(c, r, fmt.Sprintf("node %s: %s", t.Node, failed), at)
	case done:
		c.editRollout(r, func(rec *rolloutRecord) {
			rec.Confirmed = insertSorted(rec.Confirmed, t.Node)
			rec.Pending, rec.Restart, rec.Reason = []binnacle.NodeID{}, nil, ""
			rec.Gate, rec.Baseline = &gate.State{}, &measure.Baseline{}
			rec.Restarted = append(slices.Clone(rec.Restarted), restarted{t.Node, at})
		})
	default:
		s.orderStage(c, t, next)
		if next == t.Stage {
			r.rec.Restart = &t // the request count need not be stored
			return
		}
		t.Stage, t.Since = next, at
		c.editRollout(r, func(rec *rolloutRecord) {
			rec.Restart = &t
			rec.Reason = c.withNamesLocked(fmt.Sprintf("%s: %s", t.Node, t.Stage))
		})
	}
}

// orderStage gives a node the order for a stage, unless it already has it.
func (s *restartStrategy) orderStage(c *change, t nodeRestart, next stage) {
	o := c.nodeLocked(t.Node).order
	switch {
	case (next == stageDrain || next == stageIdle) && !o.Drain:
		c.editOrder(t.Node, func(o *orderRecord) { o.Drain = true })
	case next == stageRestart && o.Restart != t.Order:
		c.editOrder(t.Node, func(o *orderRecord) { o.Restart = t.Order })
	case next == stageReady && o.Drain != t.Drained:
		c.editOrder(t.Node, func(o *orderRecord) { o.Drain = t.Drained })
	}
}

// end completes a rolling restart, or fails it if a reason is given.
func (s *restartStrategy) end(c *change, r *rollout, failed string, at time.Time) {
	failed = c.withNamesLocked(failed)
	desired := c.groupLocked(r.rec.Group).desired
	desired.endWatching()
	c.setGroup(r.rec.Group, desired, stepsRecord{})
	c.endNodeRestart(r.rec.Restart)
	out := c.editRollout(r, func(rec *rolloutRecord) {
		rec.State, rec.Ended, rec.Restart, rec.Gate, rec.Baseline, rec.Reason = api.RolloutCompleted, at, nil, nil, nil, failed
		rec.Pending = []binnacle.NodeID{}
		if failed != "" {
			rec.State = api.RolloutFailed
		}
	})
	if failed != "" {
		c.record(events.RolloutFailed, out, "manager", failed)
	} else {
		c.record(events.RolloutCompleted, out, "manager", fmt.Sprintf("%s restarted in %v", words.Count(len(out.Confirmed), "node"), out.Ended.Sub(out.Started).Round(time.Second)))
	}
}

// trackIdle tracks how long the node has been without requests. Without telemetry, every
// drain lasts drainWithin.
func (s *restartStrategy) trackIdle(ctx context.Context, g binnacle.Group, t *nodeRestart, at time.Time) {
	if t.Stage != stageIdle || s.telemetry == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	served, err := measure.NodeRequests(ctx, s.telemetry, g, t.Node, at)
	if err != nil {
		return
	}
	if t.Still.IsZero() || served != t.Served {
		t.Served, t.Still = served, at
	}
}

// experimentLocked compares the node that was restarted last with the rest.
func (s *restartStrategy) experimentLocked(rec rolloutRecord, alive []binnacle.NodeID, at time.Time) (measure.Experiment, bool) {
	if len(rec.Restarted) == 0 {
		return measure.Experiment{}, false
	}
	last := rec.Restarted[len(rec.Restarted)-1]
	q := measure.Experiment{
		Canary:  measure.Cohort{Group: rec.Group, Revision: rec.To, Nodes: []binnacle.NodeID{last.Node}},
		Control: measure.Cohort{Group: rec.Group, Revision: rec.To},
		From:    last.At, At: at, ByNode: true,
	}
	for _, id := range alive {
		if id != last.Node && (rec.Restart == nil || rec.Restart.Node != id) {
			q.Control.Nodes = append(q.Control.Nodes, id)
		}
	}
	return q, len(q.Control.Nodes) > 0 && q.Control.Named()
}

func (s *restartStrategy) applyVerdictLocked(r *rollout, q measure.Experiment, v api.Verdict) bool {
	if r.rec.Restart == nil || v.Result != api.VerdictFail {
		return false
	}
	if r.rec.Lost == nil {
		r.rec.Lost = make(map[binnacle.NodeID]string)
	}
	for _, id := range q.Canary.Nodes {
		r.rec.Lost[id] = "since its restart, it performs worse than the other nodes: " + v.Reason
	}
	return true
}

// gateUnavailableLocked does nothing, because a restart never waits for a verdict.
func (s *restartStrategy) gateUnavailableLocked(*rollout, error) {}

// endNodeRestart lets the node of an interrupted restart, if there is one, take
// traffic again.
func (c *change) endNodeRestart(t *nodeRestart) {
	if t != nil && !t.Drained {
		c.editOrder(t.Node, func(o *orderRecord) { o.Drain = false })
	}
}
