package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// load rebuilds the registry from control state. Signs of nodes that are known already
// are kept.
func (t *nodeTable) load(ctx context.Context) error {
	// Only these nodes may be removed. One that enrolls during the read is missing from
	// the result, but not gone.
	t.mu.RLock()
	known := maps.Clone(t.nodes)
	t.mu.RUnlock()
	kvs, err := t.store.List(ctx, PrefixNodes)
	if err != nil {
		return err
	}
	lives, err := t.store.List(ctx, prefixLives)
	if err != nil {
		return err
	}
	lifeOf := make(map[string][]byte, len(lives))
	for _, kv := range lives {
		lifeOf[strings.TrimPrefix(kv.Key, prefixLives)] = kv.Value
	}
	// Decode before locking, because there may be thousands of records.
	type stored struct {
		rec  Record
		life life
	}
	nodes := make([]stored, len(kvs))
	there := make(map[binnacle.NodeID]bool, len(kvs))
	for i, kv := range kvs {
		n := &nodes[i]
		if err := json.Unmarshal(kv.Value, &n.rec); err != nil {
			return fmt.Errorf("decode %s: %w", kv.Key, err)
		}
		if b := lifeOf[string(n.rec.ID)]; b != nil {
			if err := json.Unmarshal(b, &n.life); err != nil {
				return fmt.Errorf("decode life of %s: %w", n.rec.ID, err)
			}
		}
		there[n.rec.ID] = true
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, n := range nodes {
		if known[n.rec.ID] != nil && t.nodes[n.rec.ID] == nil {
			continue // it was forgotten during the read
		}
		t.followLifeLocked(t.applyLocked(n.rec, kvs[i].Version, n.life, now), n.life)
	}
	for id := range known {
		if !there[id] {
			t.removeLocked(id)
		}
	}
	return nil
}

// applyLocked applies a stored record to memory. l counts for a node that is new here.
func (t *nodeTable) applyLocked(rec Record, version int64, l life, now time.Time) *node {
	n := t.nodes[rec.ID]
	if n == nil {
		n = &node{}
		n.restore(rec, l, now)
		t.nodes[rec.ID] = n
	} else if version <= n.version {
		return n
	}
	n.rec, n.version = rec, version
	t.byKey[rec.KeyFP] = n
	delete(t.unknown, rec.KeyFP)
	return n
}

// restore initializes a node from the liveness that an earlier manager stored.
func (n *node) restore(rec Record, l life, now time.Time) {
	n.address, n.gossipAddress, n.versionName = rec.Address, rec.GossipAddress, rec.Version
	n.observed = api.Alive
	n.signs = Signs{AliveSince: rec.Enrolled, LastPoll: rec.Enrolled, Resumed: now}
	n.seatSince = rec.Enrolled
	if l.State == "" {
		return
	}
	n.observed, n.serving = l.State, l.Serving
	n.reach.storedPeer = l.Peer
	n.joined, n.announced = l.Joined, l.Joined
	n.address, n.gossipAddress, n.versionName = l.Address, l.GossipAddress, l.Version
	n.signs.AliveSince, n.signs.LastPoll = l.AliveSince, l.LastPoll
	n.signs.LostBefore, n.signs.DownBefore, n.signs.LeftAt = l.LostAt, l.DownAt, l.LeftAt
	n.signs.DrainingSince, n.signs.Losses = l.DrainingSince, l.Losses
	n.signs.LeaseEnded = l.LeaseEnded
	if !l.SeatSince.IsZero() {
		n.seatSince = l.SeatSince
	}
}

func (t *nodeTable) removeLocked(id binnacle.NodeID) {
	if n := t.nodes[id]; n != nil {
		delete(t.nodes, id)
		delete(t.byKey, n.rec.KeyFP)
		t.processes.set(n, "")
		t.removals++
	}
}

// reload reads one node from control state again.
func (t *nodeTable) reload(ctx context.Context, id binnacle.NodeID) error {
	for stale := true; stale; {
		t.mu.RLock()
		removals := t.removals
		t.mu.RUnlock()
		rec, version, err := state.GetJSON[Record](ctx, t.store, PrefixNodes+string(id))
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		}
		t.mu.Lock()
		// If the node was forgotten during the read, its record would bring it back.
		stale = err == nil && t.nodes[id] == nil && t.removals != removals
		if err != nil {
			t.removeLocked(id)
		} else if !stale {
			t.applyLocked(rec, version, life{}, time.Now())
		}
		t.mu.Unlock()
	}
	return nil
}

// follow applies the writes of any manager to memory.
func (r *Registry) follow(ctx context.Context, batch []state.Change) error {
	if !r.o.Store.Leads() {
		defer r.announceChange()
	}
	for _, c := range batch {
		if c.Resync {
			return r.load(ctx)
		}
		if id, ok := strings.CutPrefix(c.Key, PrefixNodes); ok {
			if err := r.followRecord(ctx, binnacle.NodeID(id)); err != nil {
				return err
			}
		} else if id, ok := strings.CutPrefix(c.Key, prefixLives); ok && !c.Deleted && !r.o.Store.Leads() {
			var l life
			if err := json.Unmarshal(c.Value, &l); err != nil {
				return fmt.Errorf("decode life of %s: %w", id, err)
			}
			r.mu.Lock()
			r.followLifeLocked(r.nodes[binnacle.NodeID(id)], l)
			r.mu.Unlock()
		}
	}
	return nil
}

func (r *Registry) followRecord(ctx context.Context, id binnacle.NodeID) error {
	if err := r.reload(ctx, id); err != nil {
		return err
	}
	if _, member := r.Record(id); !member && r.o.Removed != nil && !r.o.Store.Leads() {
		r.o.Removed(id)
	}
	return nil
}

// followLifeLocked adopts the leader's record of a node, which may be nil. So the next
// leader records each change once, and assigns the same seats.
func (t *nodeTable) followLifeLocked(n *node, l life) {
	if n == nil || l.State == "" || t.store.Leads() {
		return
	}
	n.observed, n.announced, n.signs.Losses = l.State, l.Joined, l.Losses
	n.signs.AliveSince = l.AliveSince
	if !l.SeatSince.IsZero() {
		n.seatSince = l.SeatSince
	}
	if c := n.contact; c.report == nil || c.silent && c.reportedAt == c.polledAt { // no report reaches this manager
		n.serving, n.address, n.versionName = l.Serving, l.Address, l.Version
		n.signs.DrainingSince, n.signs.LeftAt = l.DrainingSince, l.LeftAt
	}
}
