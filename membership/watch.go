package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// reconcileInterval is how often Run checks all nodes for timeouts. Other changes
	// are handled as their signs arrive.
	reconcileInterval = 500 * time.Millisecond
	// minReconcileGap is the minimum time between checks caused by signs of life.
	// These checks cover only the nodes concerned.
	minReconcileGap = 50 * time.Millisecond
	// maxLossesKept bounds the losses remembered of a node.
	maxLossesKept = 16
)

// reconciler detects changes of state, stores them and records their events.
type reconciler struct {
	table   *nodeTable
	prober  *prober
	store   *state.Store
	periods Periods
	events  eventsink.Sink
	log     *slog.Logger

	// writeMu is held while a node is erased, and from finding changes until they are stored.
	// Otherwise an older life could overwrite a newer one.
	writeMu sync.Mutex
}

// run reconciles until ctx ends.
func (r *reconciler) run(ctx context.Context) {
	tick := sleep.NextTick(reconcileInterval)
	failing := false
	var checked time.Time
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-r.table.kick:
			if sleep.For(ctx, minReconcileGap-time.Since(checked)) != nil {
				return
			}
			err = r.reconcileTouched(ctx)
		case <-tick:
			tick = sleep.NextTick(reconcileInterval)
			r.prober.reachNodes(ctx, time.Now())
			err = r.reconcileAll(ctx)
		}
		if err != nil && ctx.Err() == nil && !failing {
			r.log.Warn("could not save node states; will retry", "err", err)
		}
		failing = err != nil
		checked = time.Now()
	}
}

// transition is a change of state that was found.
type transition struct {
	node    api.Node
	from    api.NodeState
	flapped bool // it began to flap now
	damped  bool // the node is flapping, so its events are suppressed
}

// reconcileTouched detects, stores and reports state changes of the nodes with new
// signs of life.
func (r *reconciler) reconcileTouched(ctx context.Context) error {
	return r.reconcileNodes(ctx, func(yield func(*node) bool) {
		for _, n := range r.table.touched {
			// Forgotten meanwhile?
			if r.table.nodes[n.rec.ID] == n && !yield(n) {
				return
			}
		}
	})
}

// reconcileAll reconciles all nodes, which also finds the changes caused by time alone.
func (r *reconciler) reconcileAll(ctx context.Context) error {
	return r.reconcileNodes(ctx, maps.Values(r.table.nodes))
}

// reconcileNodes reconciles the given nodes, which are read while r.table.mu is held.
func (r *reconciler) reconcileNodes(ctx context.Context, nodes iter.Seq[*node]) error {
	r.writeMu.Lock()
	f := r.findChanges(time.Now(), nodes)
	err := r.storeLives(ctx, f.lives)
	r.writeMu.Unlock()
	if f.changed {
		r.table.announceChange()
	}
	for _, n := range f.joined {
		r.events.Record(ctx, api.Event{Kind: events.NodeJoined, Group: n.Group, Node: n.ID, Actor: string(n.ID), Message: n.Name + " joined"})
	}
	for _, t := range f.transitions {
		r.recordTransition(ctx, t)
	}
	for _, e := range f.copied {
		r.log.Warn("two machines have the same node identity", "node", e.Node, "cause", e.Message)
		r.events.Record(ctx, e)
	}
	return err
}

// findings are the events, writes and actions that result from checking nodes.
type findings struct {
	transitions []transition
	joined      []api.Node
	copied      []api.Event
	lives       map[binnacle.NodeID]life
	changed     bool // some node's state or readiness changed
}

// findChanges checks nodes and updates their states in memory.
func (r *reconciler) findChanges(now time.Time, nodes iter.Seq[*node]) findings {
	f := findings{lives: make(map[binnacle.NodeID]life)}
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	defer r.table.untouchLocked()
	if !r.store.Leads() { // a follower goes by the leader's records
		return f
	}
	for n := range nodes {
		id := n.rec.ID
		if !n.rec.Revoked.IsZero() {
			continue
		}
		v := StateOf(n.signs, now, r.periods)
		if v.State != n.observed {
			if v.State == api.Unreachable || v.State == api.Down && n.observed != api.Unreachable {
				n.signs.Losses = append(n.signs.Losses, v.Since)
				n.signs.Losses = n.signs.Losses[max(0, len(n.signs.Losses)-maxLossesKept):]
				v = StateOf(n.signs, now, r.periods)
			}
			t := transition{node: n.view(v), from: n.observed}
			flaps := slices.ContainsFunc(v.Conditions, func(c api.Condition) bool { return c.Kind == api.CondFlapping })
			t.flapped, t.damped = flaps && !n.flaps, flaps
			n.flaps = flaps
			f.transitions = append(f.transitions, t)
			// The suspect state is too brief to be worth storing.
			if v.State != api.Suspect && !(n.observed == api.Suspect && v.State == api.Alive) {
				n.dirty = true
			}
			n.observed, f.changed = v.State, true
		}
		if ready := n.isReady(v); ready != n.ready {
			n.ready, f.changed = ready, true
		}
		if n.joined && !n.announced {
			n.announced, n.dirty = true, true
			f.joined = append(f.joined, n.view(v))
		}
		if copied := n.isCopied(now); copied != n.copied {
			n.copied = copied
			if copied {
				f.copied = append(f.copied, api.Event{Kind: events.NodeIdentityConflict, Group: n.rec.Group, Node: id, Actor: "manager", Message: n.rec.Name + ": " + n.signs.CopyCause})
			}
		}
		if n.dirty {
			n.dirty = false
			f.lives[id] = n.life(v)
		}
	}
	slices.SortFunc(f.transitions, func(a, b transition) int { return strings.Compare(string(a.node.ID), string(b.node.ID)) })
	return f
}

// life returns the node's liveness record for storage.
func (n *node) life(v Verdict) life {
	l := life{
		State: v.State, AliveSince: n.signs.AliveSince, LastPoll: n.signs.LastPoll,
		LeftAt: n.signs.LeftAt, LeaseEnded: n.signs.LeaseEnded, SeatSince: n.seatSince, DrainingSince: n.signs.DrainingSince, Losses: slices.Clone(n.signs.Losses),
		Joined: n.joined, Serving: n.serving, Address: n.address, GossipAddress: n.gossipAddress, Version: n.versionName,
		Peer: n.lastPeer(),
	}
	switch v.State {
	case api.Suspect:
		l.State = api.Alive
	case api.Unreachable:
		l.LostAt = v.Since
	case api.Down:
		l.DownAt = v.Since
	}
	return l
}

// livesPerTxn keeps one write small.
const livesPerTxn = 100

// storeLives stores liveness records, skipping nodes that were forgotten meanwhile.
// Those that cannot be written are dirty again. The caller holds r.writeMu.
func (r *reconciler) storeLives(ctx context.Context, lives map[binnacle.NodeID]life) error {
	var ids []binnacle.NodeID
	for id := range lives {
		if r.table.has(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for part := range slices.Chunk(ids, livesPerTxn) {
		var ops []state.Op
		for _, id := range part {
			b, err := json.Marshal(lives[id])
			if err != nil {
				return fmt.Errorf("encode life of node %s: %w", id, err)
			}
			ops = append(ops, state.OpPut(prefixLives+string(id), b))
		}
		if err := r.store.Txn(ctx, nil, ops); err != nil {
			r.table.mu.Lock()
			for _, id := range ids {
				if n := r.table.nodes[id]; n != nil {
					n.dirty = true
				}
			}
			r.table.mu.Unlock()
			return fmt.Errorf("save node states: %w", err)
		}
	}
	return nil
}

// erase removes all stored data of a node. It leaves the readmission back, unless that is nil.
func (r *reconciler) erase(ctx context.Context, rec Record, back *readmission) error {
	readmissionOp := state.OpDelete(prefixReadmissions + rec.KeyFP)
	if back != nil {
		b, err := json.Marshal(back)
		if err != nil {
			return err
		}
		readmissionOp = state.OpPut(prefixReadmissions+rec.KeyFP, b)
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if err := r.store.Txn(ctx, nil, []state.Op{
		state.OpDelete(PrefixNodes + string(rec.ID)),
		state.OpDelete(prefixKeys + rec.KeyFP),
		state.OpDelete(prefixLives + string(rec.ID)),
		readmissionOp,
	}); err != nil {
		return err
	}
	return r.table.reload(ctx, rec.ID)
}

func (r *reconciler) recordTransition(ctx context.Context, t transition) {
	n := t.node
	r.log.Info("node changed state", "node", n.ID, "name", n.Name, "from", t.from, "to", n.State, "cause", n.StateCause, "flapping", t.damped)
	e := api.Event{Group: n.Group, Node: n.ID, Actor: "manager"}
	if n.State == api.Left {
		e.Actor = string(n.ID)
	}
	if t.flapped {
		f := e
		f.Kind, f.Message = events.NodeFlapping, fmt.Sprintf("%s is flapping (%s); its changes are not recorded until it is stable", n.Name, n.StateCause)
		r.events.Record(ctx, f)
	}
	// While a node flaps, only a change that ends the flapping gets an event.
	if t.damped && n.State != api.Down && n.State != api.Left {
		return
	}
	switch n.State {
	case api.Alive:
		e.Kind, e.Message = events.NodeAlive, fmt.Sprintf("%s is alive again after being %s", n.Name, t.from)
		if t.from == api.Left {
			e.Kind, e.Message = events.NodeJoined, n.Name+" joined again"
		}
	case api.Suspect:
		e.Kind, e.Message = events.NodeSuspect, fmt.Sprintf("%s is suspect: %s", n.Name, n.StateCause)
	case api.Unreachable:
		e.Kind, e.Message = events.NodeUnreachable, fmt.Sprintf("%s is unreachable: %s", n.Name, n.StateCause)
	case api.Down:
		e.Kind, e.Message = events.NodeDown, fmt.Sprintf("%s is down: %s", n.Name, n.StateCause)
	case api.Left:
		e.Kind, e.Message = events.NodeLeft, fmt.Sprintf("%s left: %s", n.Name, n.StateCause)
	}
	r.events.Record(ctx, e)
}
