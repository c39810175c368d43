package metrics

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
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
		Rollups: views.Checkpointer{}, Aged: o.Aged, Damaged: o.Damaged, Log: s.log, Omissions: &s.omissions, Hosts: &s.hosts,
		Masking: o.Masking,
		Full: func() bool {
			s.space.refresh()
			return s.space.full.Load()
		},
	}
	if !o.Discard { // The store also has the gateways' series, and continues those of the TSDB.
		rows.Retention = o.Retention
		rows.MaxNames = max(o.MaxSeries/2, minTrafficNames)
		rows.CountedUntil = func() int64 { return s.rolledUpUntil(0) }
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

// Omissions takes what the spans of stock gateways show of their incomplete responses.
func (s *Store) Omissions() *krakend.Omissions { return &s.omissions }

// Hosts takes the backends that the spans of stock gateways name.
func (s *Store) Hosts() *krakend.Hosts { return &s.hosts }

// History returns what the series of stock gateways have shown of an endpoint. It needs Options.History.
func (s *Store) History(method, route string) krakend.History {
	return s.traffic.History(method, route)
}

// SyncTraffic returns when the requests of all earlier calls of WriteMetrics are on disk. Concurrent calls
// share one sync. Until then, or until Run has synced, the end of the process can lose them.
func (s *Store) SyncTraffic() error {
	if s.traffic == nil {
		return nil
	}
	if err := s.traffic.Sync(); err != nil {
		return &Unavailable{After: retryAfter, Err: err}
	}
	return nil
}

// NoteRefusal notes that metrics from an address were refused before they could be read. The traffic of its
// gateways has a gap, unless a later export makes up for them.
func (s *Store) NoteRefusal(peer netip.Addr, retryable bool) {
	if s.traffic != nil {
		s.traffic.NoteRefusal(peer, retryable)
	}
}

// TrafficNames returns how many sets of attributes and how many processes are in use in the store of traffic,
// and the limit on each. Beyond that, new ones count among the others.
func (s *Store) TrafficNames() (attrSets, processes, limit int) {
	if s.traffic == nil {
		return 0, 0, 0
	}
	u := s.traffic.NameUsage()
	return u.AttrSets, u.Processes, u.Max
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
		size := s.db.Head().Size() + s.traffic.Size()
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
		default:
			_, err := s.traffic.Shrink(ctx, size-s.opts.MaxBytes)
			return err // Its files go in the background, so the next round measures again.
		}
	}
}
