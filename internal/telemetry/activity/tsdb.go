package activity

import (
	"context"
	"fmt"
	"log/slog"
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// A tsdb has the roll-ups that older versions have written as series of the metrics store.
type tsdb struct {
	s   *metrics.Store
	log *slog.Logger
}

func newTSDB(s *metrics.Store, log *slog.Logger) *tsdb {
	for _, r := range views.Rollups {
		meta := metrics.Metadata{Type: "histogram", Unit: "seconds", Help: r.Help}
		if r.IsCounter() {
			meta.Type, meta.Unit = "counter", ""
		}
		s.Describe(r.Name, meta)
	}
	return &tsdb{s: s, log: log}
}

// Append implements Rollups.
func (o *tsdb) Append(samples []RollupSample) error {
	b := o.s.Batch()
	skipped := 0
	var first error
	for _, s := range samples {
		h, _ := s.Series.Handle.(*metrics.Series)
		if h == nil {
			h = o.s.Series(s.Series.Labels)
			s.Series.Handle = h
		}
		var err error
		switch {
		case s.Series.Counter:
			err = b.AppendFloat(h, s.T, s.Count())
		case s.Histogram == nil:
			err = b.AppendHistogram(h, s.T, staleMarker)
		default:
			err = b.AppendHistogram(h, s.T, s.Histogram)
		}
		if err != nil {
			skipped++
			if first == nil {
				first = err
			}
		}
	}
	if err := b.Commit(); err != nil {
		return fmt.Errorf("store roll-ups: %w", err)
	}
	if skipped > 0 {
		o.log.Warn("the metrics store rejected some aggregated samples; charts may have a gap", "samples", skipped, "first", first)
	}
	return nil
}

// staleMarker ends a series: queries give nothing from there on. The store never changes one, so all series share it.
//
// Source: Prometheus, model/value.
var staleMarker = &histogram.Histogram{Schema: scale, Sum: math.Float64frombits(value.StaleNaN)}

// Select calls f for each stored sample of a metric with from <= t <= to (Unix ms), series after series, oldest first,
// until f returns false. Stale markers are left out, and a number is the count of h. f may keep its labels but not h.
func (o *tsdb) Select(ctx context.Context, metric string, from, to int64, f func(labels.Labels, int64, *histogram.Histogram) bool) error {
	q, err := o.s.Queryable().Querier(from, to)
	if err != nil {
		return fmt.Errorf("read roll-up %s: %w", metric, err)
	}
	defer q.Close()
	ctx = tally.WithoutStore(ctx)
	set := q.Select(ctx, false, &storage.SelectHints{Start: from, End: to}, labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, metric))
	var it chunkenc.Iterator
	var h *histogram.Histogram
	for set.Next() {
		s := set.At()
		lbls := s.Labels()
		it = s.Iterator(it)
		for vt := it.Next(); vt != chunkenc.ValNone; vt = it.Next() {
			var t int64
			switch vt {
			case chunkenc.ValHistogram:
				t, h = it.AtHistogram(h)
			case chunkenc.ValFloatHistogram:
				var fractions *histogram.FloatHistogram
				t, fractions = it.AtFloatHistogram(nil)
				h = rounded(fractions)
			case chunkenc.ValFloat:
				var n float64
				if t, n = it.At(); !(n >= 0) {
					continue
				}
				h = &histogram.Histogram{Schema: scale, Count: uint64(n), ZeroCount: uint64(n)}
			default:
				continue
			}
			if value.IsStaleNaN(h.Sum) {
				continue
			}
			if !f(lbls, t, h) {
				return nil
			}
		}
		if err := it.Err(); err != nil {
			return fmt.Errorf("read roll-up %s of %s: %w", metric, lbls, err)
		}
	}
	if err := set.Err(); err != nil {
		return fmt.Errorf("read roll-up %s: %w", metric, err)
	}
	return nil
}

// rounded returns h with whole requests in its buckets.
func rounded(h *histogram.FloatHistogram) *histogram.Histogram {
	whole := &histogram.Histogram{Schema: h.Schema, Sum: h.Sum, ZeroCount: uint64(math.Round(h.ZeroCount)), PositiveSpans: h.PositiveSpans}
	seen, last := h.ZeroCount, int64(0)
	whole.Count = whole.ZeroCount
	for _, n := range h.PositiveBuckets {
		seen += n
		due := uint64(math.Round(seen)) - whole.Count
		whole.PositiveBuckets, whole.Count, last = append(whole.PositiveBuckets, int64(due)-last), whole.Count+due, int64(due)
	}
	return whole
}
