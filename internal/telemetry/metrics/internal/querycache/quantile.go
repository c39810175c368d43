package querycache

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

// A chart of percentiles asks for the same buckets once for each line. This file lets the cache keep
// those buckets, and takes each line from them.

// asQuantileOfAll returns the arguments of histogram_quantile(rank, sum by (le) (…)). For any other expression,
// buckets is nil. The buckets of a sum by more labels would take too much of the cache.
func asQuantileOfAll(e parser.Expr) (rank float64, buckets parser.Expr) {
	call, ok := e.(*parser.Call)
	if !ok || call.Func.Name != "histogram_quantile" {
		return 0, nil
	}
	number, _ := call.Args[0].(*parser.NumberLiteral)
	sum, _ := call.Args[1].(*parser.AggregateExpr)
	hasRank := number != nil && number.Val >= 0 && number.Val <= 1
	isByBound := sum != nil && sum.Op == parser.SUM && !sum.Without && slices.Equal(sum.Grouping, []string{labels.BucketLabel})
	if !hasRank || !isByBound {
		return 0, nil
	}
	return number.Val, sum
}

// quantileOf returns a quantile of classic buckets at each of their steps. It returns nil if the engine must
// evaluate the whole query: to annotate it, for native histograms, or because the buckets alone are too many.
func quantileOf(rank float64, buckets *promql.Result) *promql.Result {
	series, err := buckets.Matrix()
	if _, tooMany := errors.AsType[promql.ErrTooManySamples](err); tooMany || len(buckets.Warnings) > 0 {
		return nil
	}
	if err != nil || len(series) == 0 {
		return buckets
	}
	steps := map[int64]promql.Buckets{}
	for _, s := range series {
		bound, err := strconv.ParseFloat(s.Metric.Get(labels.BucketLabel), 64)
		if err != nil || len(s.Histograms) > 0 {
			return nil
		}
		for _, p := range s.Floats {
			steps[p.T] = append(steps[p.T], promql.Bucket{UpperBound: bound, Count: p.F})
		}
	}
	line := promql.Series{Metric: labels.EmptyLabels()}
	for _, t := range slices.Sorted(maps.Keys(steps)) {
		quantile, forcedMonotonic, _, _, _, _ := promql.BucketQuantile(rank, steps[t])
		if forcedMonotonic {
			return nil
		}
		line.Floats = append(line.Floats, promql.FPoint{T: t, F: quantile})
	}
	return &promql.Result{Value: promql.Matrix{line}}
}
