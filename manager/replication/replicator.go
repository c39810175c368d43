// Package replication gives every manager of a group all telemetry of the cluster.
//
// Each manager writes what it receives to one log on disk, and reads the logs of
// its peers into its own stores. A manager that was away replays what it missed,
// and a new one starts from a copy of a peer's stores. What cannot be had any
// more is a hole, and queries that touch a hole are passed to a peer. A single
// manager has no log. DESIGN.md gives the reasons.
//
// It leaves membership and authentication to manager/peering, and control state
// to etcd. Only package manager imports it.
package replication

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/otlp"
)

// Group is what replication uses of a *peering.Group.
type Group interface {
	Self() peering.Peer
	Peers() []peering.Peer
	Reachable(id string) bool
	Joined() bool
	Client() *http.Client
	Handle(pattern string, h http.Handler)
}

// DefaultMaxBytes is the default of Options.MaxBytes.
const DefaultMaxBytes = 2 << 30

// Options configures a Replicator. Only MaxBytes and Damaged may be left out.
type Options struct {
	Group Group
	// DataDir holds the folders of the stores, and the folder "replication".
	DataDir string
	// MaxBytes bounds the log, and so how long a peer may be away without a hole.
	MaxBytes int64
	// MetricsRetention and TracesRetention are those of the stores. Older holes are
	// forgotten.
	MetricsRetention, TracesRetention time.Duration
	// DropsSpans says that this manager stores no spans, because only a remote engine keeps them.
	DropsSpans bool
	// CountsRetention is that of the counts of traffic, which have the holes of the metrics for longer.
	CountsRetention time.Duration
	// Aged returns the time by which holes are forgotten. It may be nil.
	Aged func() time.Time

	Damaged damage.Reporter
	Log     *slog.Logger
	Metrics *metrics.Set
}

// Stores are the telemetry stores of this manager.
type Stores struct {
	// Local writes to the three stores below, and takes what peers have received. Own
	// takes what this manager has received, and may also forward it.
	Local, Own otlp.Sink

	Metrics  *tsmetrics.Store
	Traces   *traces.Store
	Activity *activity.Aggregator
	// Usage may be nil.
	Usage Usage
	// Files are what others keep in the folders of the stores, relative to the data
	// directory. Those that exist are part of a copy.
	Files []string
}

const (
	// formatVersion is the format of the folder that this version writes and reads.
	formatVersion = 1
	// frameInterval is how long telemetry gathers before peers can fetch it. A lost
	// machine takes about that much with it; a shorter one packs worse.
	frameInterval = 250 * time.Millisecond
	// readyAfter is when a manager that still catches up counts as ready anyway.
	readyAfter = 30 * time.Second
)

// Replicator is the otlp.Sink of a manager: it stores telemetry, and exchanges it
// with the peers. Call Open, Attach, Run and Close in this order. It is safe for
// concurrent use.
type Replicator struct {
	o      Options
	log    *slog.Logger
	dir    string
	self   string // the ID of this manager
	stores Stores
	own    *frameLog
	meters meters

	// handover is held for reading by a write that goes to the log only, and for
	// writing while catching up ends.
	handover   sync.RWMutex
	catchingUp atomic.Bool
	stalled    atomic.Bool // a store refuses what is read from a log

	requests sync.WaitGroup // of peers, that use the stores

	mu       sync.Mutex // guards what follows
	progress progress
	replayed time.Time            // how far catching up has come
	peers    map[string]*follower // by ID
	started  time.Time            // when Run began
	running  context.Context      // of Run
	handlers [numSignals]http.Handler
}

// Open must be called before the stores are opened. If they do not exist and the
// manager has peers, it copies those of a peer, which takes as long as their size
// demands. It does not wait for peers that are down.
func Open(ctx context.Context, o Options) (*Replicator, error) {
	r := &Replicator{
		o: o, log: o.Log.With("component", "replication"), dir: filepath.Join(o.DataDir, "replication"),
		self: o.Group.Self().ID, meters: newMeters(o.Metrics), peers: map[string]*follower{},
	}
	if err := format.Check("replication log", r.dir, formatVersion); err != nil {
		return nil, err
	}
	if err := r.restore(ctx); err != nil {
		return nil, err
	}
	inGroup := len(o.Group.Peers()) > 0
	var err error
	r.own, err = openLog(filepath.Join(r.dir, logDir, r.self), cmp.Or(o.MaxBytes, DefaultMaxBytes), r.cursor(r.self).Frame, inGroup, r.log, r.meters)
	if err != nil {
		return nil, err
	}
	r.replayed = r.progress.Time
	r.catchingUp.Store(r.own.on.Load())
	r.registerGauges()
	r.registerRoutes()
	return r, nil
}

// Attach hands over the opened stores.
func (r *Replicator) Attach(s Stores) {
	r.stores = s
	if s.Usage == nil {
		r.stores.Usage = noUsage{}
	}
}

// Run catches up with the peers and then follows them, until ctx ends. It also
// runs Stores.Activity, whose clock it sets while it catches up. The caller runs
// the other two stores.
func (r *Replicator) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	r.mu.Lock()
	r.started, r.running = time.Now(), ctx
	r.mu.Unlock()
	var wg sync.WaitGroup
	defer func() {
		r.mu.Lock() // no request of a peer begins from here on
		cancel()
		r.mu.Unlock()
		wg.Wait()
		r.requests.Wait()
	}()
	live := make(chan struct{})
	wg.Go(func() { r.trackPeers(ctx, live) })
	wg.Go(func() { r.saveRegularly(ctx) })
	if r.catchingUp.Load() {
		r.catchUp(ctx)
	}
	if r.catchingUp.Load() {
		return nil // stopped meanwhile; the next start goes on
	}
	close(live)
	return r.stores.Activity.Run(ctx)
}

// trackPeers keeps one follower for each peer, and the log on while there is one.
func (r *Replicator) trackPeers(ctx context.Context, live <-chan struct{}) {
	var wg sync.WaitGroup
	defer wg.Wait()
	store, compares := r.stores.Usage.(comparedUsage)
	for {
		peers := r.o.Group.Peers()
		if len(peers) > 0 {
			r.own.turnOn()
		} else if !r.catchingUp.Load() {
			r.own.turnOff()
		}
		r.mu.Lock()
		for id, f := range r.peers {
			if !slices.Contains(peers, f.peer) {
				f.stop()
				delete(r.peers, id)
			}
		}
		for _, p := range peers {
			if r.peers[p.ID] == nil {
				ctx, stop := context.WithCancel(ctx)
				f := &follower{r: r, peer: p, stop: stop}
				r.peers[p.ID] = f
				wg.Go(func() { f.pollStatus(ctx) })
				wg.Go(func() { f.follow(ctx, live) })
				if compares {
					wg.Go(func() { f.compareUsage(ctx, store, live) })
				}
			}
		}
		r.mu.Unlock()
		if compares {
			store.Release(r.comparedByAll())
		}
		if sleep.ToTick(ctx, time.Second) != nil {
			return
		}
	}
}

// Ready reports whether the manager has caught up, or has tried for long enough.
func (r *Replicator) Ready() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.catchingUp.Load() || !r.started.IsZero() && time.Since(r.started) > readyAfter
}

// Close gives the peers a moment to fetch the end of the log, and saves how far
// this manager has read theirs. Call it after the stores were closed.
func (r *Replicator) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if r.own.on.Load() && r.stores.Own != nil {
		r.save(ctx)
		for _, p := range r.o.Group.Peers() {
			for r.o.Group.Reachable(p.ID) && !r.own.fetchedBy(p.ID) && ctx.Err() == nil {
				_ = sleep.For(ctx, 10*time.Millisecond)
			}
		}
	}
	return r.own.close()
}
