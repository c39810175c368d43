package krakend

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// bounds are those of KrakenD's histograms of durations, in seconds. Its file cannot change them.
//
// Source: krakend-otel 0.14.0, config/histogram_buckets.go.
var bounds = []float64{0.01, 0.02, 0.05, 0.075, 0.1, 0.125, 0.15, 0.175, 0.2, 0.25, 0.3, 0.35, 0.5, 0.75, 1, 1.5, 2, 3.5, 5, 10}

// Bounds returns those bounds. The last bucket has none.
func Bounds() []float64 { return slices.Clone(bounds) }

// SetRangesOf is SetRanges for the quantiles of a histogram of the store of traffic.
func SetRangesOf(l *api.Latency, h *histogram.FloatHistogram) {
	SetRanges(l, func(seconds float64) float64 {
		share, _ := promql.HistogramFraction(math.Inf(-1), seconds, h, "", posrange.PositionRange{})
		return share
	})
}

// AreBounds reports whether a histogram has KrakenD's buckets.
func AreBounds(seconds []float64) bool { return slices.Equal(seconds, bounds) }

// SetRanges gives a range to each quantile that lies in a wide bucket, and marks the others as estimates. All durations must have come in KrakenD's
// buckets, and have been spread over those of tally.Bucket. below returns their share up to an edge of the latter.
func SetRanges(l *api.Latency, below func(seconds float64) float64) {
	const p50, p95, p99 = 0.5, 0.95, 0.99

	l.Certainty = api.About
	l.P50Range = rangeOf(l.P50, p50, below)
	l.P95Range = rangeOf(l.P95, p95, below)
	l.P99Range = rangeOf(l.P99, p99, below)
}

// rangeOf returns the bucket of the quantile q, or zero if that is narrow enough for its estimate.
func rangeOf(estimate, q float64, below func(float64) float64) api.DurationRange {
	const (
		// An estimate in a bucket with no greater ratio of its bounds is off by at most half.
		narrowRatio = 1.5
		// roundingError is what sums of shares can lack.
		roundingError = 1e-9
	)

	i := slices.IndexFunc(bounds, func(bound float64) bool {
		from, to := edgesAround(bound)
		return estimate <= from || (estimate <= to && ShareUpTo(bound, below)+roundingError >= q)
	})
	switch {
	case i < 0:
		return api.DurationRange{Min: bounds[len(bounds)-1]}
	case i == 0:
		return api.DurationRange{Max: bounds[0]}
	case bounds[i] > narrowRatio*bounds[i-1]+roundingError:
		return api.DurationRange{Min: bounds[i-1], Max: bounds[i]}
	}
	return api.DurationRange{}
}

// edgeRatio is that of the edges of a tally.Bucket.
var edgeRatio = math.Exp2(1.0 / tally.BucketsPerOctave)

// edgesAround returns those of the tally.Bucket that has a bound.
func edgesAround(bound float64) (from, to float64) {
	to = math.Exp2(math.Ceil(math.Log2(bound)*tally.BucketsPerOctave) / tally.BucketsPerOctave)
	return to / edgeRatio, to
}

// ShareUpTo returns the share of the durations up to a bound. The tally.Bucket around it has some of both sides.
// Each side was spread evenly, so the next tally.Bucket on that side shows how many.
func ShareUpTo(bound float64, below func(float64) float64) float64 {
	from, to := edgesAround(bound)
	partBelow := math.Log(bound/from) / math.Log(edgeRatio)
	if bound == bounds[len(bounds)-1] { // Longer durations are not spread, but all lie at the bound.
		return below(from) + partBelow*(below(from)-below(from/edgeRatio))
	}
	return below(to) - (1-partBelow)*(below(to*edgeRatio)-below(to))
}
