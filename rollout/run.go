package rollout

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state"
)

const (
	// flushEvery is how often ledgers go to the state, and how often nodes that
	// are gone are looked at.
	flushEvery = time.Second
	// gatherFor, and gatherPerNode for each node of the rollouts under way, lets
	// answers that come together become a few writes of a rollout's record, which
	// names all these nodes, instead of one for each. Ten thousand take 0.4 s.
	gatherFor     = 20 * time.Millisecond
	gatherPerNode = 40 * time.Microsecond
	// flushBatch and flushBytes bound the ledgers stored in one transaction.
	flushBatch = state.MaxTxnOps / 2
	flushBytes = state.MaxValueBytes
)

// wakeRun makes Run look at the rollouts.
func (s *Service) wakeRun() {
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

// Run moves rollouts on, stores ledgers and follows the gossip plan until ctx
// ends; what is in memory then is stored before it returns. In a manager group only the
// leader decides and stores. The others follow its writes.
func (s *Service) Run(ctx context.Context) error {
	var looking sync.WaitGroup
	defer looking.Wait()
	looking.Go(func() { s.watch(ctx) })
	looking.Go(func() { s.follower.Run(ctx, s.follow) })
	tick := time.NewTicker(flushEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			if !s.o.Store.Leads() {
				return nil
			}
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			s.markBakesUnstored()
			s.advance(last)
			if err := s.flushLedgers(last); s.o.Store.Leads() {
				return err
			}
			return nil // the next leader has the same reports
		case <-s.kick:
			select {
			case <-ctx.Done():
			case <-time.After(s.gatherTime()):
			}
			if s.o.Store.Leads() {
				s.advance(ctx)
				s.followGivenUp(ctx, now())
			}
		case <-s.gossip:
			if err := s.renewCommon(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("the new gossip plan reaches no node yet", "err", err)
				s.GossipChanged() // again with the next tick, at the latest
				wait(ctx, flushEvery)
			}
		case <-tick.C:
			s.publishBakes()
			if !s.o.Store.Leads() {
				continue
			}
			if s.o.Managers != nil {
				s.GossipChanged() // also for what changed while another manager led
			}
			s.trackGone(now())
			s.advance(ctx)
			s.followGivenUp(ctx, now())
			s.repair(ctx, now())
			if err := s.flushLedgers(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("ledgers are in memory only, for now", "err", err)
			}
		}
	}
}

// gatherTime is how long answers are gathered.
func (s *Service) gatherTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	nodes := 0
	for _, r := range s.rollouts {
		if r.active() {
			nodes += len(r.rec.Pending) + len(r.rec.Confirmed)
		}
	}
	return gatherFor + time.Duration(nodes)*gatherPerNode
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// trackGone records, for active rollouts, when each missing node disappeared.
func (s *Service) trackGone(now time.Time) {
	s.mu.Lock()
	groups := make(map[binnacle.Group]map[binnacle.NodeID]bool)
	for _, r := range s.rollouts {
		if r.active() {
			groups[r.rec.Group] = nil
		}
	}
	s.mu.Unlock()
	for g := range groups { // asked without our lock: it is another's code
		alive := make(map[binnacle.NodeID]bool)
		for _, id := range s.o.Nodes.InGroup(g) {
			alive[id] = true
		}
		groups[g] = alive
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rollouts {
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

// advance stores what nodes answered and makes each rollout's next move. The move
// is made from what is stored, so that a restart finds the reason for it.
func (s *Service) advance(ctx context.Context) {
	s.changes.Lock()
	defer s.changes.Unlock()
	s.observeMissed(ctx)
	s.mu.Lock()
	var under []*rollout
	for _, r := range s.rollouts {
		if !r.rec.State.Ended() {
			under = append(under, r)
		}
	}
	s.mu.Unlock()
	for _, r := range under {
		if err := s.advanceRollout(ctx, r, now()); err != nil && ctx.Err() == nil {
			s.log.Warn("a rollout stands still", "rollout", rolloutID(r.number), "err", err)
		}
	}
}

// advanceRollout is advance for one rollout. The caller holds s.changes, so that
// nobody else ends it meanwhile.
func (s *Service) advanceRollout(ctx context.Context, r *rollout, at time.Time) error {
	s.mu.Lock()
	st, strategy, g := r.rec.State, r.rec.Strategy, r.rec.Group
	queued := st == api.RolloutQueued
	free := queued && s.runningLocked(g) == nil && s.queuedLocked(g)[0] == r && !at.Before(r.rec.GathersUntil)
	s.mu.Unlock()
	switch {
	case queued && !free, st.Ended(): // the failure of one rollout ends those that gathered behind it
		return nil
	case queued:
		alive := s.o.Nodes.InGroup(g)
		return s.commit(ctx, "group "+string(g), func(c *change) error {
			_, err := c.begin(r, alive)
			return err
		})
	case st == api.RolloutRollingBack:
		return s.advanceReturn(ctx, r, at)
	case strategy == StrategySteps:
		return s.advanceSteps(ctx, r, at)
	case strategy == StrategyRestart:
		return s.advanceRestart(ctx, r, at)
	}
	return s.advanceAll(ctx, r, at)
}

// flushLedgers stores the ledgers that changed, many at a time.
func (s *Service) flushLedgers(ctx context.Context) error {
	s.changes.Lock() // against Forget, which must have the last word
	defer s.changes.Unlock()
	type entry struct {
		n     *node
		key   string
		value []byte
	}
	var entries []entry
	s.mu.Lock()
	for id, n := range s.nodes {
		if n.unstored {
			n.unstored = false
			entries = append(entries, entry{n, ledgerKey(id), encode(n.ledger)})
		}
	}
	s.mu.Unlock()
	var errs []error
	for len(entries) > 0 {
		var ops []state.Op
		for size := 0; len(ops) < min(flushBatch, len(entries)); {
			e := entries[len(ops)]
			size += len(e.key) + len(e.value)
			if len(ops) > 0 && size > flushBytes {
				break
			}
			ops = append(ops, state.OpPut(e.key, e.value))
		}
		batch := entries[:len(ops)]
		entries = entries[len(ops):]
		if _, err := s.write(ctx, nil, ops); err != nil {
			s.mu.Lock()
			for _, e := range batch {
				e.n.unstored = !e.n.gone
			}
			s.mu.Unlock()
			errs = append(errs, err)
			continue
		}
		s.m.ledgerWrites.Add(len(batch))
	}
	if len(errs) > 0 {
		return fmt.Errorf("store ledgers: %w", errors.Join(errs...))
	}
	return nil
}
