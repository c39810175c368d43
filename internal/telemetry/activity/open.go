package activity

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// Open returns an Aggregator that follows the store of traffic of s, which must have a history.
// Call it before anything is written to s.
func Open(s *metrics.Store, o Options) (*Aggregator, error) {
	o.MaxStreams = cmp.Or(o.MaxStreams, 1_000_000)
	o.MaxStreamsPerSender = cmp.Or(o.MaxStreamsPerSender, 50_000)
	o.MaxKeys = cmp.Or(o.MaxKeys, 300_000)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.Metrics = cmp.Or(o.Metrics, vm.NewSet())

	a := &Aggregator{store: s, tables: tables{
		o: o, log: o.Log.With("component", "activity"), db: s.Traffic().(*rowstore.DB), started: time.Now(), now: time.Now,
		senders: map[binnacle.NodeID]*sender{}, endpoints: callers{}, began: map[scope]int64{},
	}}
	a.countedSince = a.started.Truncate(rollupStep).UnixNano()
	a.in = ingest{tables: &a.tables, places: map[placeID]*place{}}
	a.readings.tables = &a.tables
	old, err := a.readOldCheckpoint()
	if err != nil {
		return nil, err
	}
	if old != nil {
		a.continuesCounts = s.ContinueCounts(old.lastPoints)
	}
	a.db.Expect(func(id binnacle.NodeID) bool { return o.Expected == nil || o.Expected(id) })
	a.compactor.stepsSince = a.progressAt(a.started.UnixNano()).stepsNeededSince()
	a.self = newCounters(o.Metrics, a)
	if o.Rollups != nil {
		a.in.writer = newWriter(&a.tables, o.Rollups)
	}
	if err := a.restore(context.Background(), old, newTSDB(s, o.Log)); err != nil {
		return nil, fmt.Errorf("restore the activity: %w", err)
	}
	return a, nil
}

// SaveState puts the running totals into the store, so that its next snapshot has them.
func (a *Aggregator) SaveState() error { return a.db.SaveState() }
