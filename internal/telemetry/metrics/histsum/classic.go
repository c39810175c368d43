package histsum

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// This file evaluates sums of the rates of x_count, x_sum and x_bucket, where the store of traffic has x.
// That store adds up its share without making the classic series, and the engine evaluates that of the TSDB.

// classicSum is one group of a sum of classic series, without its label le.
type classicSum struct {
	labels  labels.Labels
	traffic []*views.Rate // one for each layout of buckets
	stored  []storedRate
}

// storedRate is the TSDB's share of one bound.
type storedRate struct {
	bound  float64
	points []promql.FPoint // those to come
}

// evalClassic evaluates a part of classic series.
func (ev *evaluator) evalClassic(ctx context.Context, p part, steps int) ([]result, error) {
	q := ev.rateQuery(p, steps)
	rates, whole, err := ev.trafficRates(ctx, q)
	if err != nil {
		return nil, err
	}
	sums := map[string]*classicSum{}
	sumOf := func(ls labels.Labels) *classicSum {
		key := string(ls.Bytes(nil))
		if sums[key] == nil {
			sums[key] = &classicSum{labels: ls}
		}
		return sums[key]
	}
	for _, r := range rates {
		sum := sumOf(r.Labels)
		sum.traffic = append(sum.traffic, r)
	}
	if !whole {
		if len(rates) > 0 && ev.spansCutover(q) {
			return nil, errUnsupported
		}
		stored, err := ev.evalInTSDB(ctx, p)
		if err != nil {
			return nil, err
		}
		for _, s := range stored {
			bound := math.Inf(1)
			if p.classic.kind == views.ClassicBuckets {
				if bound, err = parseBound(s.Metric.Get(labels.BucketLabel)); err != nil {
					return nil, err
				}
			}
			if len(s.Histograms) > 0 {
				return nil, errUnsupported
			}
			sum := sumOf(s.Metric.MatchLabels(false, labels.BucketLabel))
			sum.stored = append(sum.stored, storedRate{bound, s.Floats})
		}
	}
	var all []result
	for _, key := range slices.Sorted(maps.Keys(sums)) {
		all = append(all, sums[key].results(ev, p, steps)...)
		if len(all) > ev.e.cells/steps {
			return nil, errTooLarge
		}
	}
	return all, ctx.Err()
}

// formatBound writes a bound as the label le has it.
func formatBound(bound float64) string { return strconv.FormatFloat(bound, 'f', -1, 64) }

// parseBound reads the label le. It leaves other spellings than that of formatBound to the engine.
func parseBound(le string) (float64, error) {
	bound, err := strconv.ParseFloat(le, 64)
	if err != nil || formatBound(bound) != le || math.IsNaN(bound) {
		return 0, errUnsupported
	}
	return bound, nil
}

// evalInTSDB returns the sum of a classic part over the series of the TSDB.
func (ev *evaluator) evalInTSDB(ctx context.Context, p part) (promql.Matrix, error) {
	ctx = tally.WithoutStore(ctx)
	q, err := ev.e.QueryEngine.NewRangeQuery(ctx, ev.samples, nil, p.classic.text, time.UnixMilli(ev.start), time.UnixMilli(ev.end), time.Duration(ev.step)*time.Millisecond)
	if err != nil {
		return nil, err
	}
	m, err := q.Exec(ctx).Matrix()
	return m, asTooLarge(err)
}

// results returns the series of s: one for each bound if the sum is by le, and otherwise one.
func (s *classicSum) results(ev *evaluator, p part, steps int) (all []result) {
	perBound := p.classic.byBound && p.function != "histogram_quantile"
	index := map[float64]int{} // in all
	set := func(bound float64, step int, v float64) {
		i, ok := index[bound]
		if !ok {
			i = len(all)
			index[bound] = i
			all = append(all, result{labels: s.labels, numbers: ev.staleNumbers(steps)})
			if perBound {
				all[i].labels = labels.NewBuilder(s.labels).Set(labels.BucketLabel, formatBound(bound)).Labels()
			}
		}
		n := &all[i].numbers[step]
		if !value.IsStaleNaN(n.v) {
			v += n.v
		}
		n.v = v
	}
	selected := s.selectedBounds(p.classic.bounds)
	var buckets promql.Buckets
	for step := range steps {
		buckets = s.appendBuckets(buckets[:0], selected, step, ev.start+int64(step)*ev.step)
		if p.function == "histogram_quantile" && len(buckets) > 0 {
			quantile, _, _, _, _, _ := promql.BucketQuantile(p.quantile, buckets)
			set(0, step, quantile)
			continue
		}
		for _, b := range buckets {
			if !perBound {
				b.UpperBound = 0
			}
			set(b.UpperBound, step, b.Count)
		}
	}
	return all
}

// selectedBounds returns the bound of each column of each of s.traffic, or NaN if the matchers leave it out.
func (s *classicSum) selectedBounds(matchers []*labels.Matcher) (all [][]float64) {
	for _, r := range s.traffic {
		bounds := append(slices.Clone(r.Bounds), math.Inf(1))
		for i, bound := range bounds {
			if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(formatBound(bound)) }) {
				bounds[i] = math.NaN()
			}
		}
		all = append(all, bounds)
	}
	return all
}

// appendBuckets appends the values of the next step, whose time is t. A count or a sum is a bucket up to infinity.
func (s *classicSum) appendBuckets(to promql.Buckets, selected [][]float64, step int, t int64) promql.Buckets {
	for i, r := range s.traffic {
		columns, ok := r.Columns(step)
		for j, bound := range selected[i] {
			if ok && !math.IsNaN(bound) {
				to = append(to, promql.Bucket{UpperBound: bound, Count: columns[j]})
			}
		}
	}
	for i := range s.stored {
		if r := &s.stored[i]; len(r.points) > 0 && r.points[0].T == t {
			to = append(to, promql.Bucket{UpperBound: r.bound, Count: r.points[0].F})
			r.points = r.points[1:]
		}
	}
	return to
}

// staleNumbers returns a series without a value at any step.
func (ev *evaluator) staleNumbers(steps int) numbers {
	all := make(numbers, steps)
	for step := range all {
		all[step] = number{ev.start + int64(step)*ev.step, math.Float64frombits(value.StaleNaN)}
	}
	return all
}
