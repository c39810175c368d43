package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state"
)

// change collects the writes of one transaction and the resulting updates to memory.
// Its methods are for the function given to commit.
type change struct {
	s      *Service
	conds  []state.Cond
	ops    []state.Op
	orders map[binnacle.NodeID]*orderRecord
	done   []func(version int64) // the writes are durable
	undo   []func()              // they failed
	events []api.Event           // to be recorded then
	// desired is what setGroup was last given.
	desired *desiredRecord
}

// commit is the one way in which groups, revisions, rollouts and orders change.
// prepare says what to write while the service is locked; the state then stores
// all of it or nothing; and only what is durable becomes visible, is recorded as
// events, and may be the reason for the next move. A change without writes is
// none. what names the object for errors, such as "group edge". The caller holds
// s.changes, so that nobody else changes the same records meanwhile. Reports of
// nodes go on.
func (s *Service) commit(ctx context.Context, what string, prepare func(*change) error) error {
	c := &change{s: s}
	s.mu.Lock()
	err := prepare(c)
	for _, id := range sortedKeys(c.orders) {
		c.ops = append(c.ops, state.OpPut(orderKey(id), encode(c.orders[id])))
	}
	s.mu.Unlock()
	if err == nil && len(c.ops) == 0 {
		return nil
	}
	var version int64
	if err == nil {
		version, err = s.write(ctx, c.conds, c.ops)
		if errors.Is(err, state.ErrConflict) {
			err = conflict("another manager changed %s at the same time: try again", what)
		} else if err != nil {
			err = fmt.Errorf("store the change of %s: %w", what, err)
		}
	}
	s.mu.Lock()
	if err != nil {
		for _, f := range c.undo {
			f()
		}
		s.mu.Unlock()
		return err
	}
	for _, f := range c.done {
		f(version)
	}
	s.mu.Unlock()
	s.wakeRun()
	for _, e := range c.events {
		s.recordEvent(ctx, e)
	}
	return nil
}

// record queues a rollout event, to be recorded once the change is durable.
func (c *change) record(kind string, r api.Rollout, actor, message string) {
	c.events = append(c.events, api.Event{Kind: kind, Group: r.Group, Actor: actor, Message: r.ID + ": " + c.s.namedLocked(message), Data: encode(struct {
		ID   string            `json:"id"`
		From binnacle.Revision `json:"from"`
		To   binnacle.Revision `json:"to"`
	}{r.ID, r.From, r.To})})
}

// put writes a record if its stored version still equals was (0 for a new record).
func (c *change) put(key string, was int64, record any, done func(version int64)) {
	c.conds = append(c.conds, state.IfVersion(key, was))
	c.ops = append(c.ops, state.OpPut(key, encode(record)))
	c.done = append(c.done, done)
}

// editRollout changes the record of a rollout and returns what is stored. edit is
// called twice: on the copy that is stored, and, when it is durable, on the record
// in memory, which keeps the answers of nodes that came during the write. Of a
// rollout that has ended the copy stays.
func (c *change) editRollout(r *rollout, edit func(*rolloutRecord)) api.Rollout {
	rec := r.rec.clone()
	edit(&rec)
	c.moveCurrent(r.rec.State, rec)
	was := r.unstored
	r.unstored = false
	c.undo = append(c.undo, func() { r.unstored = r.unstored || was })
	isNew := r.version == 0
	c.put(rolloutKey(r.number), r.version, rec, func(version int64) {
		r.version = version
		if edit(&r.rec); rec.State.Ended() {
			r.rec, r.unstored = rec.clone(), false
		}
		if isNew {
			c.s.rollouts = append(c.s.rollouts, r)
		}
	})
	return rec.clone().Rollout
}

// dropRollouts removes old rollouts to make room for a new one.
func (c *change) dropRollouts() {
	drop := c.s.oldRolloutsLocked()
	for _, old := range drop {
		c.ops = append(c.ops, state.OpDelete(rolloutKey(old.number)))
	}
	c.done = append(c.done, func(int64) {
		c.s.rollouts = slices.DeleteFunc(c.s.rollouts, func(r *rollout) bool { return slices.Contains(drop, r) })
	})
}

// setGroup sets the desired revision of group g. The nodes listed in ahead run its
// revision instead. An ahead without a rollout means that there are none. It wakes the
// polls of the group.
func (c *change) setGroup(g binnacle.Group, desired desiredRecord, ahead stepsRecord) {
	l := c.s.lineLocked(g)
	c.desired = &desired
	c.put(desiredKey(g), l.desiredAt, desired, func(version int64) {
		l.desired, l.desiredAt = desired, version
		c.s.wakeGroupLocked(g)
	})
	c.setAhead(g, ahead)
}

// setAhead replaces the nodes that are ahead of their group. Whoever calls it
// alone wakes them.
func (c *change) setAhead(g binnacle.Group, ahead stepsRecord) {
	l := c.s.lineLocked(g)
	if ahead.Rollout != "" {
		c.put(stepsKey(g), l.stepsAt, ahead, func(version int64) { l.setSteps(ahead, version) })
		return
	}
	c.conds = append(c.conds, state.IfVersion(stepsKey(g), l.stepsAt))
	if l.stepsAt != 0 {
		c.ops = append(c.ops, state.OpDelete(stepsKey(g)))
	}
	c.done = append(c.done, func(int64) { l.setSteps(stepsRecord{}, 0) })
}

// order changes the orders of a single node and wakes its poll.
func (c *change) order(id binnacle.NodeID, edit func(*orderRecord)) {
	o := c.orders[id]
	if o == nil {
		was := c.s.nodeLocked(id).order
		o = &was
		if c.orders == nil {
			c.orders = make(map[binnacle.NodeID]*orderRecord)
		}
		c.orders[id] = o
		c.done = append(c.done, func(version int64) {
			n := c.s.nodeLocked(id)
			n.order, n.orderAt = *o, version
			if o.Group != "" && o.Group != n.group {
				n.group, n.ledger.Group, n.unstored = o.Group, o.Group, true
			}
			c.s.wakeLocked(n)
		})
	}
	edit(o)
}
