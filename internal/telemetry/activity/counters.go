package activity

import (
	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// counters are the aggregator's own metrics.
type counters struct {
	points                                    *vm.Counter
	resets, duplicates, outOfOrder, conflicts *vm.Counter
	malformed                                 *vm.Counter
	overStreams                               *vm.Counter
	overKeys                                  *vm.Counter
	gapRequests                               *vm.Counter
	late                                      *vm.Counter
	written                                   *vm.Counter
	refused                                   *vm.Counter
	checkpoints                               *vm.Counter
	failed                                    *vm.Counter
}

func newCounters(set *vm.Set, a *Aggregator) counters {
	c := counters{
		points:      set.NewCounter("binnacle_activity_points_total"),
		resets:      set.NewCounter("binnacle_activity_resets_total"),
		duplicates:  set.NewCounter(`binnacle_activity_points_ignored_total{reason="duplicate"}`),
		outOfOrder:  set.NewCounter(`binnacle_activity_points_ignored_total{reason="out_of_order"}`),
		conflicts:   set.NewCounter(`binnacle_activity_points_ignored_total{reason="conflict"}`),
		malformed:   set.NewCounter(`binnacle_activity_points_ignored_total{reason="malformed"}`),
		overStreams: set.NewCounter(`binnacle_activity_points_ignored_total{reason="stream_limit"}`),
		overKeys:    set.NewCounter("binnacle_activity_aggregates_refused_total"),
		gapRequests: set.NewCounter("binnacle_activity_gap_requests_total"),
		late:        set.NewCounter("binnacle_activity_late_requests_total"),
		written:     set.NewCounter("binnacle_activity_rollup_samples_total"),
		refused:     set.NewCounter("binnacle_activity_rollup_writes_failed_total"),
		checkpoints: set.NewCounter("binnacle_activity_checkpoints_total"),
		failed:      set.NewCounter("binnacle_activity_checkpoints_failed_total"),
	}
	size := func(name string, f func() int) {
		set.NewGauge(name, func() float64 {
			a.mu.Lock()
			defer a.mu.Unlock()
			return float64(f())
		})
	}
	set.NewGauge("binnacle_activity_streams", func() float64 {
		all, _ := a.db.CountStreams()
		return float64(all)
	})
	size("binnacle_activity_senders", func() int { return len(a.senders) })
	size("binnacle_activity_aggregates", func() int { return len(a.keys.byID) })
	size("binnacle_activity_rollup_series", func() int {
		if a.in.writer == nil {
			return 0
		}
		return len(a.in.writer.series)
	})
	return c
}

func (c *counters) addPoints(n rowstore.PointCounts) {
	c.points.Add(n.All)
	c.resets.Add(n.Resets)
	c.duplicates.Add(n.Duplicates)
	c.outOfOrder.Add(n.OutOfOrder)
	c.conflicts.Add(n.Conflicts)
	c.malformed.Add(n.Malformed)
	c.overStreams.Add(n.OverLimit)
}
