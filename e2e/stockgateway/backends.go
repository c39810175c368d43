package main

import (
	"fmt"
	"slices"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	metrics "go.opentelemetry.io/proto/otlp/metrics/v1"
)

// dropBackends empties the addresses of calls. It adds up the points that differed only in those, as an SDK without
// the addresses would have.
func dropBackends(res *metrics.ResourceMetrics) {
	for _, scope := range res.ScopeMetrics {
		for _, m := range scope.Metrics {
			if h := m.GetHistogram(); h != nil {
				h.DataPoints = withoutBackends(h.DataPoints, histogramAttributes, addHistogram)
			}
			if s := m.GetSum(); s != nil {
				s.DataPoints = withoutBackends(s.DataPoints, sumAttributes, addSum)
			}
		}
	}
}

func withoutBackends[P any](points []P, attributesOf func(P) *[]*common.KeyValue, add func(to, from P)) (merged []P) {
	byKey := map[string]P{}
	for _, p := range points {
		attrs := attributesOf(p)
		*attrs = slices.DeleteFunc(*attrs, func(a *common.KeyValue) bool { return a.Key == "server.port" })
		for _, a := range *attrs {
			if a.Key == "server.address" {
				a.Value = &common.AnyValue{Value: &common.AnyValue_StringValue{}}
			}
		}
		key := fmt.Sprint(*attrs) // The SDK sorts them.
		if first, isKnown := byKey[key]; isKnown {
			add(first, p)
			continue
		}
		byKey[key] = p
		merged = append(merged, p)
	}
	return merged
}

func histogramAttributes(p *metrics.HistogramDataPoint) *[]*common.KeyValue { return &p.Attributes }

func sumAttributes(p *metrics.NumberDataPoint) *[]*common.KeyValue { return &p.Attributes }

// addHistogram adds points of one instrument, which have the same bounds.
func addHistogram(to, from *metrics.HistogramDataPoint) {
	to.StartTimeUnixNano = min(to.StartTimeUnixNano, from.StartTimeUnixNano)
	to.Count += from.Count
	to.Sum = new(to.GetSum() + from.GetSum())
	to.Min = new(min(to.GetMin(), from.GetMin()))
	to.Max = new(max(to.GetMax(), from.GetMax()))
	for i, n := range from.BucketCounts {
		to.BucketCounts[i] += n
	}
}

func addSum(to, from *metrics.NumberDataPoint) {
	to.StartTimeUnixNano = min(to.StartTimeUnixNano, from.StartTimeUnixNano)
	switch v := to.Value.(type) {
	case *metrics.NumberDataPoint_AsInt:
		v.AsInt += from.GetAsInt()
	case *metrics.NumberDataPoint_AsDouble:
		v.AsDouble += from.GetAsDouble()
	}
}
