package metrics

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/views"
)

const (
	// minTrafficNames is the lowest limit on attribute sets and processes. A fleet shares its
	// attribute sets, and those of the history need room beside today's.
	minTrafficNames = 100_000
	// countedNames is that limit with Options.Discard, where no series takes memory.
	countedNames = 1_000_000
	// countedDetail is how long steps of ten seconds are kept with Options.Discard. The store expires
	// whole hours, so this covers any range of the last day.
	countedDetail = 25 * time.Hour
)

// openTraffic opens the store of traffic, if the options ask for one.
func (s *Store) openTraffic() (err error) {
	o := s.opts
	if o.History == 0 {
		return nil
	}
	rows := rowstore.Options{
		Dir: filepath.Join(o.Dir, tally.StoreFolder), Retention: countedDetail, History: o.History,
		MaxNames: countedNames, MaxExemplars: o.MaxExemplars, MaxSamples: o.Query.MaxSamples,
		Rollups: views.Checkpointer{}, Damaged: o.Damaged, Log: s.log,
		Full: func() bool {
			s.space.refresh()
			return s.space.full.Load()
		},
	}
	if !o.Discard { // The store also has the gateways' series, and continues those of the TSDB.
		rows.Retention = o.Retention
		rows.MaxNames = max(o.MaxSeries/2, minTrafficNames)
		rows.CountedUntil = s.rolledUpUntil
		rows.Inherit = s.lastPoints
		rows.Rollups = views.Checkpointer{LastWritten: s.writtenRollups}
	}
	if s.traffic, err = rowstore.Open(rows); err != nil {
		return err
	}
	s.table.traffic = s.traffic
	if !o.Discard {
		s.views = views.NewQuerier(s.traffic, o.Query.MaxSamples)
	}
	o.Metrics.GetOrCreateGauge("binnacle_metrics_traffic_bytes", func() float64 { return float64(s.traffic.Size()) })
	return nil
}

// Traffic returns the store of traffic, or nil without Options.History.
func (s *Store) Traffic() tally.Store {
	if s.traffic == nil {
		return nil
	}
	return s.traffic
}

func (s *Store) syncTraffic() error {
	if s.traffic == nil {
		return nil
	}
	return s.traffic.Sync()
}

// budget charges the streams of traffic as series of their owner.
type budget struct {
	table *table
	owner *owner
}

func (b budget) Admit() error { return b.table.admit(b.owner) }

func (b budget) Add(streams int) {
	for o := b.owner; o != nil; o = o.parent {
		o.series.Add(int64(streams))
		o.streams.Add(int64(streams))
	}
	b.table.streams.Add(int64(streams))
}

// shrinkRegularly keeps both stores together within MaxBytes.
func (s *Store) shrinkRegularly(ctx context.Context) {
	for s.opts.MaxBytes > 0 && sleep.For(ctx, time.Minute) == nil {
		if err := s.shrink(ctx); err != nil && ctx.Err() == nil {
			s.log.Error("could not delete old traffic to stay within the size limit; will retry", "err", err)
		}
	}
}

// shrink deletes the oldest samples of either store. The history of traffic is small, and goes last.
func (s *Store) shrink(ctx context.Context) error {
	for {
		blocks := slices.DeleteFunc(slices.Clone(s.db.Blocks()), func(b *tsdb.Block) bool { return b.MaxTime() <= s.dropBefore.Load() })
		head := s.db.Head().Size()
		size := head + s.traffic.Size()
		for _, b := range blocks {
			size += b.Size()
		}
		detail := s.traffic.OldestDetail()
		recent := time.Since(detail) < 3*time.Hour
		switch {
		case size <= s.opts.MaxBytes:
			return nil
		case len(blocks) > 0 && (recent || blocks[0].MinTime() <= detail.UnixMilli()):
			s.dropBefore.Store(blocks[0].MaxTime())
		case recent && head > s.opts.MaxBytes:
			return nil // The log alone is too large, so giving up the history would not help.
		default:
			_, err := s.traffic.Shrink(ctx)
			return err // Its files go in the background, so the next round measures again.
		}
	}
}

// blocksToDelete adds those that shrink has chosen to the TSDB's own choice.
func (s *Store) blocksToDelete(blocks []*tsdb.Block) map[ulid.ULID]struct{} {
	db := s.compactor.db.Load()
	if db == nil { // It is being opened, and asks again within a minute.
		return nil
	}
	chosen := tsdb.DefaultBlocksToDelete(db)(blocks)
	for _, b := range blocks {
		if b.MaxTime() <= s.dropBefore.Load() {
			chosen[b.Meta().ULID] = struct{}{}
		}
	}
	return chosen
}
