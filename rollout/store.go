package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// store keeps memory and the control state in sync. This manager's writes go through
// commit, and those of other managers arrive through follow.
type store struct {
	memory
	kv       *state.Store
	follower *state.Follower
	events   *events.Log
	log      *slog.Logger
	kick     chan struct{} // a rollout may be able to advance
	// rolledBack may be nil.
	rolledBack func(AutomaticRollback)

	// writeMu serializes writes and guards what follows. It is locked before mu. It is
	// held during I/O, so ordinary polls and reports do not use it.
	writeMu sync.Mutex
	own     []int64 // versions of our own writes that follow has yet to skip
	loaded  int64   // the newest version that load has read
}

func newStore(o Options, log *slog.Logger) *store {
	return &store{
		memory: memory{
			epoch:  o.Store.Epoch(),
			wakes:  o.Metrics.NewCounter(`binnacle_plan_wakes_total`),
			groups: make(map[binnacle.Group]*groupState),
			nodes:  make(map[binnacle.NodeID]*node),
		},
		kv:       o.Store,
		follower: o.Store.Follow(keyAll),
		events:   o.Events,
		log:      log,
		kick:     make(chan struct{}, 1),

		rolledBack: o.RolledBack,
	}
}

// commit is the only way to write or delete a record. It calls prepare with db.mu held,
// and stores the collected writes in one transaction. Only then does it update memory
// and record the events. A change without writes has no effect. what names the object in
// errors, such as "group edge". The caller holds db.writeMu; nodes can still poll and
// report during the write.
func (db *store) commit(ctx context.Context, what string, prepare func(*change) error) error {
	c := &change{memory: &db.memory}
	db.mu.Lock()
	err := prepare(c)
	for _, id := range sortedKeys(c.orders) {
		c.ops = append(c.ops, state.OpPut(orderKey(id), encode(c.orders[id])))
	}
	db.mu.Unlock()
	if err == nil && len(c.ops) == 0 {
		return nil
	}
	var version int64
	if err == nil {
		version, err = db.kv.TxnVersion(ctx, c.conds, c.ops)
		if errors.Is(err, state.ErrConflict) {
			err = conflict("another manager changed %s at the same time: try again", what)
		} else if err != nil {
			err = fmt.Errorf("store the change of %s: %w", what, err)
		}
	}
	db.mu.Lock()
	if err != nil {
		for _, f := range c.undo {
			f()
		}
		db.mu.Unlock()
		return err
	}
	for _, f := range c.done {
		f(version)
	}
	db.mu.Unlock()
	db.own = append(db.own, version)
	if !c.bookkeeping {
		db.wakeRun()
	}
	if db.rolledBack != nil {
		for _, r := range c.rollbacks {
			db.rolledBack(r)
		}
	}
	for _, e := range c.events {
		db.recordEvent(ctx, e)
	}
	return nil
}

// commitOrder durably changes the orders of a node and wakes its poll.
func (db *store) commitOrder(ctx context.Context, id binnacle.NodeID, edit func(*orderRecord)) error {
	db.writeMu.Lock()
	defer db.writeMu.Unlock()
	return db.commit(ctx, "node "+string(id), func(c *change) error {
		c.conds = append(c.conds, state.IfVersion(orderKey(id), c.nodeLocked(id).orderVersion))
		c.editOrder(id, edit)
		return nil
	})
}

// recordEvent appends an event. The change behind it is already durable, so a failure is
// only logged.
func (db *store) recordEvent(ctx context.Context, e api.Event) {
	eventsink.Sink{Events: db.events, Log: db.log}.Record(context.WithoutCancel(ctx), e)
}

// wakeRun makes Run reconcile the rollouts.
func (db *store) wakeRun() {
	select {
	case db.kick <- struct{}{}:
	default:
	}
}

// follow applies what other managers wrote. A batch becomes visible as a whole. It also
// applies our own writes that reported an error but succeeded.
func (db *store) follow(ctx context.Context, batch []state.Change) error {
	db.writeMu.Lock()
	defer db.writeMu.Unlock()
	if batch[0].Resync {
		return db.load(ctx)
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, c := range batch {
		i, own := slices.BinarySearch(db.own, c.Version)
		db.own = db.own[i:]
		if own || c.Version <= db.loaded {
			continue
		}
		if err := db.applyLocked(c); err != nil {
			return err
		}
	}
	return nil
}

// load makes memory equal to the state. The caller holds db.writeMu, or is Open.
func (db *store) load(ctx context.Context) error {
	kvs, err := db.kv.ListFrom(ctx, keyAll, keyCommon) // the blobs sort before it
	if err != nil {
		return err
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	gone := db.deletableLocked()
	for _, kv := range kvs {
		delete(gone, kv.Key)
		db.loaded = max(db.loaded, kv.Version)
		if err := db.applyLocked(state.Change{KV: kv}); err != nil {
			return err
		}
	}
	for key := range gone {
		if err := db.applyLocked(state.Change{KV: state.KV{Key: key}, Deleted: true}); err != nil {
			return err
		}
	}
	return nil
}

// applyLocked applies one stored record, or its deletion, to memory.
func (m *memory) applyLocked(c state.Change) error {
	_, name, _ := strings.Cut(strings.TrimPrefix(c.Key, keyAll), "/")
	g, id := binnacle.Group(name), binnacle.NodeID(name)
	switch kind := strings.TrimSuffix(c.Key, name); {
	case kind == keyCommon:
		return ifNewer(c, m.common.version, m.setCommonLocked)
	case kind == keyGroups:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.version, func(r groupRecord, v int64) { grp.rec, grp.version = r, v })
	case kind == keyDesired:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.desiredVersion, func(r desiredRecord, v int64) {
			grp.desired, grp.desiredVersion = r, v
			m.wakeGroupLocked(g)
		})
	case kind == keySteps:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.stepsVersion, func(r stepsRecord, v int64) {
			grp.setSteps(r, v)
			m.wakeGroupLocked(g)
		})
	case kind == keyPreviews:
		grp := m.groupLocked(g)
		return ifNewer(c, grp.previewVersion, func(r previewRecord, v int64) { grp.preview, grp.previewVersion = r, v })
	case kind == keyRevisions:
		return m.applyRevisionLocked(name, c)
	case kind == keyRollouts:
		return m.applyRolloutLocked(name, c)
	case (kind == keyOrders || kind == keyLedgers) && c.Deleted:
		m.forgetLocked(id)
	case kind == keyOrders:
		n := m.nodeLocked(id)
		return ifNewer(c, n.orderVersion, func(r orderRecord, v int64) {
			n.order, n.orderVersion, n.group = r, v, cmp.Or(r.Group, n.group)
			m.wakeLocked(n)
		})
	case kind == keyLedgers:
		if n := m.nodeLocked(id); !n.reported { // otherwise memory is newer
			return ifNewer(c, 0, func(r ledgerRecord, _ int64) { n.ledger, n.group = r, cmp.Or(n.group, r.Group) })
		}
	}
	return nil
}

func (m *memory) applyRevisionLocked(name string, c state.Change) error {
	g, digits, _ := strings.Cut(name, "/")
	number, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	grp := m.groupLocked(binnacle.Group(g))
	i, known := slices.BinarySearchFunc(grp.revisions, number, func(r *storedRevision, n uint64) int { return cmp.Compare(uint64(r.Number), n) })
	return ifNewer(c, 0, func(r revisionRecord, v int64) {
		if known {
			grp.revisions = slices.Delete(grp.revisions, i, i+1)
		}
		if !c.Deleted {
			grp.revisions = slices.Insert(grp.revisions, i, &storedRevision{r, v})
		}
	})
}

func (m *memory) applyRolloutLocked(name string, c state.Change) error {
	number, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return fmt.Errorf("read %s: %w", c.Key, err)
	}
	i, known := slices.BinarySearchFunc(m.rollouts, number, func(r *rollout, n uint64) int { return cmp.Compare(r.number, n) })
	switch {
	case c.Deleted && known:
		m.rollouts = slices.Delete(m.rollouts, i, i+1)
	case known:
		r := m.rollouts[i]
		return ifNewer(c, r.version, func(rec rolloutRecord, v int64) {
			r.rec, r.version, r.unstored, r.gone, m.unobserved = rec, v, false, nil, true
			r.wait = wait{}
		})
	case !c.Deleted:
		return ifNewer(c, 0, func(rec rolloutRecord, v int64) {
			m.rollouts, m.unobserved = slices.Insert(m.rollouts, i, &rollout{number: number, rec: rec, version: v}), true
		})
	}
	return nil
}

// ifNewer calls set with the record of c if it is newer than the version have. A
// deletion gives the zero record and version 0.
func ifNewer[T any](c state.Change, have int64, set func(record T, version int64)) error {
	var r T
	if c.Deleted {
		set(r, 0)
	} else if c.Version > have {
		if err := json.Unmarshal(c.Value, &r); err != nil {
			return fmt.Errorf("decode %s: %w", c.Key, err)
		}
		set(r, c.Version)
	}
	return nil
}

// deletableLocked returns the keys of the records in memory that a leader may have
// deleted.
func (m *memory) deletableLocked() map[string]bool {
	keys := make(map[string]bool)
	for g, grp := range m.groups {
		if grp.stepsVersion != 0 {
			keys[stepsKey(g)] = true
		}
		for _, r := range grp.revisions {
			keys[revisionKey(g, r.Number)] = true
		}
	}
	for _, r := range m.rollouts {
		keys[rolloutKey(r.number)] = true
	}
	for id, n := range m.nodes {
		if n.orderVersion != 0 {
			keys[orderKey(id)] = true
		}
	}
	return keys
}
