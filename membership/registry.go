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
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/state"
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
	o        RegistryOptions
	log      *slog.Logger
	limiter  peerLimiter
	refusals *refusalLog
	count    registryCounters
	follower *state.Follower
	kick     chan struct{} // wakes Run: a state may have changed

	tries sync.WaitGroup // counts the goroutines of Run

	enrollMu sync.Mutex // held while a seat is counted and taken
	lifeMu   sync.Mutex // held while lives are written or a node is forgotten

	mu       sync.RWMutex // guards what follows
	nodes    map[binnacle.NodeID]*node
	byKey    map[string]*node // by fingerprint of the key
	byProc   map[string]*node // by Status.Process
	procOf   map[*node]string // the other way round: few nodes have one
	changed  chan struct{}    // closed and replaced when a state or readiness changes
	touched  []*node          // nodes with new signs since Run's last pass
	reaching int              // attempts to connect that are under way
	contacts uint64           // the sequence number of the newest contact
}

// node is one registered node. Registry.mu guards it.
type node struct {
	rec       Record
	version   int64 // of rec in control state
	signs     Signs
	observed  api.NodeState // the state that was last reported
	ready     bool          // the last recorded readiness
	joined    bool          // it polled since it enrolled
	announced bool          // its join event was recorded
	flaps     bool          // a flapping event was recorded
	dirty     bool          // its life is to be written
	touched   bool          // it is in Registry.touched
	polls     []*heldPoll   // its open polls
	peer      netip.Addr    // source of its last request
	path      Path          // idle timeout, estimated from its polls
	reach     reach         // results of connection probes
	copied    bool          // an event about a cloned machine was recorded

	contact contact // the manager that it contacted last

	overtaken     []overtaken // connections that may belong to a copy of it
	addressBefore string      // its previous serving address
	// seatSince is when it took the seat that it holds or held, seatPromised when
	// it was promised one, with a lease that it has not shown yet.
	seatSince, seatPromised time.Time

	serving       bool
	address       string
	gossipAddress string
	versionName   string
	gossipKey     string // the keyring it reported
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
	r := &Registry{
		o:        o,
		follower: o.Store.Follow(prefixAll),
		log:      o.Log.With("component", "membership"),
		limiter:  newPeerLimiter(),
		refusals: &refusalLog{announced: make(map[refusal]time.Time)},
		count:    registryCounters{o.Metrics},
		kick:     make(chan struct{}, 1),
		nodes:    make(map[binnacle.NodeID]*node),
		byKey:    make(map[string]*node),
		byProc:   make(map[string]*node),
		procOf:   make(map[*node]string),
		changed:  make(chan struct{}),
	}
	if err := r.load(ctx); err != nil {
		return nil, fmt.Errorf("open node registry: %w", err)
	}
	r.registerGauges(o.Metrics)
	return r, nil
}

// Changed returns a channel that is closed at the next change of any node's
// state, readiness or registration, after Run noted it.
func (r *Registry) Changed() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.changed
}

func (r *Registry) announceChange() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}
