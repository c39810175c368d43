package rollout

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Service manages revisions, rollouts and the plans of nodes. It is safe for concurrent
// use. Its records are cached in memory, so polls never read the state.
type Service struct {
	log        *slog.Logger
	db         *store
	fleet      *fleet
	revisions  *revisionStore
	differ     *differ
	editor     *editor
	previewer  *previewer
	trier      *trier
	planner    *planner
	ledgers    *ledgerKeeper
	controller *controller
	repairer   *repairer
	restorer   *restorer
	bakes      *bakeNotifier
	evaluator  *evaluator
	reporter   *reporter
}

// Open loads all records from the state. Run then resumes the active rollouts.
func Open(ctx context.Context, o Options) (*Service, error) {
	if o.Store == nil || o.Events == nil || o.Nodes == nil || len(o.Key) != ed25519.PrivateKeySize {
		return nil, errors.New("open rollouts: Options needs Store, Events, Nodes and Key")
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.KeepRevisions <= 0 {
		o.KeepRevisions = 200
	}
	log := o.Log.With("component", "rollout")
	db := newStore(o, log)
	s := &Service{log: log, db: db, fleet: &fleet{db: db, nodes: o.Nodes, labels: o.Labels}}
	s.revisions = newRevisionStore(db, s.fleet, o, log)
	s.differ = &differ{db: db, fleet: s.fleet, revisions: s.revisions, telemetry: o.Telemetry, consumers: o.Consumers, log: log}
	s.planner = newPlanner(db, o, log)
	s.ledgers = newLedgerKeeper(db, s.fleet, s.planner, o.Metrics)
	s.trier = &trier{db: db, fleet: s.fleet, revisions: s.revisions, signer: &s.planner.signer, waiting: map[binnacle.NodeID][]*waitingTry{}}
	s.controller = newController(db, s.fleet, s.trier, s.ledgers, s.differ, o.Telemetry, log)
	s.previewer = newPreviewer(db, s.fleet, s.revisions, log)
	s.editor = &editor{previewer: s.previewer, db: db, revisions: s.revisions, differ: s.differ, controller: s.controller}
	s.repairer = &repairer{db: db, fleet: s.fleet, differ: s.differ, log: log}
	s.restorer = &restorer{db: db, fleet: s.fleet, revisions: s.revisions, log: log}
	s.bakes = &bakeNotifier{db: db, target: o.Bakes, baking: make(map[binnacle.Group]bool)}
	s.evaluator = &evaluator{db: db, fleet: s.fleet, differ: s.differ, strategyOf: s.controller.strategyOf, telemetry: o.Telemetry, log: log}
	s.reporter = &reporter{db: db, telemetry: o.Telemetry, log: log}
	o.Metrics.NewGauge(`binnacle_rollouts_running`, func() float64 {
		s.db.mu.Lock()
		defer s.db.mu.Unlock()
		n := 0
		for _, r := range s.db.rollouts {
			if r.active() {
				n++
			}
		}
		return float64(n)
	})
	if err := s.db.load(ctx); err != nil {
		return nil, fmt.Errorf("open rollouts: %w", err)
	}
	if err := s.planner.renewCommon(ctx); err != nil {
		return nil, fmt.Errorf("open rollouts: %w", err)
	}
	return s, nil
}

// flushEvery is how often Run stores ledgers and checks for missing nodes.
const flushEvery = time.Second

// Run advances rollouts, stores ledgers and follows the gossip plan until ctx ends. It
// stores pending changes before it returns. In a manager group only the leader decides
// and stores. The others follow its writes.
func (s *Service) Run(ctx context.Context) error {
	var background sync.WaitGroup
	defer background.Wait()
	defer s.trier.exams.Wait() // they end with ctx
	background.Go(func() { s.runGates(ctx) })
	background.Go(func() { s.db.follower.Run(ctx, s.db.follow) })
	tick := sleep.NextTick(flushEvery)
	for {
		select {
		case <-ctx.Done():
			if !s.db.kv.Leads() {
				return nil
			}
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			s.evaluator.markUnstored()
			s.controller.reconcile(last)
			err := s.ledgers.flush(last)
			if s.db.kv.Leads() {
				return err
			}
			return nil // the next leader has the same reports
		case <-s.db.kick:
			select {
			case <-ctx.Done():
			case <-time.After(s.controller.debounceTime()):
			}
			if s.db.kv.Leads() {
				s.controller.reconcile(ctx)
				s.repairer.withdrawGivenUp(ctx, now())
			}
		case <-s.planner.gossipChanged:
			if err := s.planner.renewCommon(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("could not store the new gossip plan; retrying", "err", err)
				s.planner.markGossipChanged()  // retry after a pause
				_ = sleep.For(ctx, flushEvery) // the loop sees the end of ctx
			}
		case <-tick:
			tick = sleep.NextTick(flushEvery)
			s.bakes.notify()
			if !s.db.kv.Leads() {
				continue
			}
			if s.planner.managers != nil {
				s.planner.markGossipChanged() // catches changes made under another leader
			}
			s.controller.trackGone(now())
			s.controller.reconcile(ctx)
			s.repairer.withdrawGivenUp(ctx, now())
			s.repairer.retryDrifted(ctx, now())
			s.restorer.settleDue(ctx)
			s.previewer.endDue(ctx)
			if err := s.ledgers.flush(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("could not store the node ledgers; retrying", "err", err)
			}
		}
	}
}

// runGates evaluates all bakes until ctx ends, and writes the reports of ended rollouts.
func (s *Service) runGates(ctx context.Context) {
	if s.evaluator.telemetry == nil {
		return
	}
	tick := time.NewTicker(evaluationInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !s.db.kv.Leads() {
			s.evaluator.reset()
			continue
		}
		s.evaluator.evaluateAll(ctx)
		s.reporter.writeDue(ctx)
	}
}
