package rollout

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// controller queues and begins rollouts, and has their strategies advance them. A group
// has at most one active rollout.
type controller struct {
	db      *store
	fleet   *fleet
	ledgers *ledgerKeeper
	differ  *differ
	log     *slog.Logger

	all            strategy
	steps, restart gatedStrategy
}

func newController(db *store, f *fleet, tr *trier, ledgers *ledgerKeeper, df *differ, t Telemetry, log *slog.Logger) *controller {
	ct := &controller{db: db, fleet: f, ledgers: ledgers, differ: df, log: log}
	checker := &collapseChecker{db: db, differ: df, telemetry: t}
	ct.steps = &stepsStrategy{db: db, fleet: f, checker: checker, trier: tr}
	ct.all = &allStrategy{db: db, fleet: f, checker: checker, steps: ct.steps}
	ct.restart = &restartStrategy{db: db, fleet: f, telemetry: t}
	return ct
}

func (ct *controller) strategyOf(name string) strategy {
	switch name {
	case StrategySteps:
		return ct.steps
	case StrategyRestart:
		return ct.restart
	}
	return ct.all
}

// recordOf returns the record of a rollout that names its strategy.
func (ct *controller) recordOf(g binnacle.Group, r api.NewRollout, author string) (rolloutRecord, error) {
	var steps []api.NewStep
	switch r.Strategy {
	case StrategyAll:
	case StrategySteps:
		var err error
		if steps, err = checkSteps(r.Steps); err != nil {
			return rolloutRecord{}, err
		}
		if len(r.Steps) == 0 {
			steps = dropEmptySteps(steps, ct.fleet.serving(g))
		}
	default:
		return rolloutRecord{}, invalid(`unknown strategy %.40q: use "all" or "steps"`, r.Strategy)
	}
	if r.Strategy != StrategySteps && len(r.Steps) > 0 {
		return rolloutRecord{}, invalid(`steps require the strategy "steps", not %q`, r.Strategy)
	}
	if r.MaxUnavailable < 0 {
		return rolloutRecord{}, invalid("max_unavailable must be a number of nodes, not %d", r.MaxUnavailable)
	}
	if r.WhenBusy != "" && r.WhenBusy != WhenBusySupersede && r.WhenBusy != WhenBusyQueue {
		return rolloutRecord{}, invalid(`unknown when_busy value %.40q: use "supersede" or "queue"`, r.WhenBusy)
	}
	if err := measure.Intent(r.Expect).Check(); err != nil {
		return rolloutRecord{}, invalid("%v", err)
	}
	rec := rolloutRecord{Rollout: api.Rollout{
		Group: g, To: r.Revision, Strategy: r.Strategy, Author: author, MaxUnavailable: r.MaxUnavailable, Expect: union(r.Expect, nil),
	}}
	rec.DefaultSteps = r.Strategy == StrategySteps && len(r.Steps) == 0
	for _, step := range steps {
		rec.Steps = append(rec.Steps, api.RolloutStep{NewStep: step, State: api.StepWaiting})
	}
	return rec, nil
}

// submit starts a new rollout or, if queue is set, queues it behind the active one. rec
// has what was asked for. The caller holds db.writeMu.
func (ct *controller) submit(ctx context.Context, rec rolloutRecord, queue bool) (out api.Rollout, err error) {
	g := rec.Group
	if err := ct.noteLateProofs(ctx); err != nil {
		return out, err
	}
	alive, absent := ct.fleet.candidates(g), ct.fleet.absent(g)
	err = ct.db.commit(ctx, "group "+string(g), func(c *change) error {
		if c.revisionLocked(g, rec.To) == nil && rec.Strategy != StrategyRestart {
			return c.noRevisionLocked(g, rec.To)
		}
		running := c.activeLocked(g)
		if running != nil && running.rec.State != api.RolloutRollingBack && running.rec.Strategy == rec.Strategy &&
			(running.rec.To == rec.To || rec.Strategy == StrategyRestart) && slices.Equal(running.rec.Expect, rec.Expect) {
			out = running.rec.view()
			return nil
		}
		r := c.newRolloutLocked(rec)
		behind := running
		if q := c.queuedLocked(g); len(q) > 0 { // the queue can be non-empty without an active rollout
			behind = q[len(q)-1]
		}
		if queue && behind != nil {
			out = c.editRollout(r, func(rec *rolloutRecord) {
				rec.State, rec.Reason = api.RolloutQueued, "queued behind "+rolloutID(behind.number)
			})
			c.record(events.RolloutQueued, out, out.Author, out.Reason)
			return nil
		}
		out, err = ct.begin(c, r, alive, absent)
		return err
	})
	return out, err
}

// preempt starts a rollout in place of all that run or wait in its group. The caller holds
// db.writeMu.
func (ct *controller) preempt(ctx context.Context, rec rolloutRecord) (api.Rollout, error) {
	err := ct.db.commit(ctx, "group "+string(rec.Group), func(c *change) error {
		for _, r := range c.queuedLocked(rec.Group) {
			out := c.editRollout(r, func(old *rolloutRecord) {
				old.State, old.Ended, old.Reason = api.RolloutSuperseded, now(), "superseded by an edit that skipped the queue"
			})
			c.record(events.RolloutSuperseded, out, rec.Author, out.Reason)
		}
		return nil
	})
	if err != nil {
		return api.Rollout{}, err
	}
	return ct.submit(ctx, rec, false)
}

// begin activates a new or queued rollout, superseding the group's active one. alive
// and absent are the nodes of the group.
func (ct *controller) begin(c *change, r *rollout, alive []candidate, absent []binnacle.NodeID) (api.Rollout, error) {
	g := r.rec.Group
	begun := &rollout{number: r.number, rec: r.rec.clone()}
	rec, desired := &begun.rec, c.groupLocked(g).desired
	rec.From, rec.Before, rec.State, rec.Reason, rec.Started = desired.Number, desired.Order, api.RolloutRunning, "", now()
	rec.FromSince = desired.Since
	rec.HadNoNodes = len(alive) == 0
	if !rec.Rollback && rec.Strategy != StrategyRestart {
		rec.WayBack = c.isWayBackLocked(g, rec.To, len(alive)+len(absent) > 0)
	}
	c.inheritOriginLocked(rec)
	if len(absent) > 0 {
		rec.Absent = absent[:min(len(absent), maxAbsent)]
	}
	message, err := ct.strategyOf(rec.Strategy).begin(c, begun, alive)
	if err != nil {
		return api.Rollout{}, err
	}
	c.observeAllLocked(begun)

	if running := c.activeLocked(g); running != nil {
		c.endNodeRestart(running.rec.Restart)
		ended := c.editRollout(running, func(old *rolloutRecord) {
			old.State, old.Ended, old.Reason, old.Gate = api.RolloutSuperseded, rec.Started, "superseded by "+rec.ID, nil
		})
		c.record(events.RolloutSuperseded, ended, rec.Author, ended.Reason)
	}
	c.dropRollouts()
	out := c.editRollout(r, func(r *rolloutRecord) { *r = begun.rec.clone() })
	c.done = append(c.done, func(int64) { c.observeAllLocked(r) }) // reports that came during the write

	c.record(events.RolloutStarted, out, rec.Author, message)
	return out, nil
}

// reconcile commits the next move of each rollout, together with the answers that led to
// it.
func (ct *controller) reconcile(ctx context.Context) {
	ct.db.writeMu.Lock()
	defer ct.db.writeMu.Unlock()
	ct.ledgers.observeMissed(ctx)
	if err := ct.noteLateProofs(ctx); err != nil && ctx.Err() == nil {
		ct.log.Warn("could not store that nodes serve their revision; retrying", "err", err)
	}
	if err := ct.resumeForLateNodes(ctx); err != nil && ctx.Err() == nil {
		ct.log.Warn("could not resume a rollout for its first nodes; retrying", "err", err)
	}
	ct.db.mu.Lock()
	var under []*rollout
	for _, r := range ct.db.rollouts {
		if !r.rec.State.Ended() {
			under = append(under, r)
		}
	}
	ct.db.mu.Unlock()
	for _, r := range under {
		if err := ct.advanceRollout(ctx, r, now()); err != nil && ctx.Err() == nil {
			ct.log.Warn("could not advance a rollout; retrying", "rollout", rolloutID(r.number), "err", err)
		}
	}
}

// advanceRollout begins a queued rollout if it is due, or advances an active one. The
// caller holds db.writeMu.
func (ct *controller) advanceRollout(ctx context.Context, r *rollout, at time.Time) error {
	ct.db.mu.Lock()
	st, strategy, g := r.rec.State, r.rec.Strategy, r.rec.Group
	queued := st == api.RolloutQueued
	ahead := ct.db.blockingLocked(g)
	if strategy == StrategyRestart { // It brings no revision that could replace that of the active rollout.
		ahead = ct.db.activeLocked(g)
	}
	free := queued && ahead == nil && ct.db.queuedLocked(g)[0] == r && !at.Before(r.rec.GathersUntil)
	ct.db.mu.Unlock()
	switch {
	case queued && !free, st.Ended(): // the failure of an earlier rollout may have just ended it
		return nil
	case queued:
		alive, absent := ct.fleet.candidates(g), ct.fleet.absent(g)
		return ct.db.commit(ctx, "group "+string(g), func(c *change) error {
			_, err := ct.begin(c, r, alive, absent)
			return err
		})
	}
	ct.differ.noteExposure(ctx, r)
	return ct.strategyOf(strategy).advance(ctx, r, at)
}

// Answers are debounced, because each write of a rollout's record lists all its nodes.
// With 10,000 nodes the delay is 0.4 s.
const (
	debounceBase    = 20 * time.Millisecond
	debouncePerNode = 40 * time.Microsecond
)

// debounceTime returns how long to collect answers before reconciling.
func (ct *controller) debounceTime() time.Duration {
	ct.db.mu.Lock()
	defer ct.db.mu.Unlock()
	nodes := 0
	for _, r := range ct.db.rollouts {
		if r.active() {
			nodes += len(r.rec.Pending) + len(r.rec.Confirmed)
		}
	}
	return debounceBase + time.Duration(nodes)*debouncePerNode
}

// trackGone records, for active rollouts, when each missing node disappeared.
func (ct *controller) trackGone(now time.Time) {
	ct.db.mu.Lock()
	groups := make(map[binnacle.Group]map[binnacle.NodeID]bool)
	for _, r := range ct.db.rollouts {
		if r.active() {
			groups[r.rec.Group] = nil
		}
	}
	ct.db.mu.Unlock()
	for g := range groups {
		groups[g] = setOf(ct.fleet.alive(g))
	}
	ct.db.mu.Lock()
	defer ct.db.mu.Unlock()
	for _, r := range ct.db.rollouts {
		alive, asked := groups[r.rec.Group]
		if !asked || !r.active() {
			continue
		}
		gone := make(map[binnacle.NodeID]time.Time)
		for id := range r.targets() {
			if alive[id] {
				continue
			}
			gone[id] = now
			if since, ok := r.gone[id]; ok {
				gone[id] = since
			}
		}
		r.gone = gone
	}
}
