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
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// A rolling restart goes through the nodes of a group. Each drains, is idle or
// was given long enough, restarts, serves what it should, takes traffic again,
// and then the next one drains. A crash, an order that failed or a gate that
// finds a restarted node worse than the rest ends it.

const (
	// idleFor is how long no request may have come until a node counts as
	// idle: that covers two exports.
	idleFor = 5 * time.Second
	// drainWithin is how long a node may take to become idle. Its worker
	// finishes what it has in flight in any case.
	drainWithin = 30 * time.Second
	// stageWithin bounds what a node has to do by itself.
	stageWithin = 2 * time.Minute
)

// stage is how far a node is with its restart.
type stage string

const (
	stageDrain   stage = "drain"   // told to drain, has not reported that it does
	stageIdle    stage = "idle"    // drains, may have requests in flight
	stageRestart stage = "restart" // told to restart
	stageReady   stage = "ready"   // restarted, is to take traffic again
)

// nodeRestart is the restart of one node of the group.
type nodeRestart struct {
	Node  binnacle.NodeID `json:"node"`
	Stage stage           `json:"stage"`
	// Since is the begin of the stage.
	Since time.Time `json:"since"`
	// Order is the id of the restart order.
	Order string `json:"order"`
	// Drained says that the node was drained before, and stays so.
	Drained bool `json:"drained,omitempty"`
	// Served is how many requests the node had served by the last check, and
	// Still since when that has not changed.
	Served float64   `json:"served,omitempty"`
	Still  time.Time `json:"still,omitzero"`
}

// restarted is a node that was restarted.
type restarted struct {
	Node binnacle.NodeID `json:"node"`
	At   time.Time       `json:"at"`
}

// restartView is all that the next stage of a node's restart depends on.
type restartView struct {
	Now     time.Time
	Restart nodeRestart
	// Alive says that the node polls; the rest is its own account.
	Alive    bool
	Draining bool
	Serving  bool
	Done     string // the last restart order carried out
	Right    bool   // it runs what it should
	Error    string // of the last attempt with what it should run
}

// next returns the stage that follows, with done for the end of the restart, or
// why it failed.
func (v restartView) next() (next stage, done bool, failed string) {
	t := v.Restart
	if v.Now.Sub(t.Since) > stageWithin {
		return t.Stage, false, fmt.Sprintf("it is at the stage %q for more than %v", t.Stage, stageWithin)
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
		if v.Right && v.Serving {
			return stageReady, false, ""
		}
	case stageReady:
		return stageReady, v.Alive && v.Serving && v.Right && v.Draining == t.Drained, ""
	}
	return t.Stage, false, ""
}

// RestartGroup restarts the nodes of a group one after the other. What is under
// way in the group comes first: the restart waits for it.
func (s *Service) RestartGroup(ctx context.Context, g binnacle.Group, author string) (api.Rollout, error) {
	if err := s.CheckGroup(g); err != nil {
		return api.Rollout{}, err
	}
	s.changes.Lock()
	defer s.changes.Unlock()
	return s.submit(ctx, rolloutRecord{Rollout: api.Rollout{Group: g, Strategy: StrategyRestart, Author: author}}, true)
}

// advanceRestart moves a rolling restart on. The caller holds s.changes.
func (s *Service) advanceRestart(ctx context.Context, r *rollout, at time.Time) error {
	alive := s.candidates(r.rec.Group)
	s.mu.Lock()
	current := r.rec.Restart
	s.mu.Unlock()
	if current != nil {
		observed := *current
		s.countServed(ctx, r.rec.Group, &observed, at)
		current = &observed
	}
	return s.commit(ctx, r.name(), func(c *change) error {
		switch {
		case len(r.rec.Lost) > 0:
			id := firstKey(r.rec.Lost)
			c.endRestart(r, fmt.Sprintf("node %s: %s", id, r.rec.Lost[id]), at)
		case current != nil:
			c.advanceNode(r, *current, alive, at)
		case r.rec.State != api.RolloutPaused:
			c.restartNext(r, alive, at)
		}
		return nil
	})
}

// restartNext begins with the next node, or ends the rolling restart.
func (c *change) restartNext(r *rollout, alive []candidate, at time.Time) {
	done := setOf(r.rec.Confirmed)
	var have, free []candidate
	for _, c := range alive {
		if done[c.ID] {
			have = append(have, c)
		} else {
			free = append(free, c)
		}
	}
	next := choose(have, free, 1)
	if len(next) == 0 {
		c.endRestart(r, "", at)
		return
	}
	n := c.s.nodeLocked(next[0])
	t := &nodeRestart{Node: next[0], Stage: stageDrain, Since: at, Order: newRestartOrder(), Drained: n.order.Drain}
	crashes := n.ledger.Crashes
	c.editRollout(r, func(rec *rolloutRecord) {
		rec.Restart = t
		rec.Pending = []binnacle.NodeID{t.Node}
		if rec.Crashes == nil {
			rec.Crashes = make(map[binnacle.NodeID]uint64)
		}
		rec.Crashes[t.Node] = crashes
		rec.Reason = c.s.namedLocked(string(t.Node) + " drains")
	})
	c.order(t.Node, func(o *orderRecord) { o.Drain = true })
}

func newRestartOrder() string { return "restart-" + strings.ToLower(rand.Text()[:12]) }

// advanceNode checks how far a node is with its restart, and gives the order of
// the next stage.
func (c *change) advanceNode(r *rollout, t nodeRestart, alive []candidate, at time.Time) {
	n := c.s.nodeLocked(t.Node)
	want, _ := c.s.lineLocked(r.rec.Group).wanted(t.Node, n)
	l := n.ledger
	if l.Crashes > r.rec.Crashes[t.Node] {
		c.endRestart(r, fmt.Sprintf("node %s: its worker crashed", t.Node), at)
		return
	}
	v := restartView{Now: at, Restart: t, Draining: l.Draining, Serving: l.Serving, Done: l.RestartDone, Right: runs(l, want),
		Alive: slices.ContainsFunc(alive, func(c candidate) bool { return c.ID == t.Node })}
	if l.Attempted != nil {
		v.Error = l.Attempted.Error
	}
	next, done, failed := v.next()
	switch {
	case failed != "":
		c.endRestart(r, fmt.Sprintf("node %s: %s", t.Node, failed), at)
	case done:
		c.editRollout(r, func(rec *rolloutRecord) {
			rec.Confirmed = insertSorted(rec.Confirmed, t.Node)
			rec.Pending, rec.Restart, rec.Reason = []binnacle.NodeID{}, nil, ""
			rec.Gate, rec.Baseline = &gate.State{}, &measure.Baseline{}
			rec.Restarted = append(slices.Clone(rec.Restarted), restarted{t.Node, at})
		})
	default:
		c.orderStage(t, next)
		if next == t.Stage {
			r.rec.Restart = &t // what was counted need not outlive the manager
			return
		}
		t.Stage, t.Since = next, at
		c.editRollout(r, func(rec *rolloutRecord) {
			rec.Restart = &t
			rec.Reason = c.s.namedLocked(fmt.Sprintf("%s: %s", t.Node, t.Stage))
		})
	}
}

// orderStage gives a node the order for a stage, unless it already has it.
func (c *change) orderStage(t nodeRestart, next stage) {
	o := c.s.nodeLocked(t.Node).order
	switch {
	case (next == stageDrain || next == stageIdle) && !o.Drain:
		c.order(t.Node, func(o *orderRecord) { o.Drain = true })
	case next == stageRestart && o.Restart != t.Order:
		c.order(t.Node, func(o *orderRecord) { o.Restart = t.Order })
	case next == stageReady && o.Drain != t.Drained:
		c.order(t.Node, func(o *orderRecord) { o.Drain = t.Drained })
	}
}

// endRestart ends a rolling restart, for a reason or because all is done.
func (c *change) endRestart(r *rollout, failed string, at time.Time) {
	failed = c.s.namedLocked(failed)
	desired := c.s.lineLocked(r.rec.Group).desired
	desired.Fine = false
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
		c.record(events.RolloutCompleted, out, "manager", fmt.Sprintf("%s restarted in %v", count(len(out.Confirmed), "node"), out.Ended.Sub(out.Started).Round(time.Second)))
	}
}

// endNodeRestart lets the node of an interrupted restart, if there is one, take
// traffic again.
func (c *change) endNodeRestart(t *nodeRestart) {
	if t != nil && !t.Drained {
		c.order(t.Node, func(o *orderRecord) { o.Drain = false })
	}
}

// countServed tracks how long the node has been without requests. Without telemetry
// nobody knows, and a drain takes all of its time.
func (s *Service) countServed(ctx context.Context, g binnacle.Group, t *nodeRestart, at time.Time) {
	if t.Stage != stageIdle || s.o.Telemetry == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	served, err := measure.NodeRequests(ctx, s.o.Telemetry, g, t.Node, at)
	if err != nil {
		return
	}
	if t.Still.IsZero() || served != t.Served {
		t.Served, t.Still = served, at
	}
}

// questionOfRestart compares the node that was restarted last with the rest.
func questionOfRestart(rec rolloutRecord, alive []binnacle.NodeID, at time.Time) (measure.Experiment, bool) {
	if len(rec.Restarted) == 0 || rec.Gate == nil {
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
