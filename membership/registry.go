package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Seats is the part of licensing that enrollment needs.
type Seats interface {
	// Admit reports whether one more node fits while held seats are taken: nil,
	// or an *api.Problem with status 403 and api.SeatsMessage.
	Admit(held int) error
}

// Events is the log to which the registry appends events.
type Events interface {
	// Append keeps e, durably when it returns.
	Append(ctx context.Context, e api.Event) (api.Event, error)
}

// RegistryOptions configure a Registry. Store, Authority and Tokens are required.
type RegistryOptions struct {
	Store     *state.Store
	Authority *pki.Authority
	Tokens    *Tokens
	// Events and Seats may be nil. Then no events are recorded, and seats are
	// unlimited.
	Events Events
	Seats  Seats
	// Periods decide on states; zero means DefaultPeriods. DownAfter, if not
	// zero, replaces theirs.
	Periods   Periods
	DownAfter time.Duration
	// SeatHold is how long a node that left or is down keeps its seat; zero
	// means 10 minutes.
	SeatHold time.Duration
	// FreeSeatOnStop exempts a node that has announced its stop from SeatHold.
	FreeSeatOnStop bool
	// GossipOff is true in clusters without gossip, where no node is expected to
	// gossip.
	GossipOff bool
	// Reach probes a node's serving address, as the function Reach does. A refused
	// connection distinguishes a killed node from a broken poll. If it is nil, gossip
	// and timeouts decide.
	Reach func(ctx context.Context, address string, peer netip.Addr) error
	// Removed is called for a node that another manager forgot or revoked. It may be nil.
	Removed func(binnacle.NodeID)
	// Leaderless reports whether all managers answer and none can lead, as with full
	// disks. Discovery then goes by this manager's own signs. It may be nil.
	Leaderless func() bool
	// CutOff reports whether this manager is cut off from its group. It may be nil.
	CutOff func() bool
	// Log and Metrics (binnacle_nodes, binnacle_enrollments_total …) may be nil.
	Log     *slog.Logger
	Metrics *metrics.Set
}

const defaultSeatHold = 10 * time.Minute

// Registry holds the durable identities of the cluster's nodes and tracks their
// liveness. It is safe for concurrent use.
type Registry struct {
	*nodeTable
	tracker    *tracker
	enroller   *enroller
	prober     *prober
	reconciler *reconciler
	seats      seatRule
	events     eventsink.Sink

	o        RegistryOptions
	log      *slog.Logger
	count    registryCounters
	follower *state.Follower
}

// OpenRegistry reads the nodes from control state. Run has to be started for
// states to be noted.
func OpenRegistry(ctx context.Context, o RegistryOptions) (*Registry, error) {
	if o.Store == nil || o.Authority == nil || o.Tokens == nil {
		return nil, errors.New("open node registry: Store, Authority and Tokens are required")
	}
	if o.Periods == (Periods{}) {
		o.Periods = DefaultPeriods()
	}
	if o.DownAfter > 0 {
		o.Periods.DownAfter = o.DownAfter
	}
	if o.SeatHold == 0 {
		o.SeatHold = defaultSeatHold
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	log := o.Log.With("component", "membership")
	r := &Registry{
		nodeTable: newNodeTable(o.Store),
		seats:     seatRule{o.Periods, o.SeatHold, o.FreeSeatOnStop},
		events:    eventsink.Sink{Events: o.Events, Log: log},
		o:         o,
		log:       log,
		count:     registryCounters{o.Metrics},
		follower:  o.Store.Follow(prefixAll),
	}
	r.tracker = &tracker{table: r.nodeTable, store: o.Store, periods: o.Periods, seats: r.seats, gossipOff: o.GossipOff}
	r.enroller = &enroller{
		table: r.nodeTable, tracker: r.tracker, store: o.Store, tokens: o.Tokens, authority: o.Authority,
		license: o.Seats, seats: r.seats, periods: o.Periods, events: r.events, log: log,
		limiter: newPeerLimiter(), refusals: &refusalLog{announced: make(map[refusal]time.Time)},
	}
	r.prober = &prober{table: r.nodeTable, tracker: r.tracker, periods: o.Periods, reach: o.Reach}
	r.reconciler = &reconciler{table: r.nodeTable, prober: r.prober, store: o.Store, periods: o.Periods, events: r.events, log: log}
	if err := r.load(ctx); err != nil {
		return nil, fmt.Errorf("open node registry: %w", err)
	}
	r.registerGauges(o.Metrics)
	return r, nil
}

// Run detects state changes, stores them, records events and wakes the waiters on
// Changed. It also follows other managers' writes. It returns nil when ctx ends.
func (r *Registry) Run(ctx context.Context) error {
	var following sync.WaitGroup
	following.Go(func() { r.follower.Run(ctx, r.follow) })
	r.reconciler.run(ctx)
	r.prober.probes.Wait()
	following.Wait()
	return nil
}

// Changed returns a channel that is closed at the next change of any node's
// state, readiness or registration, after Run noted it.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.changed
}
