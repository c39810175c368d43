package rollout

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// evaluationInterval is the time between two runs of a gate. It equals the interval of
	// exports and roll-ups in a bake.
	evaluationInterval = fineInterval * time.Second
	// evaluationTimeout bounds one run of a gate.
	evaluationTimeout = 20 * time.Second
	// storeGateEvery is how often a gate's state is stored while its result does not
	// change.
	storeGateEvery = 10 * time.Second
)

// evaluator runs the gates of rollouts. It works apart from the controller, because an
// evaluation can take seconds in a large fleet.
type evaluator struct {
	db         *store
	fleet      *fleet
	differ     *differ
	strategyOf func(name string) strategy
	telemetry  Telemetry
	log        *slog.Logger

	caches map[*rollout]*bakeCache // used by one goroutine only
}

// bakeCache is kept between the evaluations of one bake. A restart may lose it.
type bakeCache struct {
	since       time.Time // the start of the bake
	reader      *measure.Reader
	changes     gate.Changes
	removedKeys []string
	stored      time.Time // when the gate's state was last marked to be stored
	warned      bool      // the current telemetry failure has been logged
}

// baking returns the rollouts whose gates need evaluating.
func (e *evaluator) baking() []*rollout {
	e.db.mu.Lock()
	defer e.db.mu.Unlock()
	var out []*rollout
	for _, r := range e.db.rollouts {
		if r.active() && r.rec.State != api.RolloutRollingBack && r.rec.Gate != nil {
			out = append(out, r)
		}
	}
	return out
}

// markUnstored makes the next reconcile store the state of every gate.
func (e *evaluator) markUnstored() {
	for _, r := range e.baking() {
		e.db.mu.Lock()
		r.unstored = true
		e.db.mu.Unlock()
	}
}

// reset drops all caches.
func (e *evaluator) reset() { e.caches = nil }

// evaluateAll runs every gate once, and drops the caches of bakes that have ended.
func (e *evaluator) evaluateAll(ctx context.Context) {
	caches := make(map[*rollout]*bakeCache)
	for _, r := range e.baking() {
		caches[r] = cmp.Or(e.caches[r], &bakeCache{})
		e.evaluate(ctx, r, caches[r])
	}
	e.caches = caches
}

// evaluate runs the gate of one rollout. The result is dropped if the rollout has moved
// on meanwhile.
func (e *evaluator) evaluate(ctx context.Context, r *rollout, cache *bakeCache) {
	at := now()
	e.db.mu.Lock()
	rec := r.rec.clone()
	e.db.mu.Unlock()
	gated, ok := e.strategyOf(rec.Strategy).(gatedStrategy)
	if !ok || rec.Gate == nil { // the bake may have ended while other gates ran
		return
	}
	alive := e.fleet.alive(rec.Group)
	slices.Sort(alive)
	e.db.mu.Lock()
	q, ok := gated.experimentLocked(rec, alive, at)
	e.db.mu.Unlock()
	if !ok {
		return
	}
	if cache.reader == nil || !cache.since.Equal(q.From) {
		*cache = bakeCache{since: q.From, reader: measure.NewReader(e.telemetry)}
		cache.changes, cache.removedKeys = e.differ.changes(ctx, rec.Group, rec.From, rec.To)
	}
	q.Changes, q.Intent, q.Consumers, q.RemovedKeys = cache.changes, intentOf(rec.Rollout), e.differ.consumers, cache.removedKeys

	query, cancel := context.WithTimeout(ctx, evaluationTimeout)
	defer cancel()
	g := rec.Gate.Clone()
	v, baseline, err := cache.reader.Judge(query, q, g, rec.Baseline)
	if err != nil && ctx.Err() != nil {
		return // the manager is stopping
	}
	if err != nil && !cache.warned {
		e.log.Warn("could not query telemetry; the gate is inconclusive until a query succeeds", "rollout", rec.ID, "err", err)
	}
	cache.warned = err != nil

	e.db.mu.Lock()
	defer e.db.mu.Unlock()
	if r.rec.Gate != rec.Gate || r.rec.State.Ended() {
		return
	}
	defer e.db.wakeRun()
	if err != nil {
		gated.gateUnavailableLocked(r, err)
		return
	}
	r.rec.Gate, r.rec.Baseline = g, baseline
	if gated.applyVerdictLocked(r, q, v) || at.Sub(cache.stored) >= storeGateEvery {
		cache.stored, r.unstored = at, true
	}
}

// bakeNotifier tells the telemetry which groups need frequent roll-ups. Only Run uses it.
type bakeNotifier struct {
	db     *store
	target Bakes                   // may be nil
	baking map[binnacle.Group]bool // as last sent to target
}

// notify publishes the set of baking groups when it changes.
func (b *bakeNotifier) notify() {
	if b.target == nil {
		return
	}
	b.db.mu.Lock()
	is := make(map[binnacle.Group]bool)
	for g, grp := range b.db.groups {
		if grp.desired.Fine {
			is[g] = true
		}
	}
	b.db.mu.Unlock()
	for g := range b.baking {
		if !is[g] {
			b.target.SetBake(g, false)
			delete(b.baking, g)
		}
	}
	for g := range is {
		if !b.baking[g] {
			b.target.SetBake(g, true)
			b.baking[g] = true
		}
	}
}
