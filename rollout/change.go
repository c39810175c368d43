package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// change collects the writes of one transaction and the resulting updates to memory. It
// is valid only inside store.commit.
type change struct {
	*memory // locked
	conds   []state.Cond
	ops     []state.Op
	orders  map[binnacle.NodeID]*orderRecord
	done    []func(version int64) // run once the writes are durable
	undo    []func()              // run if the change fails
	events  []api.Event           // recorded once the writes are durable
	// rollbacks are announced once the writes are durable.
	rollbacks []AutomaticRollback
	// desired is the record that setGroup wrote, or nil.
	desired *desiredRecord
	// bookkeeping marks a change that gives no rollout a reason to advance.
	bookkeeping bool
}

// record queues a rollout event, to be recorded once the change is durable.
func (c *change) record(kind string, r api.Rollout, actor, message string) {
	c.events = append(c.events, api.Event{Kind: kind, Group: r.Group, Actor: actor, Message: r.ID + ": " + c.withNamesLocked(message), Data: encode(struct {
		ID   string            `json:"id"`
		From binnacle.Revision `json:"from"`
		To   binnacle.Revision `json:"to"`
	}{r.ID, r.From, r.To})})
}

// noteRollback queues the news that a failed rollout has returned its group to a revision.
func (c *change) noteRollback(r *rollout, to binnacle.Revision, cause string) {
	c.rollbacks = append(c.rollbacks, AutomaticRollback{Group: r.rec.Group, Rollout: r.rec.ID, From: r.rec.To, To: to, Cause: c.withNamesLocked(cause)})
}

// put writes a record if its stored version still equals was (0 for a new record).
func (c *change) put(key string, was int64, record any, done func(version int64)) {
	c.conds = append(c.conds, state.IfVersion(key, was))
	c.ops = append(c.ops, state.OpPut(key, encode(record)))
	c.done = append(c.done, done)
}

// editGroup changes the record of a group, at most once in a change.
func (c *change) editGroup(g binnacle.Group, edit func(*groupRecord)) {
	grp := c.groupLocked(g)
	group := grp.rec
	edit(&group)
	if group != grp.rec {
		c.put(groupKey(g), grp.version, group, func(version int64) { grp.rec, grp.version = group, version })
	}
}

// editRevision changes the record of a revision, at most once in a change. edit must replace
// what the record points to instead of modifying it.
func (c *change) editRevision(old *storedRevision, edit func(*revisionRecord)) {
	record := old.revisionRecord
	edit(&record)
	c.put(revisionKey(old.Group, old.Number), old.version, record, func(version int64) {
		grp := c.groupLocked(old.Group)
		if i := slices.Index(grp.revisions, old); i >= 0 {
			grp.revisions[i] = &storedRevision{record, version}
		}
	})
}

// editRollout changes the record of a rollout and returns what is stored. edit is called
// twice: first on a copy to store, and after the write on the record in memory. That
// preserves answers that arrived during the write. If the rollout has ended, the stored
// copy replaces the record in memory.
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
		edit(&r.rec)
		if rec.State.Ended() {
			r.rec, r.unstored = rec.clone(), false
		}
		if isNew {
			c.rollouts = append(c.rollouts, r)
		}
	})
	return rec.view()
}

// dropRollouts removes old rollouts to make room for a new one.
func (c *change) dropRollouts() {
	drop := c.oldRolloutsLocked()
	for _, old := range drop {
		c.ops = append(c.ops, state.OpDelete(rolloutKey(old.number)))
	}
	c.done = append(c.done, func(int64) {
		c.rollouts = slices.DeleteFunc(c.rollouts, func(r *rollout) bool { return slices.Contains(drop, r) })
	})
}

// setGroup sets the desired revision of group g. The nodes listed in ahead run the
// revision of ahead instead; the zero value lists none. The polls of the group are
// woken.
func (c *change) setGroup(g binnacle.Group, desired desiredRecord, ahead stepsRecord) {
	grp := c.groupLocked(g)
	c.desired = &desired
	c.put(desiredKey(g), grp.desiredVersion, desired, func(version int64) {
		grp.desired, grp.desiredVersion = desired, version
		c.wakeGroupLocked(g)
	})
	c.setAhead(g, ahead)
}

// setAhead replaces the nodes that are ahead of their group. It does not wake their
// polls.
func (c *change) setAhead(g binnacle.Group, ahead stepsRecord) {
	grp := c.groupLocked(g)
	if ahead.Rollout != "" {
		c.put(stepsKey(g), grp.stepsVersion, ahead, func(version int64) { grp.setSteps(ahead, version) })
		return
	}
	c.conds = append(c.conds, state.IfVersion(stepsKey(g), grp.stepsVersion))
	if grp.stepsVersion != 0 {
		c.ops = append(c.ops, state.OpDelete(stepsKey(g)))
	}
	c.done = append(c.done, func(int64) { grp.setSteps(stepsRecord{}, 0) })
}

// editOrder changes the orders of a single node and wakes its poll.
func (c *change) editOrder(id binnacle.NodeID, edit func(*orderRecord)) {
	o := c.orders[id]
	if o == nil {
		was := c.nodeLocked(id).order
		o = &was
		if c.orders == nil {
			c.orders = make(map[binnacle.NodeID]*orderRecord)
		}
		c.orders[id] = o
		c.done = append(c.done, func(version int64) {
			n := c.nodeLocked(id)
			n.order, n.orderVersion = *o, version
			if o.Group != "" && o.Group != n.group {
				n.group, n.ledger.Group, n.unstored = o.Group, o.Group, true
			}
			c.wakeLocked(n)
		})
	}
	edit(o)
}

// The current revision of a group is the one that the next edit changes. It is the last
// one that was pushed or edited, so edits build on each other before any is rolled out.
// A rollback also resets the current revision, so that the next edit does not ship the
// bad change again.

// moveCurrent updates the current revision when a rollout moves from the state was to
// the state of rec.
func (c *change) moveCurrent(was api.RolloutState, rec rolloutRecord) {
	if was == api.RolloutRollingBack || rec.Strategy == StrategyRestart {
		return
	}
	set := func(group *groupRecord, n binnacle.Revision) {
		move := currentMove{by: describeChange(&rec), rollout: rec.ID, endangered: c.unfinishedWorkLocked(rec.Group)}
		group.Current = n
		c.noteMove(rec.Group, group, move)
	}
	switch rec.State {
	case api.RolloutRunning:
		if was == api.RolloutRunning || was == api.RolloutPaused || was == api.RolloutCompleted {
			return
		}
		gathers := !rec.GathersUntil.IsZero()
		keeps := gathers || c.keepsEditsLocked(rec)
		c.editGroup(rec.Group, func(group *groupRecord) {
			if !keeps {
				set(group, rec.To)
			}
			group.listUndone(&rec)
		})
		if gathers {
			return
		}
		c.endGathering(rec.Group, api.RolloutSuperseded, "superseded by "+rec.ID, func(to binnacle.Revision) bool { return !keeps || to <= rec.To })
	case api.RolloutRollingBack, api.RolloutFailed, api.RolloutAborted:
		// A rollout can fail on some nodes while its group keeps the revision. The group
		// may still go back later, when the rollout has failed already.
		if goesBack := c.desired != nil && c.desired.Number != rec.To; goesBack && was != api.RolloutQueued {
			c.editGroup(rec.Group, func(group *groupRecord) {
				group.unlistUndone(&rec, c.desired.Number)
				set(group, cmp.Or(c.desired.Number, c.lastPushLocked(rec.Group)))
			})
			reason := fmt.Sprintf("its edits are based on revision %d, which %s rolled back", rec.To, rec.ID)
			c.endGathering(rec.Group, api.RolloutAborted, reason, func(binnacle.Revision) bool { return true })
		}
	}
}

// keepsEditsLocked reports whether a rollout that begins leaves the current revision alone.
// That holds if its target is the running revision, or lies between that and the current
// one. It does not hold if the rollout removes a later revision from nodes.
func (m *memory) keepsEditsLocked(rec rolloutRecord) bool {
	old := m.activeLocked(rec.Group)
	if rec.Rollback || old != nil && old.rec.State != api.RolloutRollingBack && old.rec.To > rec.To {
		return false
	}
	return rec.From == rec.To || rec.From < rec.To && rec.To < m.groupLocked(rec.Group).current()
}

// lastPushLocked returns the revision that was pushed last, or the oldest one if the
// history lacks it. Edits start from it again when the nodes go back to their own files.
func (m *memory) lastPushLocked(g binnacle.Group) binnacle.Revision {
	grp := m.groupLocked(g)
	if m.revisionLocked(g, grp.rec.Pushed) == nil && len(grp.revisions) > 0 {
		return grp.revisions[0].Number
	}
	return grp.rec.Pushed
}

// endGathering ends the queued rollouts of edits whose revision is obsolete.
func (c *change) endGathering(g binnacle.Group, state api.RolloutState, reason string, obsolete func(binnacle.Revision) bool) {
	kind := events.RolloutSuperseded
	if state == api.RolloutAborted {
		kind = events.RolloutAborted
	}
	for _, r := range c.queuedLocked(g) {
		if !r.rec.GathersUntil.IsZero() && obsolete(r.rec.To) {
			out := c.editRollout(r, func(rec *rolloutRecord) { rec.State, rec.Ended, rec.Reason = state, now(), reason })
			c.record(kind, out, "manager", reason)
		}
	}
}
