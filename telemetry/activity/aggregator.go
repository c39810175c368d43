package activity

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
)

// Aggregator keeps the live aggregates. All methods are safe for concurrent
// use. What the read methods return is shared by all readers: treat it as
// read-only.
type Aggregator struct {
	tables
	in      ingest    // adds batches to the tables and the roll-ups
	rollups rollupSet // what goes to the metrics store
	views   views     // what readers get

	refilled     sync.Once
	checkpointed atomic.Int64 // the time of the newest checkpoint written, Unix ns
	snapshots    atomic.Int32 // calls of Snapshot that wait for one
}

// Open restores the checkpoint of Options.Dir. A checkpoint that is damaged is
// put aside, named in the log, and costs the totals, not the start. Run then
// refills the windows.
func Open(o Options) (*Aggregator, error) {
	if o.MaxStreams == 0 {
		o.MaxStreams = 1_000_000
	}
	if o.MaxStreamsPerSender == 0 {
		o.MaxStreamsPerSender = 50_000
	}
	if o.MaxKeys == 0 {
		o.MaxKeys = 300_000
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = vm.NewSet()
	}
	a := &Aggregator{tables: tables{
		o:          o,
		log:        o.Log.With("component", "activity"),
		senders:    map[binnacle.NodeID]*sender{},
		endpoints:  callers{},
		started:    time.Now(),
		now:        time.Now,
		deliveries: map[binnacle.NodeID]*delivery{},
	}}
	a.countedSince = a.started.Truncate(rollupStep).UnixNano()
	a.rollups = newRollupSet(&a.tables)
	a.in = ingest{tables: &a.tables, rollups: &a.rollups, placeTargets: map[placeID]*target{}}
	a.views.tables = &a.tables
	a.self = newCounters(o.Metrics, a)
	if o.Dir != "" {
		if err := os.MkdirAll(o.Dir, 0o700); err != nil {
			return nil, fmt.Errorf("create the activity directory: %w", err)
		}
		if err := a.restore(); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// SetBake says whether a group is in a bake: its roll-ups are then written
// every 2 s, not every 10.
func (a *Aggregator) SetBake(g binnacle.Group, on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if on {
		a.rollups.bakes[g] = true
	} else {
		delete(a.rollups.bakes, g)
	}
}

// Forget drops a node: its aggregates, its streams and its requests_total. Its
// roll-ups end, and then leave memory. The manager calls it when a node is forgotten or revoked.
func (a *Aggregator) Forget(id binnacle.NodeID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.deliveries, id)
	if s := a.senders[id]; s != nil {
		a.freeStreams(s, func(*stream) bool { return true })
		delete(a.senders, id)
		a.rollups.forgotten[id] = true
	}
	for kid, k := range a.keys.byID {
		if kid.node == id && (kid.kind == kindNode || kid.kind == kindNodeBackend) {
			a.keys.drop(k)
		}
	}
	a.keys.release()
	a.views.invalidate()
}

// Unmanaged lists the unmanaged senders, ordered by id. Those that were silent
// for a day are forgotten.
func (a *Aggregator) Unmanaged() []Sender {
	a.mu.Lock()
	defer a.mu.Unlock()
	var senders []*sender
	for _, s := range a.senders {
		if !s.managed {
			senders = append(senders, s)
		}
	}
	slices.SortFunc(senders, func(x, y *sender) int { return cmp.Compare(x.info.ID, y.info.ID) })
	out := make([]Sender, len(senders))
	for i, s := range senders {
		out[i] = s.info
		out[i].Group = s.group
	}
	return out
}

// Run ticks the windows, writes roll-ups and checkpoints, and forgets what is
// old, until ctx ends; then it writes both once more, so that a restart
// continues exactly. What comes in after that is told again by the next point
// of each cumulative stream. The store must outlive Run.
func (a *Aggregator) Run(ctx context.Context) error {
	a.refillOnce(ctx)
	return a.loop(ctx)
}

func (a *Aggregator) refillOnce(ctx context.Context) {
	a.refilled.Do(func() {
		if err := a.refill(ctx); err != nil {
			a.log.Warn("could not restore live activity from the store; it will fill up as telemetry arrives", "err", err)
		}
	})
}
