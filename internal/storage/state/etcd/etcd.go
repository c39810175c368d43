// Package etcd is the engine of control state on disk: an etcd server within the
// process, which opens no socket, or an external etcd cluster. The servers of a
// manager group replicate through a handler that the manager serves (members.go).
//
// It hides etcd entirely: callers use the Store of package state that Open returns.
// Only the manager imports it, because it makes a small program 15 MB larger.
package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/binnacle-project/binnacle/internal/storage/filelock"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	// defaultQuotaBytes bounds the database file. Control state of thousands
	// of nodes with full history stays under 200 MiB; etcd's own default of
	// 2 GiB would only hide a leak for longer.
	defaultQuotaBytes = 1 << 30
	// defaultMinFreeBytes is two log segments and one step of growth of the
	// database file, twice: a full disk would end the process (see guard.go).
	defaultMinFreeBytes = 128 << 20

	// giveUpAfter bounds every call whose context has no earlier deadline.
	giveUpAfter = 10 * time.Second

	memberName = "binnacle"

	// tickMs and electionMs suit managers up to some 50 ms apart, and a single one
	// elects itself within half a second. Each tick wakes the process, which is the greatest cost of an idle
	// manager. So a tick is as long as etcd allows for that election.
	tickMs     = electionMs / 5
	electionMs = 500
	// quorumWithin is how long a member of a group waits for a quorum at its start.
	// Then it starts on its own copy.
	quorumWithin = 5 * time.Second
	// flushEvery is how often writes are flushed to the database file. They are already
	// in the log, so a crash only adds half a second of writes to replay.
	flushEvery = 500 * time.Millisecond

	// snapshotEvery and catchUpEntries bound the writes that raft keeps in
	// memory; etcd's 10,000 and 5,000 of up to 1 MiB each would be far too many.
	snapshotEvery  = 1000
	catchUpEntries = 500

	// walSegmentBytes is the size of a log segment, of which two are preallocated.
	// etcd's 64 MB would dwarf a small cluster's data.
	walSegmentBytes = 16 << 20

	// readyWithin bounds the start, which takes 0.3 s, and more only with a
	// long log on a slow disk.
	readyWithin = 60 * time.Second

	// tryFor is the deadline of one try. A request that got lost would
	// otherwise hang for etcd's own 7 s.
	tryFor = time.Second
)

var setWALSegment = sync.OnceFunc(func() { wal.SegmentSizeBytes = walSegmentBytes })

// Options say where and how control state is kept.
type Options struct {
	// Dir is the directory of this state alone. It is made if missing, mode
	// 0700, and locked while open.
	Dir string
	// Log may be nil. etcd's own messages come through it too, its Info as
	// Debug.
	Log *slog.Logger
	// QuotaBytes bounds the database file; 0 means 1 GiB. At the bound writes
	// answer ErrReadOnly until history was compacted. Higher costs disk (three
	// times as much, with the copy of a defragmentation) and memory.
	QuotaBytes int64
	// MinFreeBytes is the free space on Dir's disk below which writes answer
	// ErrReadOnly; 0 means 128 MiB.
	MinFreeBytes uint64
	// Metrics receives binnacle_state_* metrics; nil means a private set.
	Metrics *metrics.Set

	// Name identifies this manager among those that share the state. A single manager
	// may leave it empty.
	Name string
	// Peering lets the embedded server replicate with those of other managers.
	Peering Peering
	// External replaces the embedded server if it has endpoints.
	External External
}

func (o *Options) setDefaults() {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	o.Name = cmp.Or(o.Name, memberName)
	if o.QuotaBytes == 0 {
		o.QuotaBytes = defaultQuotaBytes
	}
	if o.MinFreeBytes == 0 {
		o.MinFreeBytes = defaultMinFreeBytes
	}
}

// Open opens or creates the state in o.Dir. The Store is ready when Open returns,
// usually within 300 ms. Damaged state yields ErrDamaged with advice, and state of a
// newer version yields format.ErrNewer. Neither case changes any files.
func Open(ctx context.Context, o Options) (*state.Store, error) {
	s, _, err := OpenShared(ctx, o)
	return s, err
}

// OpenShared is Open for a manager that may be one of a group. Members is nil for
// an external etcd, which manages its own.
func OpenShared(ctx context.Context, o Options) (*state.Store, *Members, error) {
	o.setDefaults()
	var e *engine
	s, err := state.OpenOn(ctx, state.Options{Log: o.Log, Metrics: o.Metrics}, func(f state.Feed) (_ state.Engine, err error) {
		e, err = openEngine(ctx, o, f)
		return e, err
	})
	if err != nil || e.server == nil {
		return s, nil, err
	}
	return s, &Members{e}, nil
}

// Exists reports whether dir holds the state of an embedded server.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "etcd", "member", "wal"))
	return err == nil
}

// engine is a state.Replicated on etcd.
type engine struct {
	log     *slog.Logger
	retries *metrics.Counter
	feed    state.Feed
	lock    *filelock.Lock
	server  *embed.Etcd // nil with an external etcd
	client  *clientv3.Client
	slots   chan *slot
	guard   *guard
	quota   int64
	// allocated is how much of the database file is known to have blocks.
	allocated atomic.Int64
	// closing guards closed. A flush of the closed server would end the process.
	closing sync.RWMutex
	closed  bool
	// relieve asks the maintenance to make room at the quota.
	relieve chan struct{}
	// adding tells probeQuorum that a member is about to be added.
	adding chan struct{}
	// confirmed is when a quorum last answered.
	confirmed atomic.Pointer[time.Time]

	gauges []func() // unregister them
	stop   context.CancelFunc
	wg     sync.WaitGroup // the watch and the maintenance
}

// openEngine returns when the server is ready and its watch is open. The options
// have their defaults.
func openEngine(ctx context.Context, o Options, f state.Feed) (_ *engine, err error) {
	o.Log = o.Log.With("component", "state")
	if o.Dir == "" {
		return nil, errors.New("control state needs a directory: Options.Dir is empty")
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory for control state: %w", err)
	}
	e := &engine{
		log: o.Log, retries: o.Metrics.GetOrCreateCounter(`binnacle_state_retries_total`), feed: f, quota: o.QuotaBytes,
		relieve: make(chan struct{}, 1), adding: make(chan struct{}, 1), guard: newGuard(o.Dir, o.MinFreeBytes, o.Log),
	}
	isNew := !Exists(o.Dir)
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
		if isNew && errors.Is(err, ErrJoin) { // the next try joins as another member
			err = errors.Join(err, os.RemoveAll(filepath.Join(o.Dir, "etcd")))
		}
	}()
	if e.lock, err = lockDir(o.Dir); err != nil {
		return e, err
	}
	start := e.start
	if o.External.Enabled() {
		start = e.connect
	}
	if err := start(ctx, o); err != nil {
		return e, err
	}
	background, stop := context.WithCancel(context.Background())
	e.stop = stop
	e.wg.Go(func() { e.probeQuorum(background) })
	if err := e.openSlots(ctx, o.Name); err != nil {
		return e, err
	}
	if err := e.startWatch(ctx, background); err != nil {
		return e, err
	}
	e.guard.open()
	if e.server != nil {
		e.allocateDatabase()
		e.wg.Go(func() { e.maintain(background) })
		e.registerGauges(o.Metrics)
	}
	return e, nil
}

// start starts the server without any listener.
func (e *engine) start(ctx context.Context, o Options) error {
	if err := e.guard.checkStart(); err != nil {
		return err
	}
	if err := format.Check("control state", o.Dir, formatVersion); err != nil {
		return err
	}
	if len(o.Peering.Join) > 0 && !Exists(o.Dir) { // leftovers of an interrupted join would count as damage
		if err := os.RemoveAll(filepath.Join(o.Dir, "etcd")); err != nil {
			return err
		}
	}
	if err := inspect(o.Dir); errors.Is(err, format.ErrNewer) {
		return err
	} else if err != nil {
		return damaged(o.Dir, err)
	}

	setWALSegment()
	cfg := embed.NewConfig()
	cfg.Name = o.Name
	cfg.Dir = filepath.Join(o.Dir, "etcd")
	cfg.ListenPeerUrls, cfg.ListenClientUrls, cfg.AdvertiseClientUrls = nil, nil, nil
	o.Peering.configure(cfg)
	cfg.EnableGRPCGateway = false
	cfg.TickMs, cfg.ElectionMs = tickMs, electionMs
	cfg.BackendBatchInterval = flushEvery
	cfg.SnapshotCount, cfg.SnapshotCatchUpEntries = snapshotEvery, catchUpEntries
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModePeriodic, "1h"
	cfg.QuotaBackendBytes = o.QuotaBytes
	cfg.MaxTxnOps = 2 * state.MaxTxnOps // our own bookkeeping rides along
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(newZapLogger(o.Log, o.Dir))

	server, err := launch(cfg)
	if err != nil && len(o.Peering.Join) > 0 {
		return fmt.Errorf("%w: %w", ErrJoin, err)
	} else if err != nil {
		return damaged(o.Dir, err)
	}
	e.server = server
	if o.Peering.Transport != nil {
		if err := sendThrough(server.Server, o.Peering.Transport); err != nil {
			return err
		}
	}
	if o.Peering.Serve != nil {
		o.Peering.Serve(boundWrites(etcdhttp.NewPeerHandler(server.GetLogger(), server.Server)))
	}
	if err := e.awaitReady(ctx); errors.Is(err, ErrRemoved) && len(o.Peering.Join) > 0 {
		// etcd takes its id from a peer's list of members. A peer that lags still lists the
		// id of an earlier try, which the leader has replaced.
		return fmt.Errorf("%w: a peer gave it an outdated member id", ErrJoin)
	} else if err != nil {
		return fmt.Errorf("start control state in %s: %w", o.Dir, err)
	}
	e.client = v3client.New(server.Server)
	return nil
}

// awaitReady waits until the server has caught up with a quorum. An established member
// of a group starts even without one.
func (e *engine) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	s := e.server.Server
	for {
		select {
		case <-s.ReadyNotify():
			e.confirm(time.Now())
			return nil
		case <-s.StoppingNotify():
			return ErrRemoved
		case err := <-e.server.Err():
			return err
		case <-ctx.Done():
			return fmt.Errorf("not ready: %w", ctx.Err())
		case <-time.After(quorumWithin):
			if self := s.Cluster().Member(s.MemberID()); self != nil && self.IsStarted() && !e.alone() && s.AppliedIndex() >= s.CommittedIndex() {
				e.log.Warn("too few managers are reachable; starting with this manager's own copy of the control state")
				return nil
			}
		}
	}
}

// launch starts the server, and turns etcd's fatal failures into errors.
func launch(cfg *embed.Config) (_ *embed.Etcd, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("etcd: %v", p)
		}
	}()
	return embed.StartEtcd(cfg)
}

// damaged returns an error with advice for a log that etcd refuses.
func damaged(dir string, err error) error {
	return fmt.Errorf("open control state in %s: %w: %w. A power cut or a failing disk can cause this; nothing was changed. Move the directory "+
		"away, keep it, and restore the newest backup into an empty one", dir, state.ErrDamaged, err)
}

// Close releases resources in reverse order, the client before the server.
func (e *engine) Close() error {
	var errs []error
	for _, unregister := range e.gauges {
		unregister()
	}
	if e.stop != nil {
		e.stop()
	}
	if e.client != nil {
		if err := e.client.Close(); err != nil && !errors.Is(err, context.Canceled) {
			errs = append(errs, fmt.Errorf("close the client: %w", err))
		}
	}
	e.wg.Wait()
	e.closing.Lock()
	e.closed = true
	e.closing.Unlock()
	if e.server != nil {
		e.leaveRaft()
		e.server.Close()
	}
	errs = append(errs, e.guard.close())
	if e.lock != nil {
		errs = append(errs, e.lock.Close())
	}
	return errors.Join(errs...)
}

// scanPage is the number of keys read at once.
const scanPage = 512

// registerGauges exports the server's statistics until it closes.
func (e *engine) registerGauges(set *metrics.Set) {
	backend := e.server.Server.Backend()
	for name, value := range map[string]func() float64{
		`binnacle_state_db_bytes`:        func() float64 { return float64(backend.Size()) },
		`binnacle_state_db_used_bytes`:   func() float64 { return float64(backend.SizeInUse()) },
		`binnacle_state_quota_bytes`:     func() float64 { return float64(e.quota) },
		`binnacle_state_disk_free_bytes`: func() float64 { return float64(e.guard.lastFree()) },
		`binnacle_state_read_only`: func() float64 {
			if e.guard.isLow() {
				return 1
			}
			return 0
		},
	} {
		set.UnregisterMetric(name) // left by an earlier Open with the same set
		set.NewGauge(name, value)
		e.gauges = append(e.gauges, func() { set.UnregisterMetric(name) })
	}
}
