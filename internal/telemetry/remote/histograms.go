package remote

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/remote/dialect"
)

// bucket counts the observations between two bounds.
type bucket struct{ lower, upper, count float64 }

// histogramOf makes a native histogram of buckets in rising order. The HTTP API
// does not tell the schema, so it is found from the bounds.
func histogramOf(count, sum float64, buckets []bucket) *histogram.FloatHistogram {
	h := exponential(buckets)
	if h == nil {
		h = custom(buckets)
	}
	h.Count, h.Sum = count, sum
	return h
}

// exponential returns nil if no schema has all the buckets.
func exponential(buckets []bucket) *histogram.FloatHistogram {
	h := &histogram.FloatHistogram{Schema: histogram.ExponentialSchemaMax}
	positive, negative := map[int32]float64{}, map[int32]float64{}
	for _, b := range buckets {
		side := positive
		switch {
		case b.lower == -b.upper && b.upper >= 0 && !math.IsInf(b.upper, 0):
			h.ZeroThreshold, h.ZeroCount = b.upper, b.count
			continue
		case b.upper < 0:
			side, b.lower, b.upper = negative, -b.upper, -b.lower
		}
		schema, ok := whole(-math.Log2(math.Log2(b.upper / b.lower)))
		if !ok || !histogram.IsExponentialSchema(schema) || len(positive)+len(negative) > 0 && schema != h.Schema {
			return nil
		}
		index, ok := whole(math.Ldexp(math.Log2(b.upper), int(schema)))
		if !ok {
			return nil
		}
		h.Schema = schema
		side[index] += b.count
	}
	h.PositiveSpans, h.PositiveBuckets = layOut(positive)
	h.NegativeSpans, h.NegativeBuckets = layOut(negative)
	return h
}

// whole returns v as an integer, if it is one but for rounding.
func whole(v float64) (int32, bool) {
	r := math.Round(v)
	return int32(r), math.Abs(v-r) < 1e-6
}

func custom(buckets []bucket) *histogram.FloatHistogram {
	h := &histogram.FloatHistogram{Schema: histogram.CustomBucketsSchema}
	for _, b := range buckets {
		h.CustomValues = append(h.CustomValues, b.lower, b.upper)
	}
	h.CustomValues = slices.DeleteFunc(h.CustomValues, func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	slices.Sort(h.CustomValues)
	h.CustomValues = slices.Compact(h.CustomValues)
	counts := map[int32]float64{}
	for _, b := range buckets {
		i, _ := slices.BinarySearch(h.CustomValues, b.upper)
		counts[int32(i)] += b.count
	}
	h.PositiveSpans, h.PositiveBuckets = layOut(counts)
	return h
}

func layOut(byIndex map[int32]float64) (spans []histogram.Span, counts []float64) {
	var next int32
	for _, i := range slices.Sorted(maps.Keys(byIndex)) {
		if len(spans) == 0 || i != next {
			spans = append(spans, histogram.Span{Offset: i - next})
		}
		spans[len(spans)-1].Length++
		counts, next = append(counts, byIndex[i]), i+1
	}
	return spans, counts
}

// classic is one histogram of a result in parts. Its buckets are cumulative and
// have no lower bound yet.
type classic struct {
	sum     float64
	buckets []bucket
}

func (c classic) native() *histogram.FloatHistogram {
	b := c.buckets
	slices.SortFunc(b, func(x, y bucket) int { return cmp.Compare(x.upper, y.upper) })
	lower, total := math.Inf(-1), 0.0
	for i := range b {
		b[i].lower, b[i].count = lower, max(b[i].count-total, 0)
		lower, total = b[i].upper, total+b[i].count
	}
	// An exponential histogram stays one, for gates choose their thresholds by its
	// schema. Its two open buckets get the width of the others.
	if n := len(b); n > 4 && exponential(b[1:n-1]) != nil {
		factor := b[1].upper / b[1].lower
		b[0].lower, b[n-1].upper = b[0].upper/factor, b[n-1].lower*factor
	}
	return histogramOf(total, c.sum, b)
}

// assemble makes native histograms of a vector or matrix that has them in parts;
// see dialect.Dialect.Rewrite.
func assemble(v parser.Value) parser.Value {
	vector, ok := v.(promql.Vector)
	if !ok {
		return assembleMatrix(v.(promql.Matrix))
	}
	var m promql.Matrix
	for _, s := range vector {
		if s.H != nil {
			m = append(m, promql.Series{Metric: s.Metric, Histograms: []promql.HPoint{{T: s.T, H: s.H}}})
		} else {
			m = append(m, promql.Series{Metric: s.Metric, Floats: []promql.FPoint{{T: s.T, F: s.F}}})
		}
	}
	return vectorOf(assembleMatrix(m))
}

func assembleMatrix(parts promql.Matrix) promql.Matrix {
	type series struct {
		labels labels.Labels
		at     map[int64]classic
	}
	all := map[string]series{}
	out := promql.Matrix{}
	for _, part := range parts {
		if len(part.Histograms) > 0 {
			out = append(out, part)
			continue
		}
		le, suffix := part.Metric.Get(model.BucketLabel), "_bucket"
		upper, err := strconv.ParseFloat(le, 64)
		if le == dialect.SumBound {
			suffix = "_sum"
		} else if err != nil {
			continue
		}
		name := strings.TrimSuffix(part.Metric.Get(model.MetricNameLabel), suffix)
		ls := labels.NewBuilder(part.Metric).Del(model.BucketLabel).Set(model.MetricNameLabel, name).Labels()
		key := ls.String()
		s, ok := all[key]
		if !ok {
			s = series{ls, map[int64]classic{}}
			all[key] = s
		}
		for _, p := range part.Floats {
			c := s.at[p.T]
			if le == dialect.SumBound {
				c.sum = p.F
			} else {
				c.buckets = append(c.buckets, bucket{upper: upper, count: p.F})
			}
			s.at[p.T] = c
		}
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		s := promql.Series{Metric: all[key].labels}
		for _, t := range slices.Sorted(maps.Keys(all[key].at)) {
			s.Histograms = append(s.Histograms, promql.HPoint{T: t, H: all[key].at[t].native()})
		}
		out = append(out, s)
	}
	return out
}
