package activity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// OpenOn returns an Aggregator that follows the store of traffic of s. Call it before anything is
// written to s. If s is nil or has no such store, the Aggregator
// keeps the counts of the last hours in Options.Dir.
func OpenOn(s *metrics.Store, o Options) (_ *Aggregator, err error) {
	o.MaxStreams, o.MaxStreamsPerSender, o.MaxKeys = cmp.Or(o.MaxStreams, 1_000_000), cmp.Or(o.MaxStreamsPerSender, 50_000), cmp.Or(o.MaxKeys, 300_000)
	o.Log, o.Metrics = cmp.Or(o.Log, slog.New(slog.DiscardHandler)), cmp.Or(o.Metrics, vm.NewSet())
	a := &Aggregator{tables: tables{
		o: o, log: o.Log.With("component", "activity"), started: time.Now(), now: time.Now,
		senders: map[binnacle.NodeID]*sender{}, endpoints: callers{}, began: map[scope]int64{},
	}}
	a.countedSince = a.started.Truncate(rollupStep).UnixNano()
	a.in, a.readings.tables = ingest{tables: &a.tables, places: map[placeID]*place{}}, &a.tables
	old, err := a.readOldCheckpoint()
	if err != nil {
		return nil, err
	}
	written := o.Rollups
	if s != nil && s.Traffic() != nil {
		a.db, written = s.Traffic().(*rowstore.DB), newOnStore(s, o.Log)
		if _, same := o.Rollups.(*onStore); same {
			o.Rollups = nil
		}
		if old != nil && s.ContinueCounts(old.lastPoints) {
			a.discarding = s
		}
	} else if err := a.openCounts(old); err != nil {
		return nil, err
	}
	a.db.Expect(func(id binnacle.NodeID) bool { return o.Expected == nil || o.Expected(id) })
	a.compactor.stepsSince = a.progressAt(a.started.UnixNano()).stepsNeededSince()
	a.self = newCounters(o.Metrics, a)
	if o.Rollups != nil {
		a.in.writer = newWriter(&a.tables, o.Rollups)
	}
	if err := a.restore(context.Background(), old, written); err != nil {
		return nil, errors.Join(fmt.Errorf("restore the activity: %w", err), a.Close())
	}
	return a, nil
}

// openCounts opens a store of traffic that only the Aggregator reads.
func (a *Aggregator) openCounts(old *checkpoint) (err error) {
	const minFree = 64 << 20 // as for the metrics store
	o := rowstore.Options{MaxNames: 1_000_000, Full: func() bool { return false }, Damaged: a.o.Damaged, Log: a.log}
	if a.o.Dir != "" {
		o.Dir, o.Full = filepath.Join(a.o.Dir, tally.StoreFolder), func() bool {
			free, err := diskspace.Free(a.o.Dir)
			return err == nil && free < minFree
		}
	}
	if a.db, err = rowstore.Open(o); err != nil {
		return err
	}
	counting := metrics.Options{Declared: a.o.Declared, Log: a.log}
	if a.o.Readmissions != nil {
		counting.ReadmittedAt = a.o.Readmissions.ReadmittedAt
	}
	a.counter = metrics.NewCounter(a.db, o.Full, counting)
	a.old.Store(old)
	return nil
}

// Close closes the files of an Aggregator that does not run. Run calls it at its end.
func (a *Aggregator) Close() error {
	if a.counter == nil {
		return nil
	}
	return a.db.Close()
}

// CheckpointTime returns a time up to which all that was written survives a power failure. For an
// Aggregator that follows a store, that is the present, because the store is synced by its owner.
func (a *Aggregator) CheckpointTime() time.Time {
	if a.counter == nil {
		return time.Now()
	}
	return time.Unix(0, a.synced.Load())
}

// Snapshot makes dir a folder that Open restores, with all that was written before the call. An
// Aggregator that follows a store is part of that store's next snapshot.
func (a *Aggregator) Snapshot(ctx context.Context, dir string) error {
	if err := cmp.Or(ctx.Err(), os.MkdirAll(dir, 0o700), a.db.SaveState()); err != nil || a.counter == nil || a.o.Dir == "" {
		return err
	}
	return a.db.Snapshot(filepath.Join(dir, tally.StoreFolder))
}
