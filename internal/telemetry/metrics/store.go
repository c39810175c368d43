// Package metrics keeps the cluster's metrics: a Prometheus TSDB in process,
// written from OTLP through a cache that takes a known data point straight to
// its series reference, and read back by PromQL and the Prometheus HTTP API.
//
// Its speed comes from a cache (cache.go). Prometheus spends two thirds of its OTLP
// ingest on turning attributes into labels and looking them up. Here that happens once
// per series. Afterwards a resource costs one map lookup, and a point one comparison
// of bytes.
//
// The traffic of gateways goes to package rowstore instead (traffic*.go), and queries read both.
//
// Package otlp identifies senders, telemetry/activity keeps the live aggregates, and manager
// authorizes queries.
package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/util/compression"

	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/filelock"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/histsum"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Store is the metrics store. It is safe for concurrent use.
type Store struct {
	opts      Options
	log       *slog.Logger
	lock      *filelock.Lock
	db        *tsdb.DB
	masked    *maskedDB      // for all reads of series
	traffic   *rowstore.DB   // nil without Options.History
	views     *views.Querier // nil unless traffic has the gateways' series
	attrSets  attrSetCache
	omissions krakend.Omissions
	hosts     krakend.Hosts
	continued atomic.Value // a lastPointsFunc; see ContinueCounts
	// dropBefore is the time (Unix ms) up to which blocks go, to keep both stores within MaxBytes.
	dropBefore atomic.Int64
	reg        *prometheus.Registry // the TSDB's and the engine's own metrics
	parser     parser.Parser
	engine     *promql.Engine
	ranges     *histsum.Engine    // in front of it
	frontend   promql.QueryEngine // the entry point for queries, in front of both
	wider      *View              // see SetView
	appends    changes.Log        // of the TSDB; see newAppender
	repairer   *repairer
	cache      *cache
	table      *table
	meta       *metaStore
	bounds     boundsTable
	names      names
	ender      ender
	compactor  compactor
	// knownSince is the time (Unix ms) beyond which all samples of senders came through
	// the cache. Older ones may be from the replayed log, or of a process that it has forgotten.
	knownSince atomic.Int64
	scraped    *scrapeCache
	self       *selfMetrics
	space      *space
	started    time.Time

	closeOnce sync.Once
	closeErr  error
}

// formatVersion is the format of the store that this version writes and reads.
const formatVersion = 1

// Open opens or creates the store in o.Dir and replays its log. It reports damaged
// files, keeps them under Dir/corrupt, and recovers all whole records and chunks. It
// leaves a store of a newer format unchanged, and returns an error that wraps
// format.ErrNewer.
func Open(o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{
		opts:     o,
		log:      o.Log.With("component", "metrics"),
		parser:   querylimit.NewParser(),
		started:  time.Now(),
		repairer: newRepairer(),
	}
	s.self = newSelfMetrics(o.Metrics)
	s.meta = newMetaStore(s.self.namesLost)
	s.space = &space{dir: o.Dir, minFree: o.MinFreeBytes, usage: o.DiskUsage, log: s.log, refused: s.self.readOnly}
	s.table = newTable(o)
	s.cache = newCache()
	s.scraped = newScrapeCache()

	if err := s.openDB(); err != nil {
		return nil, fmt.Errorf("open metrics store in %s: %w", o.Dir, err)
	}
	if err := s.leaveTheFuture(); err != nil {
		return nil, errors.Join(fmt.Errorf("set aside the samples from the future in %s: %w", o.Dir, err), s.lock.Close())
	}
	if s.masked, err = newMaskedDB(s.db, o.Masking); err != nil {
		return nil, errors.Join(fmt.Errorf("read the labels in %s: %w", o.Dir, err), s.db.Close(), s.lock.Close())
	}
	s.table.head = s.db.Head()
	if s.db.Head().NumSeries() > 0 {
		s.knownSince.Store(s.db.Head().MaxTime())
	}
	if t, ok := s.db.Head().AppendableMinValidTime(); ok { // the blocks of a snapshot reach up to its time
		s.knownSince.Store(max(s.knownSince.Load(), t))
	}
	if err := s.meta.load(o.Dir); err != nil {
		aside := filepath.Join(o.Dir, corruptDir, fmt.Sprintf("%s-%d", metaFile, time.Now().UnixNano()))
		if moveErr := damage.Move(filepath.Join(o.Dir, metaFile), aside); moveErr != nil {
			s.log.Warn("could not move damaged metric metadata aside", "err", moveErr)
		}
		s.damaged(filepath.Join(o.Dir, metaFile), aside, "metric types are unknown until their senders export again", err)
	}
	if err := s.openTraffic(); err != nil {
		return nil, errors.Join(err, s.db.Close(), s.lock.Close())
	}
	s.engine = newEngine(o, s.parser, s.reg, s.log)
	s.ranges = histsum.New(querylimit.Engine{Next: s.engine, DefaultStep: querylimit.DefaultStep}, s.parser, o.Query.Timeout, o.Query.MaxSamples, keptResults(o))
	s.frontend = repairingEngine{s.ranges, s}
	s.self.registerGauges(s)
	return s, nil
}

// openDB locks the directory and opens the TSDB on the readable data.
func (s *Store) openDB() (err error) {
	if err := os.MkdirAll(s.opts.Dir, 0o700); err != nil {
		return err
	}
	lock, err := filelock.Try(filepath.Join(s.opts.Dir, "lock"))
	if err != nil {
		return fmt.Errorf("another process uses it: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, lock.Close())
		}
	}()
	s.lock = lock
	if err := format.Check("metrics", s.opts.Dir, formatVersion); err != nil {
		return err
	}
	if err := s.repairFolders(); err != nil {
		return err
	}
	if _, err := s.repairLogs(); err != nil {
		return err
	}
	for _, suspects := range suspects {
		if n, putErr := s.quarantine(suspects, err); putErr != nil {
			return putErr
		} else if n == 0 && len(suspects) > 0 {
			continue
		}
		err = s.openTSDB()
		if err == nil || damage.Environmental(err) {
			return err
		}
		s.log.Error("could not open the metrics store", "dir", s.opts.Dir, "err", err)
	}
	return err
}

func (s *Store) openTSDB() (err error) {
	s.reg = prometheus.NewRegistry()
	s.compactor.db.Store(nil)
	s.db, err = tsdb.Open(s.opts.Dir, slog.New(withoutOverlaps{s.log.Handler()}).With("part", "tsdb"), s.reg, s.dbOptions(), nil)
	s.compactor.db.Store(s.db)
	return err
}

// dbOptions turns our options into the TSDB's.
func (s *Store) dbOptions() *tsdb.Options {
	o, d := s.opts, tsdb.DefaultOptions()
	d.RetentionDuration = o.Retention.Milliseconds()
	d.MaxBytes = o.MaxBytes
	if o.History > 0 {
		d.BlocksToDelete = s.blocksToDelete
	}
	d.WALCompression = compression.Snappy
	d.OutOfOrderTimeWindow = o.OutOfOrder.Milliseconds()
	d.EnableExemplarStorage = true
	d.MaxBlockChunkSegmentSize = chunkSegmentBytes
	d.NoLockfile = true    // the store holds its own: the TSDB's stays locked after an Open that failed
	d.StripeSize = 1 << 12 // of locks; each takes 350 bytes
	d.MaxExemplars = int64(o.MaxExemplars)
	d.SeriesLifecycleCallback = s.table
	d.NewCompactorFunc = s.compactor.open
	d.BlockQuerierFunc = func(b tsdb.BlockReader, mint, maxt int64) (storage.Querier, error) {
		return tsdb.NewBlockQuerier(s.repairer.watch(b), mint, maxt)
	}
	d.BlockChunkQuerierFunc = func(b tsdb.BlockReader, mint, maxt int64) (storage.ChunkQuerier, error) {
		return tsdb.NewBlockChunkQuerier(s.repairer.watch(b), mint, maxt)
	}

	// Blocks grow to a tenth of the retention, at most 31 days, as Prometheus
	// does it: the price of dropping whole blocks is that much extra.
	d.MinBlockDuration = tsdb.DefaultBlockDuration
	d.MaxBlockDuration = max(d.MinBlockDuration, min(d.RetentionDuration/10, (31*24*time.Hour).Milliseconds()))
	return d
}

// Run syncs the log to disk twice a second, which bounds what a power failure
// can lose, and frees the memory of series that have ended. It returns nil
// after ctx has ended. Compaction and retention run with or without it.
func (s *Store) Run(ctx context.Context) error {
	syncTick := sleep.NextTick(syncInterval)
	sweepTick := time.NewTicker(sweepInterval)
	defer sweepTick.Stop()
	syncer := newLogSyncer(s.opts.Dir)
	defer syncer.close()
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.guardHead(ctx) })
	background.Go(func() { s.inspectRegularly(ctx) })
	background.Go(func() { s.endRegularly(ctx) })
	background.Go(func() { s.admitThePresent(ctx) })
	if s.traffic != nil {
		background.Go(func() { s.traffic.Run(ctx) })
		background.Go(func() { s.shrinkRegularly(ctx) })
	}
	for {
		select {
		case <-ctx.Done():
			s.syncLogs(syncer)
			return nil
		case now := <-syncTick:
			syncTick = sleep.NextTick(syncInterval)
			s.syncLogs(syncer)
			s.recordLimitEvents(ctx, now)
			s.table.memoryShort.Store(s.opts.MemoryShort != nil && s.opts.MemoryShort())
		case now := <-sweepTick.C:
			s.sweep(now)
		}
	}
}

// Close flushes and closes the store. Writes and queries must have ended. It
// is safe to call twice.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.repairer.close()
		s.saveMeta()
		if s.traffic != nil {
			s.closeErr = s.traffic.Close()
		}
		s.closeErr = errors.Join(s.closeErr, s.engine.Close(), s.db.Close(), s.lock.Close())
		if s.closeErr != nil {
			s.closeErr = fmt.Errorf("close metrics store in %s: %w", s.opts.Dir, s.closeErr)
		}
	})
	return s.closeErr
}

// Unavailable says that the store cannot take data now but may later: the
// disk is full or failing. Senders should keep the data and try again.
type Unavailable struct {
	After time.Duration // when to try again
	Err   error
}

func (e *Unavailable) Error() string { return "metrics store: not writable now: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *Unavailable) Unwrap() error { return e.Err }

// RetryAfter returns when to try again.
func (e *Unavailable) RetryAfter() time.Duration { return e.After }

// retryAfter is long enough for an operator's clean-up or a compaction to make
// a difference, and short against the spool of a node.
const retryAfter = 30 * time.Second

// commitFailed counts and wraps an error of a commit. Nothing of the batch is
// readable then, so the sender may send it again.
func (s *Store) commitFailed(err error) error {
	s.self.commitErrors.Inc()
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("disk of %s is full, free some space or lower the retention: %w", s.opts.Dir, err)
	}
	s.space.tear(err)
	return &Unavailable{After: retryAfter, Err: fmt.Errorf("commit: %w", err)}
}
